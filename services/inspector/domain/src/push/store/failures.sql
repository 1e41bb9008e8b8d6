-- The newest $limit failed deliveries of a subscription, and the $limit open ones that are due
-- last, with their causes, newest event first. Each half reads one range of a partial index. Those
-- that wait for a retry are due after new ones.
(select id, source, sequence, received_at, state, cause, error_key
 from hooks_relay.deliveries_with_cause
 where subscription_id = $subscription_id and state = 'failed'
 order by id desc limit $limit)
union all
(select id, source, sequence, received_at, state, cause, error_key
 from hooks_relay.deliveries_with_cause
 where subscription_id = $subscription_id and state in ('pending', 'processing')
     and coalesce(claim_expires_at, next_attempt_at) is not null
 order by coalesce(claim_expires_at, next_attempt_at) desc limit $limit)
order by sequence desc
