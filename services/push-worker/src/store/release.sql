-- Releases claims for which no request was sent, if the delivery still has the claim's token. The
-- deliveries are due again at once, and their count of lost claims is reset (invariant
-- "lost claims are bounded").
update hooks_relay.deliveries delivery
set state = 'pending',
    claim_token = null,
    claim_expires_at = null,
    lost_claims = 0,
    due_reason = 'released'
from unnest($delivery_ids::text[], $tokens::uuid[]) as claim (id, token)
where delivery.id = claim.id and delivery.claim_token = claim.token
returning delivery.id
