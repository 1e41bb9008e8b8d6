-- Releases the claims of an interrupted commit, if it took effect. The transaction must have
-- locked the cursor rows first, which guarantees that the commit has succeeded or failed by now.
update hooks_relay.deliveries
set state = 'pending',
    claim_token = null,
    claim_expires_at = null,
    lost_claims = 0,
    due_reason = 'released'
where subscription_id = any($subscription_ids::text[])
    and state in ('pending', 'processing')
    and claim_token = any($tokens::uuid[])
returning id
