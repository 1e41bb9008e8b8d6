-- Checks whether a subscription has yet to receive any of a source's events of one day: either its
-- cursor is before the day's last event, or an event has an open delivery.
select
    exists (
        select from hooks_relay.subscription_cursors cursor_row
        where cursor_row.source = $source
            and cursor_row.state <> 'deleted'
            and cursor_row.cursor < (
                select event.sequence
                from hooks_relay.events event
                where event.source = $source
                    and event.received_at >= $day_start and event.received_at < $day_end
                order by event.sequence desc
                limit 1))
    or exists (select from hooks_relay.open_deliveries($source, $day_start, $day_end)) as needed
