-- For each subscription, its deliveries of some events, and all that explains why the others have
-- none. One snapshot covers both, because a cursor moves together with the deliveries that it
-- creates. Takes no locks.
--
-- The events are given as ascending runs of sequences. Those of a subscription's source are the
-- elements from `first_run` to `last_run` of the two arrays.
select requested.number::int - 1 as index, cursor_row.cursor,
    case when cursor_row.state = 'deleted' then cursor_row.state_at end as deleted_at,
    coalesce(books.start_after, 0) as start_after,
    coalesce(books.unrecorded_through, cursor_row.cursor) as unrecorded_through,
    -- Ranges are returned as their bounds in turn: the first sequence, and the one after the last.
    array(
        select unnest(array[lower(part), upper(part)])
        from unnest(books.filtered * int8multirange(span.numbers)) part
    ) as filtered,
    array(
        select unnest(array[after_sequence + 1, last_sequence + 1])
        from hooks_relay.cancelled_backlogs
        where subscription_id = requested.id
            and last_sequence >= span.first and after_sequence < span.last
        order by last_sequence
    ) as cancelled,
    array(
        select sequence from hooks_relay.unreadable_events
        where subscription_id = requested.id and sequence between span.first and span.last
        order by sequence
    ) as unreadable,
    array(
        select sequence from hooks_relay.dismissed_events
        where subscription_id = requested.id and sequence between span.first and span.last
        order by sequence
    ) as dismissed,
    coalesce(delivery.sequences, '{}') as sequences,
    coalesce(delivery.delivered_at, '{}') as delivered_at
from unnest($subscription_ids::text[], $first_runs::int[], $last_runs::int[])
    with ordinality as requested (id, first_run, last_run, number)
cross join lateral (
    select source, cursor, state, state_at from hooks_relay.subscription_cursors
    where subscription_id = requested.id
    offset 0
) cursor_row
left join lateral (
    select start_after, filtered, unrecorded_through from hooks_relay.subscription_books
    where subscription_id = requested.id
    offset 0
) books on true
cross join lateral (
    select first, last, int8range(first, last, '[]') as numbers
    from (values (($firsts::bigint[])[first_run], ($lasts::bigint[])[last_run]))
        as bounds (first, last)
) span
-- Nearly all deliveries have succeeded at once, and need only their time. The others have none
-- here, and are read by histories.sql.
cross join lateral (
    select array_agg(stored.sequence) as sequences, array_agg(stored.delivered_at) as delivered_at
    from unnest($firsts[first_run:last_run], $lasts[first_run:last_run]) as run (first, last)
    cross join lateral (
        select sequence,
            case when attempts = 1 and unsent_total = 0 and state = 'delivered'
                then completed_at
            end as delivered_at
        from hooks_relay.deliveries
        where subscription_id = requested.id and source = cursor_row.source
            and sequence between run.first and run.last
        offset 0
    ) stored
) delivery
