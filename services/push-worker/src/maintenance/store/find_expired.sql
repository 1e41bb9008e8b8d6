-- Reads the next 1,000 events of source $1 in [$2, $3) with a sequence in ($4, $5] that all cursors have passed.
-- Returns the last of them, their times as [low, high), and those without an unfinished delivery.
-- Returns no row at the end. Locks nothing.
with page as materialized (
    select e.sequence, e.received_at from hooks_relay.events e
    where e.source = $1 and e.received_at >= $2 and e.received_at < $3 and e.sequence > $4
        and e.sequence <= least($5::bigint, (
            select min(c.cursor) from hooks_relay.subscription_cursors c where c.source = $1 and c.state <> 'deleted'))
    order by e.sequence limit 1000
)
select last, low, high,
    array(select sequence from page except select sequence from hooks_relay.open_deliveries($1, low, high)) as unneeded
from (
    select max(sequence) as last, min(received_at) as low, max(received_at) + interval '1 microsecond' as high
    from page) bounds
where last is not null
