-- The newest $2 failed deliveries of the subscription $1, and the $2 open ones that are due last, with their causes,
-- newest event first. Each half reads one range of a partial index. Those that wait for a retry are due after new ones.
(select id, sequence, received_at, state, cause from hooks_relay.deliveries_with_cause
 where subscription_id = $1 and state = 'failed'
 order by id desc limit $2)
union all
(select id, sequence, received_at, state, cause from hooks_relay.deliveries_with_cause
 where subscription_id = $1 and state in ('pending', 'processing')
     and coalesce(claim_expires_at, next_attempt_at) is not null
 order by coalesce(claim_expires_at, next_attempt_at) desc limit $2)
order by sequence desc
