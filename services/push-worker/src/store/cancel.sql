-- Cancels deliveries at their script's request, if the row still has the token (invariants
-- "the token decides ownership" and "script output or nothing"). Records no attempt, because no
-- request was sent. Locks only these deliveries.
update hooks_relay.deliveries delivery
set state = 'cancelled',
    completed_at = statement_timestamp(),
    script_cancelled_at = statement_timestamp(),
    unsent_reason = null,
    claim_token = null,
    claim_expires_at = null,
    lost_claims = 0
from unnest($delivery_ids::text[], $tokens::uuid[]) as claim (id, token)
where delivery.id = claim.id and delivery.claim_token = claim.token
returning delivery.id
