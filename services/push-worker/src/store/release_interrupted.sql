-- Releases the claims of a transaction whose commit was never confirmed, in case that commit took
-- effect. The caller must lock the cursor rows first. The earlier transaction held those locks, so
-- getting them guarantees that it has either committed or failed by now.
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
