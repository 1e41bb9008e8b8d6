-- Ordering keys (invariant "one request per key", docs/design/delivery.md#ordering-keys), and
-- `debounce`, which builds on them. In this file, "key" always means an ordering key.
--
-- Of the open deliveries of a key, at most one has a due time (`next_attempt_at`). It is the *head*
-- of the key, and the others *wait behind* it. Any change after which the key may need a new head
-- marks it as changed in `changed_keys`. The next claim then *advances* the key, which means that
-- it chooses the head.
--
-- With `debounce`, a delivery first waits for a *period*. A newer event with the same key
-- *replaces* a pending delivery, which means that the older delivery is cancelled.
--
-- `case when next_attempt_at is null then sequence else 0 end` is the expression in the index
-- `deliveries_order`: 0 for the head, and the sequence for a waiting delivery. Look up a key only
-- by this expression, `key_hash` and `completed_at`. With more conditions, or without the planner
-- settings below, a plan that was made for an empty table reads the whole backlog.

-- Replacing (invariant "the newest event wins", docs/design/delivery.md#debounce) -----------------

-- Marks a key as changed for the next claim, unless it is marked already. The caller has locked the
-- cursor row (the subscription's status in `subscription_cursors`), so no claim can remove the
-- existing mark in the meantime.
create or replace function hooks_relay.mark_key_changed_once(of_id text, of_key uuid)
    returns void
    language plpgsql set enable_seqscan = off set enable_bitmapscan = off as $$
begin
    insert into hooks_relay.changed_keys (subscription_id, key_hash)
    select of_id, of_key
    where not exists (
        select from hooks_relay.changed_keys where subscription_id = of_id and key_hash = of_key
    );
end
$$;

-- Cancels the pending deliveries of a key that are older than the event `newer_sequence`, except
-- replays and locked rows. Returns how many it has cancelled, and the times and the count of
-- failures that the newer delivery inherits from them. The caller has locked the cursor row.
--
-- It reads only the head and the last 20 waiting deliveries, because a key can have any number of
-- replays, or a backlog from before `debounce` was set. It marks the key as changed, so later
-- claims replace the rest.
create or replace function hooks_relay.replace_older(
    of_id text, of_key uuid, newer_sequence bigint,
    out total int, out due timestamptz, out retry_after timestamptz,
    out failures int, out failing_since timestamptz
)
    language plpgsql set enable_seqscan = off set enable_bitmapscan = off
    set plan_cache_mode = force_generic_plan as $$
declare
    older hooks_relay.deliveries;
begin
    total := 0;
    failures := 0;
    for older in
        select locked.*
        from (
            select id, sequence, replayed, claim_token
            from hooks_relay.deliveries
            where key_hash = of_key
                and completed_at is null
                and case when next_attempt_at is null then sequence else 0 end = 0
            union all
            select id, sequence, replayed, claim_token from hooks_relay.last_waiting(of_key)
        ) candidate
        cross join lateral (
            select * from hooks_relay.deliveries where id = candidate.id
            for no key update skip locked
        ) locked
        where candidate.sequence < newer_sequence
            and not candidate.replayed
            and candidate.claim_token is null
    loop
        -- The delivery may have ended before it was locked.
        continue when older.state <> 'pending';

        update hooks_relay.deliveries
        set state = 'cancelled', completed_at = clock_timestamp(), replaced_by = newer_sequence
        where id = older.id;

        total := total + 1;
        due := least(due, coalesce(older.next_attempt_at, older.period_ends_at));
        retry_after := greatest(retry_after, older.retry_after_until);
        failures := failures + coalesce(older.key_failures, 0)
            + hooks_relay.retry_budget_used(older);
        failing_since := least(failing_since, older.key_failing_since);
        if older.attempts + older.unsent_total > 0 then
            select least(failing_since, since)
            into failing_since
            from hooks_relay.first_failure(older.id, older.unsent_history);
        end if;
    end loop;

    if total > 0 then
        perform hooks_relay.mark_key_changed_once(of_id, of_key);
    end if;
end
$$;

-- Lets the newest waiting delivery of a key replace the older deliveries that it could not replace
-- when it was created, such as a head that was in flight then and has failed since. Returns how
-- many it has replaced. The caller has locked the cursor row.
create or replace function hooks_relay.replace_by_newest(of_key uuid)
    returns int
    language plpgsql set enable_seqscan = off set enable_bitmapscan = off as $$
declare
    newest record;
    replaced record;
begin
    select id, subscription_id, sequence
    into newest
    from hooks_relay.last_waiting(of_key)
    where period_ends_at is not null
    order by sequence desc
    limit 1;
    if not found then
        return 0;
    end if;

    -- `replace_older` skips locked rows, so wait for the lock on the head. If the head were
    -- skipped, the key might never be marked as changed again.
    perform from hooks_relay.deliveries
    where key_hash = of_key
        and completed_at is null
        and case when next_attempt_at is null then sequence else 0 end = 0
        and claim_token is null
    for no key update;

    replaced := hooks_relay.replace_older(newest.subscription_id, of_key, newest.sequence);
    if replaced.total > 0 then
        update hooks_relay.deliveries
        set
            period_ends_at = least(period_ends_at, replaced.due),
            retry_after_until = greatest(retry_after_until, replaced.retry_after),
            due_reason = case when replaced.retry_after > now() then 'retry_after' else due_reason end,
            key_failures = coalesce(key_failures, 0) + replaced.failures,
            key_failing_since = least(key_failing_since, replaced.failing_since)
        where id = newest.id;
    end if;

    return replaced.total;
end
$$;

-- The minimum wait before retrying a delivery that has replaced failing deliveries. Each inherited
-- failure doubles `wait_ms`, the wait of the retry schedule, up to the `debounce` period. Twelve
-- doublings are enough to get from a second to the longest period, an hour.
create or replace function hooks_relay.key_backoff(of_id text, failures int, wait_ms float8)
    returns interval
    language plpgsql stable set enable_seqscan = off as $$
begin
    return (
        select interval '1 second' * least(
            extract(epoch from debounce)::float8,
            greatest(wait_ms / 1000, 1) * 2 ^ least(failures, 12))
        from hooks_relay.subscriptions
        where id = of_id and debounce is not null
    );
end
$$;

-- Exempts a replay from `debounce`, whoever requests it: the replay does not wait for a period, and
-- no longer counts as replaced.
create or replace function hooks_relay.exempt_replay() returns trigger language plpgsql as $$
begin
    new.period_ends_at := null;
    new.retry_after_until := null;
    new.replaced_by := null;
    if old.completed_at is not null then
        new.key_failing_since := null;
    end if;

    return new;
end
$$;

create or replace trigger exempt_replay
before update of replayed on hooks_relay.deliveries
for each row when (new.replayed)
execute function hooks_relay.exempt_replay();

-- Keeps a delivery pending after its last attempt if a newer delivery of its key is waiting, so
-- that the next claim replaces it. Giving it up would raise an alert about an obsolete event, and
-- could disable the subscription before it sends the newest event. The caller has locked the cursor
-- row.
create or replace function hooks_relay.await_replacement()
    returns trigger
    language plpgsql set enable_seqscan = off set enable_bitmapscan = off as $$
declare
    newer_due timestamptz;
begin
    select min(period_ends_at)
    into newer_due
    from hooks_relay.last_waiting(new.key_hash)
    where sequence > new.sequence;

    if newer_due is not null then
        new.state := 'pending';
        new.next_attempt_at := greatest(newer_due, new.retry_after_until);
        new.completed_at := null;
        new.failure := null;
    end if;

    return new;
end
$$;

create or replace trigger await_replacement
before update of failure on hooks_relay.deliveries
for each row
when (new.failure = 'exhausted' and new.key_hash is not null and not new.replayed)
execute function hooks_relay.await_replacement();

-- Locks those open deliveries of a subscription that have a key, and returns their ids. It locks
-- them in the order of their ids, as the workers' recorders do, to avoid deadlocks.
create or replace function hooks_relay.lock_keyed_deliveries(of_id text)
    returns setof text
    language sql set enable_seqscan = off as $$
    select id
    from hooks_relay.deliveries
    where id = any(array(
        select id
        from hooks_relay.deliveries
        where subscription_id = of_id
            and state in ('pending', 'processing')
            and key_hash is not null
    ))
    order by id
    for no key update
$$;

-- Ends the debounce periods of all open deliveries when `debounce` is removed or `ordering_key`
-- changes. New events no longer replace these deliveries, and would otherwise overtake them. The
-- caller has locked the cursor row.
create or replace function hooks_relay.end_periods()
    returns trigger
    language plpgsql security definer set search_path = pg_catalog, pg_temp
    set enable_seqscan = off as $$
begin
    update hooks_relay.deliveries
    set
        period_ends_at = null,
        next_attempt_at = case
            when next_attempt_at = period_ends_at
                then greatest(least(next_attempt_at, now()), retry_after_until)
            else next_attempt_at
        end
    where id = any(array(select hooks_relay.lock_keyed_deliveries(new.id)));
    return null;
end
$$;
revoke execute on function hooks_relay.end_periods from public;

create or replace trigger end_periods
after update of debounce, ordering_key on hooks_relay.subscriptions
for each row
when (
    old.debounce is not null
    and (new.debounce is null or new.ordering_key is distinct from old.ordering_key)
) execute function hooks_relay.end_periods();

-- Heads of keys -----------------------------------------------------------------------------------

-- Runs whenever a delivery with a key is about to get a due time. Removes that time if the key
-- already has a head, or if an earlier delivery is waiting. With `debounce`, a new delivery first
-- replaces the older ones. The caller has locked the cursor row.
--
-- The trigger runs for each row, so it uses generic plans instead of planning every time.
create or replace function hooks_relay.wait_behind_head()
    returns trigger
    language plpgsql set enable_seqscan = off set enable_bitmapscan = off
    set plan_cache_mode = force_generic_plan as $$
declare
    replaced record;
begin
    if tg_op = 'INSERT' then
        -- A worker may have read the event before its erasure.
        perform from hooks_relay.erased_events
        where source = new.source and sequence = new.sequence;
    elsif old.completed_at is not null then
        perform from hooks_relay.subscriptions
        where id = new.subscription_id and not hooks_relay.has_keys(ordering_key, debounce);
    end if;

    -- `found` means that the event was erased, or that the subscription no longer has keys, so the
    -- delivery loses its key. So does a replay from another source, because the sequences of two
    -- sources can't be compared.
    if found or new.from_other_source then
        new.key_hash := null;
        return new;
    end if;

    -- A newer event of the same batch has already replaced this delivery.
    if new.completed_at is not null then
        return new;
    end if;

    if tg_op = 'INSERT' and new.period_ends_at is not null then
        replaced := hooks_relay.replace_older(new.subscription_id, new.key_hash, new.sequence);
        new.replaced_count := replaced.total;
        new.key_failing_since := replaced.failing_since;
        new.period_ends_at := least(new.period_ends_at, replaced.due);
        new.key_failures := replaced.failures;
        new.retry_after_until := replaced.retry_after;
        new.next_attempt_at := greatest(new.period_ends_at, replaced.retry_after);
        if replaced.retry_after > now() then
            new.due_reason := 'retry_after';
        end if;
    end if;

    perform from hooks_relay.deliveries
    where key_hash = new.key_hash
        and completed_at is null
        and case when next_attempt_at is null then sequence else 0 end < new.sequence
    order by case when next_attempt_at is null then sequence else 0 end
    limit 1;
    if found then
        new.next_attempt_at := null;

        -- If the head is a later event, the next claim must make this replay the head instead.
        if new.replayed then
            insert into hooks_relay.changed_keys (subscription_id, key_hash)
            values (new.subscription_id, new.key_hash);
        end if;

        -- `replace_older` skips a head that is locked, so let the next claim try again.
        if tg_op = 'INSERT' and new.period_ends_at is not null then
            perform hooks_relay.mark_key_changed_once(new.subscription_id, new.key_hash);
        end if;
    end if;

    return new;
end
$$;

create or replace trigger wait_behind_head
before insert on hooks_relay.deliveries
for each row
when (new.key_hash is not null and (new.completed_at is null or new.replaced_by is not null))
execute function hooks_relay.wait_behind_head();

create or replace trigger wait_behind_head_again
before update of next_attempt_at on hooks_relay.deliveries
for each row
when (
    new.key_hash is not null
    and new.completed_at is null
    and new.next_attempt_at is not null
    and (
        old.completed_at is not null
        or old.next_attempt_at is null
        or old.key_hash is distinct from new.key_hash
    )
) execute function hooks_relay.wait_behind_head();

-- Marks a key as changed when its head ends, returns to `pending` or stops being the head. It runs
-- before the update, so that when one statement deletes a subscription and cancels its deliveries,
-- `remove_keys` sees these marks and deletes them.
create or replace function hooks_relay.mark_key_changed() returns trigger language plpgsql as $$
begin
    insert into hooks_relay.changed_keys (subscription_id, key_hash)
    values (old.subscription_id, old.key_hash);
    return new;
end
$$;

create or replace trigger mark_key_changed
before update on hooks_relay.deliveries
for each row
when (
    old.key_hash is not null
    and old.completed_at is null
    and old.next_attempt_at is not null
    and new.state <> 'processing'
    -- `replace_older` marks the key as changed once for a whole burst.
    and new.replaced_by is null
    and (
        new.state <> old.state
        or new.next_attempt_at is null
        or new.key_hash is distinct from old.key_hash
    )
) execute function hooks_relay.mark_key_changed();

-- Removes the keys of all open deliveries, and gives the waiting ones a due time, when a
-- subscription stops using keys or is deleted. The caller has locked the cursor row.
create or replace function hooks_relay.remove_keys()
    returns trigger
    language plpgsql security definer set search_path = pg_catalog, pg_temp
    set enable_seqscan = off as $$
begin
    update hooks_relay.deliveries
    set
        key_hash = null,
        next_attempt_at = coalesce(
            next_attempt_at,
            retry_after_until,
            least(now(), case when not replayed then received_at end)
        )
    where id = any(array(select hooks_relay.lock_keyed_deliveries(new.id)));

    delete from hooks_relay.changed_keys where subscription_id = new.id;
    return null;
end
$$;
revoke execute on function hooks_relay.remove_keys from public;

create or replace trigger remove_keys
after update of ordering_key, debounce, deleted_at on hooks_relay.subscriptions
for each row
when (
    hooks_relay.has_keys(old.ordering_key, old.debounce)
    and (not hooks_relay.has_keys(new.ordering_key, new.debounce) or new.deleted_at is not null)
) execute function hooks_relay.remove_keys();

-- Waiting deliveries and blocked keys -------------------------------------------------------------

-- The first `max_rows` deliveries that wait behind the head of a key.
create or replace function hooks_relay.waiting_behind_head(of_key uuid, max_rows int)
    returns setof hooks_relay.deliveries
    language sql stable as $$
    select *
    from hooks_relay.deliveries
    where key_hash = of_key
        and completed_at is null
        and case when next_attempt_at is null then sequence else 0 end > 0
    order by case when next_attempt_at is null then sequence else 0 end
    limit max_rows
$$;

-- The last 20 deliveries that wait behind the head of a key.
create or replace function hooks_relay.last_waiting(of_key uuid)
    returns setof hooks_relay.deliveries
    language sql stable as $$
    select *
    from hooks_relay.deliveries
    where key_hash = of_key
        and completed_at is null
        and case when next_attempt_at is null then sequence else 0 end > 0
    order by case when next_attempt_at is null then sequence else 0 end desc
    limit 20
$$;

-- When a delivery began to fail: the time of its first attempt or unsent failure since its last
-- success, or null. An operator's retry does not reset this time. The result is a table, so that
-- PostgreSQL inlines the function.
create or replace function hooks_relay.first_failure(of_id text, unsent_history jsonb)
    returns table (since timestamptz)
    language sql stable as $$
    select min(history_entry.at)
    from (
        select attempt.started_at
        from hooks_relay.attempts attempt
        where attempt.delivery_id = of_id
        union all
        select (failure->>'at')::timestamptz
        from jsonb_array_elements(unsent_history) failure
    ) history_entry (at)
    where history_entry.at > all(
        select attempt.started_at
        from hooks_relay.attempts attempt
        where attempt.delivery_id = of_id and attempt.outcome = 'succeeded'
    )
$$;

-- The heads of a subscription's keys. It reads only the 3,000 deliveries that are due last, because
-- the deliveries that have failed most often have the longest waits.
create or replace function hooks_relay.key_heads(of_id text)
    returns table (
        delivery_id text, source text, sequence bigint, received_at timestamptz, key_hash uuid,
        history_length int, failing_since timestamptz
    )
    language sql stable as $$
    select
        delivery.id, delivery.source, delivery.sequence, delivery.received_at, delivery.key_hash,
        delivery.attempts + delivery.unsent_total,
        case
            when delivery.key_failing_since is not null then delivery.key_failing_since
            when delivery.attempts + delivery.unsent_total > 0 then (
                select since from hooks_relay.first_failure(delivery.id, delivery.unsent_history)
            )
        end
    from (
        select *
        from hooks_relay.deliveries delivery
        where delivery.subscription_id = of_id
            and delivery.state in ('pending', 'processing')
            and coalesce(delivery.claim_expires_at, delivery.next_attempt_at) is not null
        order by coalesce(delivery.claim_expires_at, delivery.next_attempt_at) desc
        limit 3000
    ) delivery
    where delivery.key_hash is not null
$$;

-- The ids of the subscriptions with `debounce`. A statement can read this short list once, instead
-- of looking up the setting of every subscription.
create or replace function hooks_relay.debounced_subscriptions()
    returns setof text
    language plpgsql stable rows 10 set enable_seqscan = off set enable_bitmapscan = off as $$
begin
    return query
    select id from hooks_relay.subscriptions
    where debounce is not null and deleted_at is null;
end
$$;

-- The open deliveries of a subscription with `debounce`, except those that are only waiting for
-- their period to end. No index selects them, so this looks where they are likely to be:
--
-- - A delivery that has replaced a late or failing delivery is among the 10,000 that are due first.
-- - A delivery that keeps failing without being replaced ends up among the 3,000 that are due last,
--   or becomes the oldest open delivery.
create or replace function hooks_relay.overdue_deliveries(of_id text)
    returns setof hooks_relay.deliveries
    language plpgsql stable rows 20 set enable_seqscan = off set enable_bitmapscan = off
    set jit = off as $$
begin
    return query
    select distinct on (id) *
    from (
        (
            select *
            from hooks_relay.deliveries
            where subscription_id = of_id and state in ('pending', 'processing')
            order by coalesce(claim_expires_at, next_attempt_at)
            limit 10000
        )
        union all
        (
            select *
            from hooks_relay.deliveries
            where subscription_id = of_id
                and state in ('pending', 'processing')
                and coalesce(claim_expires_at, next_attempt_at) is not null
            order by coalesce(claim_expires_at, next_attempt_at) desc
            limit 3000
        )
        union all
        select * from hooks_relay.oldest_open_delivery(of_id)
    ) delivery
    where period_ends_at is null
        or least(period_ends_at, next_attempt_at) <= now()
        or attempts + unsent_total > 0
        or key_failing_since is not null;
end
$$;

-- The blocked keys of a subscription with `debounce`, each with the delivery that shows it. A key
-- is blocked if other deliveries wait behind its failing head, or if one of its deliveries has
-- replaced a failing delivery. Such a replacement need not be the head, which may be a replay.
create or replace function hooks_relay.blocked_debounced_keys(of_id text)
    returns table (
        delivery_id text, source text, sequence bigint, received_at timestamptz, key_hash uuid,
        history_length int, failing_since timestamptz
    )
    language sql stable as $$
    select distinct on (delivery.key_hash)
        delivery.id, delivery.source, delivery.sequence, delivery.received_at, delivery.key_hash,
        delivery.attempts + delivery.unsent_total,
        coalesce(
            delivery.key_failing_since,
            (select since from hooks_relay.first_failure(delivery.id, delivery.unsent_history))
        ) as failing_since
    from hooks_relay.overdue_deliveries(of_id) delivery
    where delivery.key_hash is not null
        and (
            delivery.key_failing_since is not null
            or delivery.attempts + delivery.unsent_total > 0
                and delivery.next_attempt_at is not null
                and exists (select from hooks_relay.waiting_behind_head(delivery.key_hash, 1))
        )
    order by delivery.key_hash, failing_since
$$;

-- Up to 20 failing deliveries that block their key, starting with the one that has been failing
-- longest. `waiting` counts the deliveries behind each, up to 1,000.
--
-- With `debounce`, `since` is the first failure of the key. The delivery may have just replaced the
-- failing one, so `history_length` and `waiting` can be 0.
create or replace function hooks_relay.blocked_keys(of_id text)
    returns table (
        delivery_id text, source text, sequence bigint, received_at timestamptz, history_length int,
        since timestamptz, waiting bigint
    )
    language plpgsql stable rows 20 set enable_seqscan = off set enable_bitmapscan = off
    set jit = off as $$
declare
    is_debounced bool;
begin
    select debounce is not null
    into is_debounced
    from hooks_relay.subscriptions
    where id = of_id and hooks_relay.has_keys(ordering_key, debounce);
    if not found then
        return;
    end if;

    return query
    select
        blocker.delivery_id, blocker.source, blocker.sequence, blocker.received_at, blocker.history_length,
        blocker.failing_since,
        (select count(*) from hooks_relay.waiting_behind_head(blocker.key_hash, 1000))
    from (
        select head.*
        from hooks_relay.key_heads(of_id) head, hooks_relay.waiting_behind_head(head.key_hash, 1)
        where not is_debounced and head.history_length > 0
        union all
        select * from hooks_relay.blocked_debounced_keys(of_id) where is_debounced
        order by failing_since, sequence
        limit 20
    ) blocker
    where blocker.failing_since is not null
    order by blocker.failing_since, blocker.sequence;
end
$$;

-- For a subscription's lag: when the oldest untried event arrived that waits behind the head of its
-- key. With `debounce`, the wait counts from the end of the period.
--
-- It ignores heads that arrived less than five minutes ago, because such waits are too short to
-- matter. It also ignores failing keys, but only after five minutes of failures, so that a brief
-- failure doesn't end the problem `lagging`.
create or replace function hooks_relay.waiting_behind_head_since(of_id text)
    returns timestamptz
    language plpgsql stable set enable_seqscan = off set enable_bitmapscan = off set jit = off as $$
begin
    return (
        with old_heads as (
            select *
            from hooks_relay.key_heads(of_id) head
            where head.received_at <= now() - interval '5 minutes'
        )
        select min(coalesce(waiter.period_ends_at, waiter.received_at))
        from (
            select key_hash
            from old_heads
            union
            -- Between a result and the next claim, a key has no head.
            (
                select key_hash
                from hooks_relay.changed_keys
                where subscription_id = of_id
                order by key_hash
                limit 1000
            )
            except
            select key_hash
            from old_heads
            where failing_since <= now() - interval '5 minutes'
        ) moving_key,
            hooks_relay.waiting_behind_head(moving_key.key_hash, 1) waiter
        where not waiter.replayed and waiter.attempts = 0
    );
end
$$;
