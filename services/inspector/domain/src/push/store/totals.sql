-- The totals of attempts in periods of $minutes, summed over $sources. Reads at most one row for
-- each source and period.
select total.starts_at, sum(total.succeeded)::bigint as succeeded,
    sum(total.failed)::bigint as failed, sum(total.unsent)::bigint as unsent,
    sum(total.seconds) as seconds, min(total.first_received_at) as first_received_at,
    max(total.last_received_at) as last_received_at
from (select distinct unnest($sources::text[]) as source) requested
cross join lateral (
    select * from hooks_relay.attempt_totals
    where source = requested.source and subscription_id = $subscription_id
        and minutes = $minutes::bigint and starts_at >= $from and starts_at < $until
    offset 0
) total
group by total.starts_at
order by total.starts_at
