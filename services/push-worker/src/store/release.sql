-- Releases unsent claims, if the row still has the token. The deliveries are due at once, and
-- their lost claims are reset (invariant "lost claims are bounded").
update hooks_relay.deliveries delivery
set state = 'pending',
    claim_token = null,
    claim_expires_at = null,
    lost_claims = 0,
    due_reason = 'released'
from unnest($delivery_ids::text[], $tokens::uuid[]) as claim (id, token)
where delivery.id = claim.id and delivery.claim_token = claim.token
returning delivery.id
