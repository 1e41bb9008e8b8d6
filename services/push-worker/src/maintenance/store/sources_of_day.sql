-- Returns the listed sources that have events on a day. Also returns the first unlisted source with
-- events on that day, because one such source is enough to keep the partition.
with recursive
-- Jumps from source to source in the primary key, until it reaches one that is not listed.
visited_source as (
    (select source from hooks_relay.events
     where received_at >= $day_start and received_at < $day_end
     order by source
     limit 1)
    union all
    select (
        select event.source
        from hooks_relay.events event
        where event.received_at >= $day_start and event.received_at < $day_end
            and event.source > previous.source
        order by event.source
        limit 1)
    from visited_source previous
    where previous.source = any($sources::text[])
)

select source
from visited_source
where source is not null and source <> all($sources)
union all
select name
from unnest($sources) as name
cross join lateral (
    select from hooks_relay.events event
    where event.source = name and event.received_at >= $day_start and event.received_at < $day_end
    order by event.sequence
    limit 1
) first_event
