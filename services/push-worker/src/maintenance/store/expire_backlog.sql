-- Expires the undelivered events that a source has received in a period. The caller must hold the
-- locks on the source's cursor rows. Returns one row per subscription that lost events.
with
-- The last event of the period.
last_event as (
    select event.sequence
    from hooks_relay.events event
    where event.source = $source
        and event.received_at >= $received_from and event.received_at < $received_before
    order by event.sequence desc
    limit 1
),

-- Fails the open deliveries of the period as expired.
expired_deliveries as (
    update hooks_relay.deliveries delivery
    set state = 'failed',
        failure = 'expired',
        completed_at = clock_timestamp(),
        claim_token = null,
        claim_expires_at = null
    where delivery.completed_at is null and delivery.id = any(array(
        select (
            select stored.id
            from hooks_relay.deliveries stored
            where stored.subscription_id = open_delivery.subscription_id
                and stored.source = $source
                and stored.sequence = open_delivery.sequence
                and stored.received_at >= $received_from and stored.received_at < $received_before)
        from hooks_relay.open_deliveries($source, $received_from, $received_before) open_delivery))
    returning delivery.subscription_id
),

-- Moves each cursor forward to the last event, unless it is already there or further.
moved_cursor as (
    update hooks_relay.subscription_cursors cursor_row
    set cursor = last_event.sequence
    from last_event, (
        select subscription_id, cursor as old_cursor
        from hooks_relay.subscription_cursors
        where source = $source
    ) old_row
    where cursor_row.source = $source
        and cursor_row.state <> 'deleted'
        and cursor_row.cursor < last_event.sequence
        and old_row.subscription_id = cursor_row.subscription_id
    returning cursor_row.subscription_id, old_row.old_cursor, cursor_row.cursor
),

-- Counts the events without a delivery that each of these cursors has skipped.
skipped_events as (
    select moved_cursor.subscription_id, (
        select count(*)
        from hooks_relay.events event
        where event.source = $source
            and event.received_at >= $received_from and event.received_at < $received_before
            and event.sequence > moved_cursor.old_cursor
            and event.erased_at is null
            and not exists (
                select from hooks_relay.deliveries delivery
                where delivery.subscription_id = moved_cursor.subscription_id
                    and delivery.source = $source
                    and delivery.sequence = event.sequence)
    ) as events
    from moved_cursor
)

select subscription_id, sum(deliveries)::bigint as deliveries, sum(events)::bigint as events
from (
    select subscription_id, count(*) as deliveries, 0 as events
    from expired_deliveries
    group by subscription_id
    union all
    select subscription_id, 0, events from skipped_events
) losses
group by subscription_id
