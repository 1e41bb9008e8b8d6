-- Checks whether push-workers may still read a day's events. That is the case if an active
-- subscription's cursor has not passed them, or if it has an open delivery for one of them. Ignores
-- the $released subscriptions, and locks nothing.
select exists (
    select from hooks_relay.subscription_cursors cursor_row
    join hooks_relay.source_heads head on head.source = cursor_row.source
    left join hooks_relay.event_days event_day
        on event_day.source = cursor_row.source and event_day.day = $day
    where cursor_row.state = 'active' and cursor_row.subscription_id <> all($released::text[])
        and cursor_row.source not in (select name from hooks_relay.sources where paused)
        and (
            event_day.day is not null
                and cursor_row.cursor < coalesce(event_day.last_sequence, head.last_sequence)
            or exists (
                select from hooks_relay.deliveries delivery
                where delivery.subscription_id = cursor_row.subscription_id
                    and delivery.state = 'pending'
                    and delivery.received_at >= $day_start and delivery.received_at < $day_end)
            or exists (
                select from hooks_relay.deliveries delivery
                where delivery.subscription_id = cursor_row.subscription_id
                    and delivery.state = 'processing'
                    and delivery.received_at >= $day_start and delivery.received_at < $day_end))
) as found
