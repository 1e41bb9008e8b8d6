-- Finds the next batch of a source's expired events. Returns the batch's last sequence, the range
-- [low, high) in which its events arrived, and the sequences that have no open delivery. Returns no
-- row if no batch is left. Locks nothing.
with
-- The next 1,000 expired events that all cursors have passed.
page as materialized (
    select event.sequence, event.received_at
    from hooks_relay.events event
    where event.source = $source
        and event.received_at >= $day_start and event.received_at < $cutoff
        and event.sequence > $after_sequence
        and event.sequence <= least($last_sequence::bigint, (
            select min(cursor_row.cursor)
            from hooks_relay.subscription_cursors cursor_row
            where cursor_row.source = $source and cursor_row.state <> 'deleted'))
    order by event.sequence
    limit 1000
)

select last, low, high,
    array(
        select sequence from page
        except
        select sequence from hooks_relay.open_deliveries($source, low, high)
    ) as unneeded
from (
    select max(sequence) as last,
        min(received_at) as low,
        max(received_at) + interval '1 microsecond' as high
    from page
) bounds
where last is not null
