-- Erasing the content of events (docs/design/storage.md#erasure). Every erasure changes the single
-- row of `erasure_revision`, which tells services to read their cached events again.

-- Locks the cursor rows (status rows in `subscription_cursors`) of the subscriptions that have or
-- can get deliveries from these sources, and returns their ids.
create or replace function hooks_relay.lock_subscriptions_of(source_names text[])
    returns text[]
    language sql as $$
    select array(
        select cursor_row.subscription_id
        from hooks_relay.subscription_cursors cursor_row
        where cursor_row.subscription_id = any(array(
            select reached.subscription_id
            from unnest(source_names) as name, hooks_relay.subscriptions_reached_by(name) reached
        ))
        order by cursor_row.subscription_id
        for no key update
    )
$$;
revoke execute on function hooks_relay.lock_subscriptions_of from public;

-- Overwrites the `dedupe_key` of erased events once ingest no longer needs it to detect duplicates.
-- The key is a hash of the content, so somebody could use it to confirm a guess of what was erased.
--
-- Erasures and maintenance call this. It does nothing while another transaction, such as an
-- erasure, holds the lock on `erasure_revision`.
create or replace function hooks_relay.clear_erased_dedupe_keys() returns void language plpgsql as $$
declare
    part record;
begin
    perform from hooks_relay.erasure_revision for no key update skip locked;
    if not found then
        return;
    end if;

    for part in
        select day, to_regclass('hooks_relay.events_' || to_char(day, 'YYYYMMDD')) as partition
        from hooks_relay.erased_events
        where key_needed_until < now()
        group by day
    loop
        continue when part.partition is null;

        -- The new key is the hash of `event_id`, as for events that cannot have duplicates.
        execute format($clear$
            with due as (
                update hooks_relay.erased_events set key_needed_until = null
                where day = $1 and key_needed_until < now()
                returning source, sequence)
            update %s event set dedupe_key = sha256(convert_to(event.event_id, 'UTF8'))
            from due
            where event.source = due.source and event.sequence = due.sequence$clear$,
            part.partition)
        using part.day;
    end loop;
end
$$;
revoke execute on function hooks_relay.clear_erased_dedupe_keys from public;

-- Erases the content of events, and the responses and error messages of their deliveries, which may
-- quote that content. The arrays have one element per event. Returns how many events it erased, not
-- counting missing or already erased events, and how many deliveries it cancelled. The inspector
-- removes the events from `search_terms` in the same transaction, and holds the indexer's lock.
--
-- Locks `erasure_revision`, cursors, deliveries, the events and `forward_results`, in that order.
create or replace function hooks_relay.erase_events(
    source_names text[], sequences bigint[], out events bigint, out cancelled bigint
)
    language plpgsql security definer set search_path = pg_catalog, pg_temp as $$
declare
    sources text[] := array(select distinct unnest(source_names));
    subscription_ids text[];
    delivery_ids text[];
    affected_subscription_ids text[];
    part record;
    changed bigint;
begin
    update hooks_relay.erasure_revision set change_id = gen_random_uuid();

    -- With these locks nobody creates or claims a delivery. The table lock blocks new
    -- subscriptions. The cursors are locked before the table, as when an operator edits a
    -- subscription. A subscription can be created in between, so lock the cursors again afterwards.
    perform hooks_relay.lock_subscriptions_of(sources);
    lock table hooks_relay.subscriptions in share mode;
    subscription_ids := hooks_relay.lock_subscriptions_of(sources);

    delivery_ids := array(
        select delivery.id
        from hooks_relay.deliveries delivery
        where delivery.id = any(array(
            select event_delivery.id
            from (
                select source, array_agg(sequence) as numbers
                from unnest(source_names, sequences) as given (source, sequence)
                group by source
            ) requested
            cross join unnest(subscription_ids) as subscription (id)
            cross join lateral (
                select id
                from hooks_relay.deliveries
                where subscription_id = subscription.id collate "C"
                    and source = requested.source
                    and sequence = any(requested.numbers)
                offset 0
            ) event_delivery
        ))
        order by delivery.id
        for no key update
    );

    select count(*), array_agg(distinct delivery.subscription_id)
    into cancelled, affected_subscription_ids
    from hooks_relay.deliveries delivery
    where delivery.id = any(delivery_ids) and delivery.state in ('pending', 'processing', 'failed');

    -- A request in flight loses its claim, so its attempt is recorded as late. Failed deliveries
    -- are cancelled too, because nobody can retry them.
    update hooks_relay.deliveries delivery
    set
        erased = true,
        state = case when delivery.state = 'delivered' then delivery.state else 'cancelled' end,
        completed_at = coalesce(delivery.completed_at, clock_timestamp()),
        failure = null,
        unsent_reason = null,
        unsent_history = null,
        claim_token = null,
        claim_expires_at = null,
        lost_claims = 0,
        key_hash = null
    where delivery.id = any(delivery_ids);

    -- The hash of an ordering key could confirm a guess of the erased content, so delete the keys
    -- that have no waiting delivery from `changed_keys`, which lists the keys whose next delivery a
    -- claim must choose (ordering.sql).
    delete from hooks_relay.changed_keys changed_key
    where changed_key.subscription_id = any(subscription_ids)
        and not exists (select from hooks_relay.waiting_behind_head(changed_key.key_hash, 1));

    update hooks_relay.attempts attempt
    set response = null, error = null, error_key = null
    where attempt.delivery_id = any(delivery_ids)
        and num_nonnulls(attempt.response, attempt.error, attempt.error_key) > 0;

    events := 0;
    for part in
        select
            requested.source, event_day.day,
            to_regclass('hooks_relay.events_' || to_char(event_day.day, 'YYYYMMDD')) as partition,
            array_agg(requested.sequence) as numbers
        from unnest(source_names, sequences) as requested (source, sequence)
        cross join lateral (
            select day
            from hooks_relay.event_days
            where source = requested.source and first_sequence <= requested.sequence
            order by first_sequence desc
            limit 1
        ) event_day
        group by requested.source, event_day.day
    loop
        continue when part.partition is null;

        -- The statement names the partition, so that no other is locked
        -- (docs/design/storage.md#time-bounds), and so that it also works while the partition is
        -- detached. `dedupe_key` is kept for 72 hours, the longest `dedupe_window`.
        execute format($erase$
            with cleared as (
                update %s
                set erased_at = clock_timestamp(), body = '', body_sha256 = '', headers = '',
                    target = '', remote_addr = null, verified_scheme = null, signed_endpoint = null
                where source = $1 and sequence = any($2) and erased_at is null
                returning source, sequence, received_at)
            insert into hooks_relay.erased_events (source, sequence, day, key_needed_until)
            select source, sequence, $3, received_at + interval '72 hours' from cleared$erase$,
            part.partition)
        using part.source, part.numbers, part.day;

        get diagnostics changed = row_count;
        events := events + changed;
    end loop;

    perform hooks_relay.clear_erased_dedupe_keys();

    -- A subscription without open deliveries is no longer failing, just as when an operator has
    -- cancelled them.
    update hooks_relay.subscription_cursors cursor_row
    set failing_since = null
    where cursor_row.subscription_id = any(affected_subscription_ids)
        and cursor_row.failing_since is not null
        and (
            select delivery.id
            from hooks_relay.deliveries delivery
            where delivery.subscription_id = cursor_row.subscription_id
                and delivery.state in ('pending', 'processing')
            order by coalesce(delivery.claim_expires_at, delivery.next_attempt_at)
            limit 1
        ) is null;

    -- A word can be computed from its hash, so the blocks of these events lose their words, and are
    -- marked for indexing again. Doing it here covers the inspectors of every release.
    with deleted as (
        delete from hooks_relay.search_words words
        using (
            select distinct source, sequence | 1023 as last
            from unnest(source_names, sequences) as requested (source, sequence)
        ) block
        where words.source = block.source
            and words.slice = any(array(select generate_series(-1, 63)::smallint))
            and words.last_sequence between block.last - 1023 and block.last
        returning block.source, block.last)
    insert into hooks_relay.search_words (source, slice, last_sequence, terms)
    select distinct deleted.source, -2, deleted.last, ''::bytea from deleted
    on conflict do nothing;

    -- Nobody can send an erased event, so it no longer waits for a decision.
    delete from hooks_relay.unreadable_events unreadable
    using unnest(source_names, sequences) as requested (source, sequence)
    where unreadable.source = requested.source and unreadable.sequence = requested.sequence;

    delete from hooks_relay.replay_requests replay
    using unnest(source_names, sequences) as requested (source, sequence)
    where replay.source = requested.source and replay.sequence = requested.sequence;

    -- Waits for calls of `record_forward_results` that have not seen this erasure, and blocks later
    -- calls until the commit, so that no result for an erased event remains.
    lock table hooks_relay.forward_results in share row exclusive mode;
    delete from hooks_relay.forward_results result
    using unnest(source_names, sequences) as requested (source, sequence)
    where result.source = requested.source and result.sequence = requested.sequence;

    -- Wake the workers, because an ordered subscription can now continue with its next event.
    perform pg_notify('hooks', '!push');
end
$$;
revoke execute on function hooks_relay.erase_events from public;
