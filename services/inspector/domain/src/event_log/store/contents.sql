-- The headers of the events in the requested ranges of sequences, which lie in one day, and their
-- bodies if $with_bodies is true. Leaves out erased events. The result has no order.
select event.*
from unnest($sources::text[], $after_sequences::bigint[], $last_sequences::bigint[])
    as requested (source, after, last)
cross join lateral (
    select source, sequence, headers,
        case when $with_bodies::bool then body else ''::bytea end as body
    from hooks_relay.events
    where source = requested.source and received_at >= $day_start and received_at < $day_end
        and sequence > requested.after and sequence <= requested.last and erased_at is null
    order by sequence
    offset 0
) event
