-- The functions that a push-worker calls when it claims deliveries
-- (services/push-worker/README.md). The statements that call them are in the worker's `src/store/`.

-- The time from which a subscription's rate limit refills after a claim. This is normally when the
-- claim measured the limit, so that the claim's own round trip doesn't lower the rate.
--
-- It is never more than 50 ms ago. A claim that was delayed, for example by a lock, sends its
-- requests late, so refilling for the whole delay would let the next claim exceed the rate.
create or replace function hooks_relay.rate_charged_at(measured_at timestamptz)
    returns timestamptz
    language sql volatile as $$
    select greatest(measured_at, clock_timestamp() - interval '50 milliseconds')
$$;

-- Counts the open deliveries that have failed in their current retry cycle. It reads only the
-- `max_read` deliveries that are due last, and stops counting at `max_found`. Only the claims of
-- failing subscriptions need this count, and a separate function costs other claims nothing.
create or replace function hooks_relay.count_waiting_retries(
    of_id text, max_found int, max_read int
)
    returns int
    language plpgsql stable as $$
begin
    return count(*) from (
        select from (
            select hooks_relay.retry_budget_used(delivery)
            from hooks_relay.deliveries delivery
            where subscription_id = of_id and state in ('pending', 'processing')
                and coalesce(claim_expires_at, next_attempt_at) is not null
            order by coalesce(claim_expires_at, next_attempt_at) desc
            limit max_read
        ) latest
        where retry_budget_used > 0
        limit max_found
    ) retries;
end
$$;

-- Returns the settings, state and counts of subscriptions, from which a worker plans its claim.
-- `LockedSubscription` in the worker describes the columns. The caller has locked the cursor rows
-- (status rows in `subscription_cursors`) of these subscriptions.
--
-- This is a function only because a volatile function takes a new snapshot. The statement that
-- locks the cursor rows has an older snapshot, which could miss the claims of the worker that held
-- the locks before.
--
-- The `max_` arguments limit how many deliveries are read. Each `order by` makes PostgreSQL use an
-- index, even in a plan that was made while the table was empty.
create or replace function hooks_relay.measure_subscriptions(
    subscription_ids text[], max_due int, max_waiting_retries int, max_waiting int
)
    returns table (
        id text, source text, version text, began_at timestamptz, read_at timestamptz,
        measured_at timestamptz, max_in_flight int, rate real, ordered bool, has_key bool,
        is_debounced bool, has_script bool,

        window_size int, window_reason text, window_version bigint, baseline_seconds float8,
        baseline_failures float8, baseline_until timestamptz, backoff_seconds float8,
        paused_until timestamptz, rate_left real, rate_at timestamptz, last_claimed_at timestamptz,
        last_new_at timestamptz, last_attempt_succeeded bool, failing_since timestamptz,
        recovered_at timestamptz,

        cursor bigint, new_events bigint, day date, in_flight int, retries_in_flight int,
        due_retries int, due_first_attempts int, waiting_retries int, needs_reclaim bool,
        has_changed_keys bool
    )
    language plpgsql volatile strict as $$
#variable_conflict use_column
begin
    return query
    select
        settings.id, settings.source, settings.version, now(), settings.read_at,
        (select clock_timestamp()), settings.max_in_flight, settings.rate, settings.ordered,
        settings.has_key, settings.is_debounced, 'transform' = any(settings.encrypted_names),

        window_size, window_reason, window_version, baseline_seconds, baseline_failures,
        baseline_until, backoff_seconds, greatest(backoff_until, held_until), rate_left, rate_at,
        last_claimed_at, last_new_at, last_attempt_succeeded, failing_since, recovered_at,

        cursor, log.new_events,
        next_day.day,
        leased.in_flight, leased.retries, due.retries, first_attempts.count,
        case
            when failing_since is null then 0
            else hooks_relay.count_waiting_retries(requested.id, max_waiting_retries, max_waiting)
        end,
        exists (
            select from hooks_relay.deliveries
            where subscription_id = requested.id and state = 'processing' and lost_claims > 0
                and claim_expires_at <= statement_timestamp()),
        -- `changed_keys` lists the ordering keys whose next delivery a claim must choose.
        settings.has_key and (
            select true from hooks_relay.changed_keys
            where subscription_id = requested.id
            order by key_hash
            limit 1) is not null
    from unnest(subscription_ids) as requested (id)
    cross join lateral (
        select id, source, version, read_at, max_in_flight, rate, ordered, has_key, is_debounced,
            encrypted_names
        from hooks_relay.subscription_settings
        where id = requested.id
        offset 0
    ) settings
    cross join lateral (
        select * from hooks_relay.subscription_cursors where subscription_id = requested.id offset 0
    ) cursor_row
    cross join lateral (
        select greatest(0, (
            select last_sequence - cursor_row.cursor from hooks_relay.source_heads
            where source = cursor_row.source and cursor_row.filter_id is null
        )) as new_events
        offset 0
    ) log

    -- The day of the next event: the day that contains the next sequence, or else a later one.
    -- `event_days` has each day's range of sequences.
    cross join lateral (
        select case when log.new_events > 0 then coalesce(
            (select day from hooks_relay.event_days
             where source = cursor_row.source and first_sequence <= cursor_row.cursor + 1
                 and (last_sequence is null or last_sequence > cursor_row.cursor)
             order by first_sequence desc
             limit 1),
            (select day from hooks_relay.event_days
             where source = cursor_row.source and first_sequence > cursor_row.cursor
             order by first_sequence
             limit 1)
        ) end as day
    ) next_day

    -- The claimed deliveries whose lease has not expired.
    cross join lateral (
        select count(*)::int as in_flight, count(*) filter (where is_retry)::int as retries
        from (
            select hooks_relay.retry_budget_used(delivery) > 0 as is_retry
            from hooks_relay.deliveries delivery
            where subscription_id = requested.id and state = 'processing'
                and claim_expires_at > statement_timestamp()
            order by claim_expires_at
        ) claims
    ) leased

    -- Counts the due deliveries, up to as many as one claim could take. The counts decide how much
    -- room is left for new events, so without new events it is enough to know whether any is due.
    cross join lateral (
        select case when log.new_events > 0 then least(max_due, window_size) else 1 end as max_rows
    ) search
    cross join lateral (
        select count(*) > 0 as has_any, count(*) filter (where is_retry)::int as retries
        from (
            select state = 'processing' or hooks_relay.retry_budget_used(delivery) > 0 as is_retry
            from hooks_relay.deliveries delivery
            where subscription_id = requested.id and state in ('pending', 'processing')
                and lost_claims = 0
                and coalesce(claim_expires_at, next_attempt_at) <= statement_timestamp()
            order by coalesce(claim_expires_at, next_attempt_at)
            -- Twice the limit, because as many first attempts can be due before the retries.
            limit 2 * search.max_rows
        ) earliest
    ) due
    cross join lateral (
        select count(*)::int
        from (
            select from hooks_relay.deliveries delivery
            where due.has_any and subscription_id = requested.id and state = 'pending'
                and hooks_relay.retry_budget_used(delivery) = 0
                and next_attempt_at <= statement_timestamp()
            order by next_attempt_at
            limit search.max_rows
        ) earliest
    ) first_attempts;
end
$$;
