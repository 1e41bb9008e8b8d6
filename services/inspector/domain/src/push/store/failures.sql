-- A subscription's $limit newest failed deliveries and the $limit open deliveries that are due
-- last, with their causes, newest event first. Taking those that are due last finds the retries,
-- which are due later than new deliveries. Each half reads one range of a partial index.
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
