-- Cancels deliveries whose events were erased, if the row still has the token (invariants
-- "the token decides ownership" and "erased events stay erased"). Locks only these deliveries.
--
-- The erasure itself cancels the deliveries that exist at that time. This statement is still needed
-- because the filter task may have read the event before the erasure, and create a delivery for it
-- afterwards.
update hooks_relay.deliveries delivery
set state = 'cancelled',
    erased = true,
    completed_at = statement_timestamp(),
    unsent_reason = null,
    unsent_history = null,
    claim_token = null,
    claim_expires_at = null,
    lost_claims = 0
from unnest($delivery_ids::text[], $tokens::uuid[]) as claim (id, token)
where delivery.id = claim.id and delivery.claim_token = claim.token
