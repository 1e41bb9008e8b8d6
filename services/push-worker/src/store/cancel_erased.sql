-- Cancels the deliveries $1, whose events were erased, if the row still has the token $2 (L3, L19). An erasure cancels all
-- deliveries that exist, but a filter may create one afterwards from an event that it read before. Locks only these deliveries.
update hooks_relay.deliveries d
set state = 'cancelled', erased = true, completed_at = statement_timestamp(), unsent_reason = null,
    unsent_history = null, claim_token = null,
    claim_expires_at = null, lost_claims = 0
from unnest($1::text[], $2::uuid[]) as a (id, token)
where d.id = a.id and d.claim_token = a.token
