-- The pending deliveries of the subscription $1 that plan_retry counts ($2 to $6 as there, $7 the cause), oldest event first.
select d.id
from hooks_relay.deliveries_with_cause d
join hooks_relay.subscription_cursors c on c.subscription_id = d.subscription_id
where d.subscription_id = $1 and d.state = 'pending'
    and case when $7::text is null then greatest(d.next_attempt_at, c.backoff_until) > now() else d.cause = $7 end
    and coalesce(d.claim_expires_at, d.next_attempt_at) is not null
    and ($2::text is null or d.source = $2)
    and ($3::timestamptz is null or d.received_at >= $3)
    and ($4::timestamptz is null or d.received_at < $4)
    and ($5::int is null or $5 = (
        select a.status from hooks_relay.attempts a where a.delivery_id = d.id and not a.late order by a.number desc
        limit 1))
    and ($6::text[] is null or d.id = any($6))
order by d.received_at, d.sequence
