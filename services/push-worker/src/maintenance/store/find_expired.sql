-- Finds the next batch of a source's expired events. Returns the batch's first and last sequence,
-- the range [low, high) in which its events arrived, and the sequences that no subscription needs,
-- apart from the $released ones. Returns no row if no batch is left. Locks nothing.
with
-- The next 1,000 expired events that all cursors have passed.
page as materialized (
    select event.sequence, event.received_at
    from hooks_relay.events event
    where event.source = $source
        and event.received_at >= $received_from and event.received_at < $received_before
        and event.sequence > $after_sequence
        and event.sequence <= least($last_sequence::bigint, (
            select min(cursor_row.cursor)
            from hooks_relay.subscription_cursors cursor_row
            where cursor_row.source = $source and cursor_row.state <> 'deleted'
                and cursor_row.subscription_id <> all($released::text[])))
    order by event.sequence
    limit 1000
)

select first, last, low, high,
    array(
        select sequence from page
        except
        select sequence from hooks_relay.needed_events($source, low, high, first, last)
        where subscription_id <> all($released)
    ) as unneeded
from (
    select min(sequence) as first, max(sequence) as last,
        min(received_at) as low,
        max(received_at) + interval '1 microsecond' as high
    from page
) bounds
where last is not null
