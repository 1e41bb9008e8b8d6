-- Moves cursors past the events to which the worker has applied the subscriptions' filters, and
-- creates deliveries for the events that matched. The deliveries are due at once, or after the
-- `debounce` period. Also records the events whose body a filter needed and could not read. Locks
-- the cursor rows, and skips subscriptions whose row is already locked.
--
-- Changes nothing for a subscription whose cursor or filter has changed since the worker read them.
-- So only one decision about each event counts, made by the filter that applies when the cursor
-- passes the event (invariant "each event is filtered once").
with
-- Locks the subscriptions whose cursor and filter are unchanged.
locked as materialized (
    select cursor_row.subscription_id, cursor_row.source, cursor_row.filter_id,
        subscription.name, subscription.debounce, requested.new_cursor, requested.is_caught_up
    from unnest(
        $subscription_ids::text[], $filter_ids::uuid[], $old_cursors::bigint[],
        $new_cursors::bigint[], $is_caught_up::bool[]
    ) as requested (subscription_id, filter_id, old_cursor, new_cursor, is_caught_up)
    join hooks_relay.subscription_cursors cursor_row
        on cursor_row.subscription_id = requested.subscription_id
    join hooks_relay.subscriptions subscription on subscription.id = cursor_row.subscription_id
    where cursor_row.filter_id = requested.filter_id
        and cursor_row.cursor = requested.old_cursor
        and cursor_row.state = 'active'
        -- A worker that is too old for the database must do nothing.
        and exists (select from hooks_relay.claim_protocol where version <= $protocol)
        -- A connection pooler can hide a failover, so check that the log is still the one from
        -- which the worker has read the events.
        and (select hooks_relay.log_version()) = $log_version
    order by cursor_row.subscription_id
    for no key update of cursor_row skip locked
),

-- The matching events of these subscriptions, numbered within each subscription.
matching as materialized (
    select event.delivery_id, event.subscription_id, locked.source, locked.filter_id,
        event.sequence, event.received_at, event.key_hash,
        case
            when event.key_hash is not null then clock_timestamp() + locked.debounce
        end as period_ends_at,
        row_number() over (partition by event.subscription_id order by event.sequence) as ordinal
    from unnest(
        $delivery_ids::text[], $match_subscription_ids::text[], $match_sequences::bigint[],
        $match_received_at::timestamptz[], $match_key_hashes::uuid[]
    ) as event (delivery_id, subscription_id, sequence, received_at, key_hash)
    join locked on locked.subscription_id = event.subscription_id
),

-- How many more deliveries each subscription may get. At most 1,000 of its deliveries may be due
-- for their first attempt, so that a long backlog stays in the log.
allowance as materialized (
    select subscription.subscription_id,
        1000 - (
            select count(*) from (
                select from hooks_relay.deliveries delivery
                where delivery.subscription_id = subscription.subscription_id
                    and delivery.state = 'pending'
                    and hooks_relay.retry_budget_used(delivery) = 0
                    -- Leaves out deliveries that wait behind their key's head or for `debounce`.
                    and delivery.next_attempt_at <= statement_timestamp()
                order by delivery.next_attempt_at
                limit 1000
            ) untried
        ) as capacity
    from (select distinct subscription_id from matching) subscription
),

-- The matching events that fit into the allowance. With `debounce`, an event is superseded if a
-- later event with the same key fits too. `newer_sequence` is then the last such event.
fitting as materialized (
    select matching.*,
        case when matching.period_ends_at is not null then nullif(
            max(matching.sequence) over (partition by matching.key_hash), matching.sequence
        ) end as newer_sequence
    from matching
    join allowance on allowance.subscription_id = matching.subscription_id
    where matching.ordinal <= allowance.capacity
),

-- Creates the deliveries of the events that are not superseded. They must be inserted in the order
-- of the log, because the trigger `wait_behind_head` lets only the first delivery of each ordering
-- key keep its due time (invariant "one request per key"). With `debounce`, the trigger also
-- replaces the key's earlier deliveries (invariant "the newest event wins").
new_deliveries as (
    insert into hooks_relay.deliveries (
        id, subscription_id, source, sequence, received_at, state, next_attempt_at,
        matched_filter_id, key_hash, period_ends_at)
    select delivery_id, subscription_id, source, sequence, received_at, 'pending',
        coalesce(period_ends_at, clock_timestamp()), filter_id, key_hash, period_ends_at
    from fitting
    where newer_sequence is null
    order by sequence
    on conflict (subscription_id, source, sequence) do nothing
    returning subscription_id, key_hash, replaced_count
),

-- Creates the deliveries of the superseded events as already replaced, so that they never enter the
-- indexes of unfinished deliveries. They are created as pending instead if their key got no new
-- delivery above, which happens if its last event was erased or already had a delivery.
superseded_deliveries as (
    insert into hooks_relay.deliveries (
        id, subscription_id, source, sequence, received_at, next_attempt_at,
        matched_filter_id, key_hash, period_ends_at, state, completed_at, replaced_by)
    select delivery_id, subscription_id, source, sequence, received_at, period_ends_at,
        filter_id, key_hash, period_ends_at,
        case when is_replaced then 'cancelled' else 'pending' end,
        case when is_replaced then clock_timestamp() end,
        case when is_replaced then newer_sequence end
    from (
        select *, key_hash in (select key_hash from new_deliveries) as is_replaced
        from fitting
        where newer_sequence is not null
        offset 0
    ) superseded
    order by sequence
    on conflict (subscription_id, source, sequence) do nothing
    returning subscription_id,
        case when replaced_by is null then replaced_count else 1 end as replaced_count
),

-- The first matching event of each subscription that does not fit.
overflow as (
    select matching.subscription_id, min(matching.sequence) as sequence
    from matching
    join allowance on allowance.subscription_id = matching.subscription_id
    where matching.ordinal > allowance.capacity
    group by matching.subscription_id
),

-- Moves each cursor, but stops before the first event that does not fit.
moved_cursor as (
    update hooks_relay.subscription_cursors cursor_row
    set cursor = coalesce(overflow.sequence - 1, locked.new_cursor),
        -- `unmatched` counts the events since the last match, so it keeps growing if nothing has
        -- matched. After an overflow it is 0, because the last match lies beyond the new cursor.
        unmatched = case when last_match.sequence is null then cursor_row.unmatched else 0 end
            + hooks_relay.count_events(
                cursor_row.source,
                coalesce(last_match.sequence, cursor_row.cursor),
                coalesce(overflow.sequence - 1, locked.new_cursor)),
        caught_up_at = case
            when locked.is_caught_up and overflow.sequence is null then clock_timestamp()
            else cursor_row.caught_up_at
        end
    from locked
    left join overflow on overflow.subscription_id = locked.subscription_id
    left join (
        select subscription_id, max(sequence) as sequence from matching group by subscription_id
    ) last_match on last_match.subscription_id = locked.subscription_id
    where cursor_row.subscription_id = locked.subscription_id
    returning cursor_row.subscription_id, locked.name, cursor_row.source, cursor_row.cursor,
        overflow.sequence is not null as is_full
),

-- Records the unreadable events that the cursors have passed, unless one was erased since the
-- worker read it, or a replay has already sent it. `offset 0` keeps both checks single look-ups.
recorded_unreadable as (
    insert into hooks_relay.unreadable_events (subscription_id, source, sequence, received_at)
    select event.subscription_id, moved_cursor.source, event.sequence, event.received_at
    from unnest(
        $unreadable_subscription_ids::text[], $unreadable_sequences::bigint[],
        $unreadable_received_at::timestamptz[]
    ) as event (subscription_id, sequence, received_at)
    join moved_cursor on moved_cursor.subscription_id = event.subscription_id
    where event.sequence <= moved_cursor.cursor
        and not exists (
            select from hooks_relay.erased_events erased
            where erased.source = moved_cursor.source and erased.sequence = event.sequence
            offset 0)
        and not exists (
            select from hooks_relay.deliveries delivery
            where delivery.subscription_id = moved_cursor.subscription_id
                and delivery.source = moved_cursor.source and delivery.sequence = event.sequence
            offset 0)
    on conflict do nothing
)

select subscription_id, name, cursor, is_full, replaced
from moved_cursor
left join (
    select subscription_id, sum(replaced_count) as replaced
    from (
        select subscription_id, replaced_count from new_deliveries
        union all
        select subscription_id, replaced_count from superseded_deliveries
    ) created
    where replaced_count is not null
    group by subscription_id
) replacements using (subscription_id)
