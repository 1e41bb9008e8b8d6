-- Whether push still needs events of source $1 in [$2, $3): a subscription's cursor is before the last of them, or one
-- of them has an unfinished delivery.
select exists (
        select from hooks_relay.subscription_cursors c
        where c.source = $1 and c.state <> 'deleted' and c.cursor < (
            select e.sequence from hooks_relay.events e
            where e.source = $1 and e.received_at >= $2 and e.received_at < $3
            order by e.sequence desc limit 1))
    or exists (select from hooks_relay.open_deliveries($1, $2, $3)) as needed
