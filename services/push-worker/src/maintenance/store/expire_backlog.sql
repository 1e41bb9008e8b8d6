-- Expires the undelivered events that a source has received in a period, the last of which has
-- $last_sequence. The caller must hold the locks on the source's cursor rows. Returns one row per
-- subscription that lost events.
with
needed as materialized (
    select * from hooks_relay.needed_events(
        $source, $received_from, $received_before, $first_sequence, $last_sequence)
),

-- Gives up the open deliveries of the period as expired, and marks those that were given up before.
expired_deliveries as (
    update hooks_relay.deliveries delivery
    set state = 'failed',
        failure = 'expired',
        completed_at = coalesce(delivery.completed_at, clock_timestamp()),
        claim_token = null,
        claim_expires_at = null
    where delivery.state not in ('delivered', 'cancelled') and delivery.id = any(array(
        select (
            select stored.id
            from hooks_relay.deliveries stored
            where stored.subscription_id = needed.subscription_id
                and stored.source = $source
                and stored.sequence = needed.sequence)
        from needed))
    returning delivery.subscription_id
),

-- Forgets the events that filters could not read.
expired_unreadable as (
    delete from hooks_relay.unreadable_events
    where source = $source and sequence between $first_sequence and $last_sequence
        and subscription_id in (select subscription_id from needed)
    returning subscription_id
),

-- Moves each cursor forward to the last event, unless it is already there or further.
moved_cursor as (
    update hooks_relay.subscription_cursors cursor_row
    set cursor = $last_sequence
    from (
        select subscription_id, cursor as old_cursor
        from hooks_relay.subscription_cursors
        where source = $source
    ) old_row
    where cursor_row.source = $source
        and cursor_row.state <> 'deleted'
        and cursor_row.cursor < $last_sequence
        and old_row.subscription_id = cursor_row.subscription_id
    returning cursor_row.subscription_id, old_row.old_cursor, cursor_row.cursor
),

-- The skipped events have no delivery, which must not look as if a filter had excluded them.
marked_unrecorded as (
    update hooks_relay.subscription_books
    set unrecorded_through = $last_sequence
    where subscription_id = any(array(
            select subscription_id from moved_cursor
            union
            select subscription_id from expired_unreadable))
        and unrecorded_through < $last_sequence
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

select subscription_id, sum(deliveries)::bigint as deliveries,
    sum(skipped + unreadable)::bigint as events, sum(skipped) > 0 as has_skipped
from (
    select subscription_id, 1 as deliveries, 0 as skipped, 0 as unreadable from expired_deliveries
    union all
    select subscription_id, 0, events, 0 from skipped_events
    union all
    select subscription_id, 0, 0, 1 from expired_unreadable
) losses
group by subscription_id
