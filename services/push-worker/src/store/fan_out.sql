-- Creates deliveries for the next events after each cursor, already claimed, and moves the cursors.
-- Each subscription gets at most as many as it may start now. The rest of a backlog stays in the
-- log. This transaction must have locked the cursor rows of the subscriptions (pick.sql).
--
-- Reads one UTC day. Its start and end are passed as values, so that the server neither plans nor
-- locks other partitions. No step searches the rows of another, because that would grow with the
-- square of the number of subscriptions.
with
-- One row for each subscription, with arrays of the events that it may start now.
batch as materialized (
    select requested.subscription_id, requested.window_size,
        allowance.source, allowance.cursor, allowance.in_flight, allowance.capacity,
        next_events.sequences, next_events.times
    from unnest($subscription_ids::text[], $quotas::int[], $windows::int[], $has_due::bool[])
        as requested (subscription_id, quota, window_size, has_due)
    cross join lateral (
        select limits.source, limits.cursor, limits.in_flight,
            greatest(0, least(
                limits.capacity,
                requested.window_size - limits.in_flight,
                limits.capacity_for_new,
                -- An ordered subscription gets a new delivery only if it has no open one.
                case when limits.ordered then 1 - (
                    select count(*) from hooks_relay.oldest_open_delivery(requested.subscription_id)
                ) end,
                -- What claim_due.sql has just claimed counts towards the quota. The end of the
                -- lease identifies those deliveries.
                requested.quota - case when requested.has_due then (
                    select count(*)
                    from hooks_relay.deliveries delivery
                    where delivery.subscription_id = requested.subscription_id
                        and delivery.state in ('pending', 'processing')
                        and coalesce(delivery.claim_expires_at, delivery.next_attempt_at)
                            = now() + $lease_seconds::float8 * interval '1 second'
                ) else 0 end
            )) as capacity
        from hooks_relay.subscription_capacity limits
        where limits.subscription_id = requested.subscription_id
        offset 0
    ) allowance
    -- Sequences have gaps, so this reads the events that exist. It skips erased ones (invariant
    -- "erased events stay erased").
    cross join lateral (
        select array_agg(sequence) as sequences, array_agg(received_at) as times
        from (
            select event.sequence, event.received_at
            from {events} event
            where event.source = allowance.source
                and event.sequence > allowance.cursor
                and event.received_at >= $day_start and event.received_at < $day_end
                and event.erased_at is null
            order by event.sequence
            limit allowance.capacity
        ) next_event
    ) next_events
    where allowance.capacity > 0
        -- A worker that is too old for the database must do nothing.
        and exists (select from hooks_relay.claim_protocol where version <= $protocol)
),

-- Creates a claimed delivery for each event. All leases of a transaction end at the same time, so
-- that they share one entry of the index `deliveries_due`, and claims skip few dead entries.
claimed as (
    insert into hooks_relay.deliveries (
        id, subscription_id, source, sequence, received_at,
        state, next_attempt_at,
        claim_token, claim_expires_at, claimed_by)
    select ($delivery_ids::text[])[ordinal], subscription_id, source, sequence, received_at,
        'processing', statement_timestamp(),
        ($tokens::uuid[])[ordinal], now() + $lease_seconds::float8 * interval '1 second', $worker
    from (
        select batch.subscription_id, batch.source, event.sequence, event.received_at,
            row_number() over () as ordinal
        from batch, unnest(batch.sequences, batch.times) as event (sequence, received_at)
    ) numbered
    on conflict (subscription_id, source, sequence) do nothing
    returning id, subscription_id, source, sequence, received_at, attempts, cycle_attempts as spent,
        claim_token, replayed, lost_claims
),

-- Moves each cursor to the last of these events, and charges the subscription's rate limit.
moved_cursors as (
    update hooks_relay.subscription_cursors cursor_row
    set cursor = greatest(cursor_row.cursor, coalesce(
            batch.sequences[cardinality(batch.sequences)],
            -- If the day has no more events, the cursor moves to just before the next day.
            (select min(later_day.first_sequence) - 1
             from hooks_relay.event_days later_day
             where later_day.source = batch.source
                 and later_day.day > $day::date
                 and later_day.first_sequence > batch.cursor),
            -- Without a next day, it moves to the head. This skips no event, because a snapshot
            -- that shows a head also shows all events up to it.
            (select head.last_sequence
             from hooks_relay.source_heads head
             where head.source = batch.source))),
        last_claimed_at = statement_timestamp(),
        last_new_at = clock_timestamp(),
        rate_at = clock_timestamp(),
        window_full_at = case
            when batch.in_flight + cardinality(batch.sequences) >= batch.window_size then now()
            else cursor_row.window_full_at
        end,
        rate_left = coalesce(
            (
                select hooks_relay.rate_allowance(
                    subscription.rate, cursor_row.rate_left, cursor_row.rate_at)
                from hooks_relay.subscriptions subscription
                where subscription.id = cursor_row.subscription_id
            ) - coalesce(cardinality(batch.sequences), 0),
            cursor_row.rate_left)
    from batch
    where cursor_row.subscription_id = batch.subscription_id
)

select claimed.*,
    -- The JSON object is built once, and serves as a map by subscription.
    (
        (select jsonb_object_agg(subscription_id, in_flight + cardinality(sequences)) from batch)
            -> claimed.subscription_id
    )::int as in_flight
from claimed
