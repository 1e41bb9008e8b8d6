-- The functions that a push-worker calls when it claims deliveries
-- (services/push-worker/README.md). The statements that call them are in the worker's `src/store/`.
--
-- PostgreSQL starts every part of a statement's plan, even a part that never runs, and for a single
-- event that costs more than the work itself. So what claims rarely need is in PL/pgSQL functions,
-- which start only when they are called. They are `stable`, and so share the caller's snapshot.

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
-- `max_read` deliveries that are due last, and stops counting at `max_found`.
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

-- The first day of a source that begins after `after_sequence`.
create or replace function hooks_relay.first_day_after(of_source text, after_sequence bigint)
    returns date
    language plpgsql stable as $$
begin
    return (
        select day from hooks_relay.event_days
        where source = of_source and first_sequence > after_sequence
        order by first_sequence
        limit 1);
end
$$;

-- Where a cursor moves if no event of `of_day` follows it: to just before the next day. Without a
-- next day, it moves to the source's head. That skips no event, because a snapshot that shows a
-- head also shows all events up to that head.
create or replace function hooks_relay.cursor_after_day(of_source text, of_day date, cursor bigint)
    returns bigint
    language plpgsql stable as $$
begin
    return coalesce(
        (select min(first_sequence) - 1 from hooks_relay.event_days
         where source = of_source and day > of_day and first_sequence > cursor),
        (select last_sequence from hooks_relay.source_heads where source = of_source));
end
$$;

-- Has a row if the subscription has an open delivery. PostgreSQL inlines this function. `exists`
-- would discard the `order by`, which makes it use the right index.
create or replace function hooks_relay.any_open_delivery(of_id text)
    returns table (is_open bool)
    language sql stable as $$
    select true
    from hooks_relay.deliveries
    where subscription_id = of_id and state in ('pending', 'processing')
    order by coalesce(claim_expires_at, next_attempt_at)
    limit 1
$$;

-- Counts the open deliveries of subscriptions. Returns one row for each subscription, in the order
-- of the ids. The row is empty if nothing is open, and if that is so for all, there are no rows.
--
-- The `max_` arguments limit how many deliveries are read. Each `order by` makes PostgreSQL use an
-- index, even in a plan that was made while the table was empty.
create or replace function hooks_relay.count_open_deliveries(
    subscription_ids text[], max_due int, max_waiting_retries int, max_waiting int
)
    returns table (
        in_flight int, retries_in_flight int, due_retries int, due_first_attempts int,
        waiting_retries int, needs_reclaim bool, has_changed_keys bool
    )
    language plpgsql stable as $$
#variable_conflict use_column
declare
    are_open bool[] := array(
        select (select is_open from hooks_relay.any_open_delivery(id)) is not null
        from unnest(subscription_ids) as id);
begin
    if not true = any(are_open) then
        return;
    end if;

    return query
    select counts.*
    from unnest(subscription_ids) with ordinality as requested (id, place)
    left join lateral (
        select claimed.in_flight, claimed.retries, due.retries, first_attempts.count,
            case
                when cursor_row.failing_since is null then 0
                else hooks_relay.count_waiting_retries(requested.id, max_waiting_retries, max_waiting)
            end,
            claimed.needs_reclaim,
            -- `changed_keys` lists the ordering keys whose next delivery a claim must choose.
            cursor_row.filter_id is not null and (
                select true from hooks_relay.changed_keys
                where subscription_id = requested.id
                order by key_hash
                limit 1) is not null
        from (
            -- Due deliveries are counted up to as many as one claim could take. The counts decide
            -- how much room is left for new events, so without new events it is enough to know
            -- whether any is due.
            select failing_since, filter_id,
                case
                    when filter_id is null and cursor < (
                        select last_sequence from hooks_relay.source_heads head
                        where head.source = stored.source)
                    then least(max_due, window_size)
                    else 1
                end as max_rows
            from hooks_relay.subscription_cursors stored
            where subscription_id = requested.id
            offset 0
        ) cursor_row
        cross join lateral (
            select count(*) filter (where is_leased)::int as in_flight,
                count(*) filter (where is_leased and is_retry)::int as retries,
                count(*) filter (where not is_leased and lost_claims > 0) > 0 as needs_reclaim
            from (
                select claim_expires_at > statement_timestamp() as is_leased, lost_claims,
                    hooks_relay.retry_budget_used(delivery) > 0 as is_retry
                from hooks_relay.deliveries delivery
                where subscription_id = requested.id and state = 'processing'
                order by claim_expires_at
            ) claims
        ) claimed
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
                limit 2 * cursor_row.max_rows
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
                limit cursor_row.max_rows
            ) earliest
        ) first_attempts
        where are_open[requested.place]
        offset 0
    ) counts on true
    order by requested.place;
end
$$;

-- Returns the settings, state and counts of subscriptions, from which a worker plans its claim.
-- `LockedSubscription` in the worker describes the columns. The caller has locked the cursor rows
-- (status rows in `subscription_cursors`) of these subscriptions.
--
-- This is a function only because a volatile function takes a new snapshot. The statement that
-- locks the cursor rows has an older snapshot, which could miss the claims of the worker that held
-- the locks before.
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
declare
    after_locks timestamptz := clock_timestamp();
begin
    return query
    select
        requested.id, settings.source, settings.version, now(), statement_timestamp(), after_locks,
        settings.max_in_flight, settings.rate, settings.ordered, settings.has_key,
        settings.is_debounced, settings.has_script,

        window_size, window_reason, window_version, baseline_seconds, baseline_failures,
        baseline_until, backoff_seconds, paused_until, rate_left, rate_at, last_claimed_at,
        last_new_at, last_attempt_succeeded, failing_since, recovered_at,

        cursor, new_events,
        -- The day of the next event: the day that contains the next sequence, or else a later one.
        -- `event_days` has each day's range of sequences.
        case when new_events > 0 then coalesce(
            (select day from hooks_relay.event_days
             where source = settings.source and first_sequence <= cursor_row.cursor + 1
                 and (last_sequence is null or last_sequence > cursor_row.cursor)
             order by first_sequence desc
             limit 1),
            hooks_relay.first_day_after(settings.source, cursor)
        ) end,

        coalesce(in_flight, 0), coalesce(retries_in_flight, 0), coalesce(due_retries, 0),
        coalesce(due_first_attempts, 0), coalesce(waiting_retries, 0), needs_reclaim is true,
        has_changed_keys is true
    -- `rows from` puts the rows of two functions side by side.
    from rows from (
        unnest(subscription_ids),
        hooks_relay.count_open_deliveries(subscription_ids, max_due, max_waiting_retries, max_waiting)
    ) as requested (id)
    cross join lateral (
        select source, version, max_in_flight, rate, ordered, has_key, is_debounced, has_script
        from hooks_relay.claim_settings
        where id = requested.id
        offset 0
    ) settings
    cross join lateral (
        select window_size, window_reason, window_version, baseline_seconds, baseline_failures,
            baseline_until, backoff_seconds, greatest(backoff_until, held_until) as paused_until,
            rate_left, rate_at, last_claimed_at, last_new_at, last_attempt_succeeded, failing_since,
            recovered_at, cursor,
            greatest(0, case when filter_id is null then (
                select last_sequence from hooks_relay.source_heads head
                where head.source = stored.source
            ) - cursor end) as new_events
        from hooks_relay.subscription_cursors stored
        where subscription_id = requested.id
        offset 0
    ) cursor_row;
end
$$;
