-- Counts the deliveries that match a filter, by subscription and state: $1 subscription, $2 source, [$3, $4) when the
-- event was received, $5 status of the last attempt, $6 ids, $7 state. These are the failed ones, and the pending ones
-- that wait for a retry or for the end of a pause. Uses the indexes that contain only failed or only open deliveries.
-- $8 limits it to deliveries within each of these sources. `source` is then that of the subscription.
-- $9 limits it to one cause, and then includes retries that are due already, as the count of that cause does.
-- `unchecked` counts those that are not known to match the subscription's current filter. The arrays have 1,000 of them.
select d.subscription_id, d.state, count(*) as count, min(d.received_at) as oldest, max(d.received_at) as newest,
    count(*) filter (where is_unchecked) as unchecked, min(d.source) as source,
    coalesce((array_agg(d.source) filter (where is_unchecked))[:1000], '{}') as sources,
    coalesce((array_agg(d.sequence) filter (where is_unchecked))[:1000], '{}') as sequences
from (
    select d.id, d.subscription_id, d.source, d.sequence, d.received_at, d.state, d.from_other_source, d.matched_filter_id, c.filter_id
    from hooks_relay.deliveries_with_cause d
    join hooks_relay.subscription_cursors c on c.subscription_id = d.subscription_id and c.state <> 'deleted'
    where d.state = 'failed' and ($9::text is null or d.cause = $9)
    union all
    select d.id, d.subscription_id, d.source, d.sequence, d.received_at, d.state, d.from_other_source, d.matched_filter_id, c.filter_id
    from hooks_relay.deliveries_with_cause d
    join hooks_relay.subscription_cursors c on c.subscription_id = d.subscription_id and c.state = 'active'
    where d.state = 'pending'
        and case when $9 is null then greatest(d.next_attempt_at, c.backoff_until) > now() else d.cause = $9 end
        and coalesce(d.claim_expires_at, d.next_attempt_at) is not null
) d
cross join lateral (
    select d.filter_id is not null and d.matched_filter_id is distinct from d.filter_id
        -- An ordering key alone has a `filter_id`, too.
        and d.subscription_id in (select id from hooks_relay.push_subscriptions where filter is not null)
) f (is_unchecked)
where ($1::text is null or d.subscription_id = $1)
    and ($2::text is null or d.source = $2)
    and ($3::timestamptz is null or d.received_at >= $3)
    and ($4::timestamptz is null or d.received_at < $4)
    and ($5::int is null or $5 = (
        select a.status from hooks_relay.attempts a where a.delivery_id = d.id and not a.late order by a.number desc
        limit 1))
    and ($6::text[] is null or d.id = any($6))
    and ($7::text is null or d.state = $7)
    and ($8::text[] is null or d.source = any($8) and not d.from_other_source)
group by d.subscription_id, d.state
-- Pending ones first: the failed ones become pending, too.
order by d.subscription_id, d.state desc
