-- Creates deliveries for the next events after each subscription's cursor, and moves the cursor.
-- The deliveries are created already claimed, and only as many as the worker has planned to start,
-- so the rest of a backlog stays in the log. The transaction must have locked the cursor rows
-- (lock.sql).
--
-- Reads the events of one UTC day. The day's start and end are passed as values, so that the server
-- neither plans for nor locks other partitions.
with
-- One row for each subscription, with arrays of its next events. The events must be read instead of
-- counted from the cursor, because sequences have gaps and erased events are skipped (invariant
-- "erased events stay erased").
batch as materialized (
    select plan.*, next_events.sequences, next_events.times, next_events.count
    from unnest(
        $subscription_ids::text[], $sources::text[], $cursors::bigint[], $new_events::int[],
        $ordered::bool[], $free_windows::int[], $rates_left::real[]
    ) as plan (subscription_id, source, cursor, new_events, ordered, free_window, rate_left)
    cross join lateral (
        select array_agg(sequence) as sequences, array_agg(received_at) as times, count(*)::int
        from (
            select sequence, received_at from {events}
            where source = plan.source and sequence > plan.cursor
                and received_at >= $day_start and received_at < $day_end
                and erased_at is null
            order by sequence
            limit plan.new_events
        ) event
    ) next_events
    where exists (select from hooks_relay.claim_protocol where version <= $protocol)
        -- An ordered subscription gets a new delivery only when all earlier deliveries have
        -- finished (see claim_oldest.sql).
        and (not plan.ordered
            or (select is_open from hooks_relay.any_open_delivery(plan.subscription_id)) is null)
),

-- Moves each cursor to the last of these events, and deducts the events from the rate limit.
charged as (
    update hooks_relay.subscription_cursors cursor_row
    set cursor = greatest(batch.cursor, coalesce(
            batch.sequences[batch.count],
            hooks_relay.cursor_after_day(batch.source, $day, batch.cursor))),
        last_claimed_at = statement_timestamp(),
        last_new_at = clock_timestamp(),
        window_full_at = case when batch.count >= free_window then now() else window_full_at end,
        rate_left = coalesce(batch.rate_left - batch.count, cursor_row.rate_left),
        rate_at = hooks_relay.rate_charged_at($measured_at)
    from batch
    where cursor_row.subscription_id = batch.subscription_id
)

-- The leases count from `now()`, so all leases of a transaction end at the same time. They then
-- share one entry in the index `deliveries_due`, which leaves fewer dead entries for later claims
-- to skip.
insert into hooks_relay.deliveries as delivery (
    id, subscription_id, source, sequence, received_at, state, next_attempt_at,
    claim_token, claim_expires_at, claimed_by)
select ($delivery_ids::text[])[number], subscription_id, source, sequence, received_at,
    'processing', statement_timestamp(),
    ($tokens::uuid[])[number], now() + $lease_seconds::float8 * interval '1 second', $worker
from (
    select subscription_id, source, sequence, received_at, row_number() over () as number
    from batch, unnest(batch.sequences, batch.times) as event (sequence, received_at)
) chosen
-- A replay or put_first.sql may have created the delivery already.
on conflict (subscription_id, source, sequence) do nothing
returning id, subscription_id, source, sequence, received_at, attempts, claim_token, replayed,
    lost_claims, hooks_relay.retry_budget_used(delivery)
