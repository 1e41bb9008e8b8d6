-- Lists the UTC days that need a partition but have none: from yesterday to a week from now.
--
-- If the clock was set back, the newest event is in the future, so the same range of days around
-- that event needs partitions too. The days between the two ranges get none, because a clock that
-- was wrong by years would otherwise create thousands of partitions.
select distinct day::date as day
from (
    select now() as around
    union all
    select max(last_received_at) from hooks_relay.source_heads
) reference_time
cross join lateral generate_series(
    ((greatest(around, now()) at time zone 'UTC')::date - 1)::timestamp,
    ((greatest(around, now()) at time zone 'UTC')::date + 7)::timestamp,
    interval '1 day') day
where to_regclass('hooks_relay.events_' || to_char(day, 'YYYYMMDD')) is null
order by day
