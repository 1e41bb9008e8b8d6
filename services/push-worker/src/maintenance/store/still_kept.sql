-- Lists those $sources of which all that is left of a $day is still needed, apart from the needs of
-- the $released subscriptions. Reads no events, because `kept_days` says how many are left.
select kept.source, kept.events, kept.bytes,
    behind.subscription_ids || needed.subscription_ids as subscription_ids
from hooks_relay.kept_days kept
cross join lateral (
    select first_sequence, coalesce(
        last_sequence,
        (select last_sequence from hooks_relay.source_heads where source = kept.source)
    ) as last_sequence
    from hooks_relay.event_days
    where source = kept.source and day = kept.day
    offset 0
) event_day
cross join lateral (
    select min(cursor) as cursor, array_agg(subscription_id::text) as subscription_ids
    from hooks_relay.subscription_cursors
    where source = kept.source and state <> 'deleted' and cursor < event_day.last_sequence
        and subscription_id <> all($released::text[])
) behind
cross join lateral (
    select count(distinct sequence) as events,
        array_agg(distinct subscription_id) as subscription_ids
    from hooks_relay.needed_events(
        kept.source, $day_start, $day_end, event_day.first_sequence, event_day.last_sequence)
    where subscription_id <> all($released)
) needed
where kept.source = any($sources::text[]) and kept.day = $day
    and (behind.cursor < event_day.first_sequence or needed.events = kept.events)
