-- Checks whether `needed_events()` lists an event of a day, ignoring the $released subscriptions.
-- This runs under the lock of the day's detached partition, because an operator may have replayed
-- an event in the meantime.
select exists (
    select from hooks_relay.source_heads head
    cross join lateral (
        select first_sequence, coalesce(last_sequence, head.last_sequence) as last_sequence
        from hooks_relay.event_days
        where source = head.source and day = $day
        offset 0
    ) event_day
    cross join lateral hooks_relay.needed_events(
        head.source, $day_start, $day_end, event_day.first_sequence, event_day.last_sequence
    ) needed
    where needed.subscription_id <> all($released::text[])
) as needed
