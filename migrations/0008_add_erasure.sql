-- Erasing the content of events (ADR 25). The previous build must stop, because it would send erased events as empty
-- ones.

insert into hooks_relay.schema_versions (version, oldest_build) values (8, 8);

-- Services wait behind a lock request, so each request is brief. It also ends before PostgreSQL looks for a deadlock.
do $$
begin
    set local lock_timeout = '200ms';
    for attempt in 1 .. 100 loop
        begin
            lock table hooks_relay.deliveries, hooks_relay.events;
            return;
        exception when lock_not_available then
            perform pg_sleep(0.3);
        end;
    end loop;
    raise 'a long transaction is using the events; end it, then migrate again';
end
$$;

-- Neither column rewrites its table. An erased event has an empty body, hash, target and headers.
alter table hooks_relay.events add erased_at timestamptz;
-- Whether the event was erased. Workers then record attempts without their response and error.
alter table hooks_relay.deliveries add erased bool not null default false;

-- Maintenance may attach a partition again that an interrupted drop has detached.
do $$
declare
    detached regclass;
begin
    for detached in
        select oid from pg_class
        where relnamespace = 'hooks_relay'::regnamespace and relkind = 'r' and relname ~ '^events_\d{8}$'
    loop
        if not exists (select from pg_attribute where attrelid = detached and attname = 'erased_at') then
            execute format('alter table %s add erased_at timestamptz', detached);
        end if;
    end loop;
end
$$;

-- Services that hold events in memory poll this row, and read their events again when it changes.
create table hooks_relay.erasure_revision (
    singleton bool primary key default true check (singleton),
    -- Random, because a restore can take a number back.
    change_id uuid not null default gen_random_uuid()
);
insert into hooks_relay.erasure_revision default values;

-- The numbers of erased events. Counts and look-ups across days use this table, because they must not lock every
-- partition of `events` (ADR 4).
create table hooks_relay.erased_events (
    source text not null,
    sequence bigint not null,
    day date not null,
    primary key (source, sequence),
    foreign key (source, day) references hooks_relay.event_days on update cascade on delete cascade
);

-- As before, without erased events: they are part of no backlog.
create or replace function hooks_relay.count_after(source_name text, after bigint) returns bigint
    language sql stable as $$
    select hooks_relay.count_events(source_name, s.begins,
            (select last_sequence from hooks_relay.source_heads where source = source_name))
        - (select count(*) from hooks_relay.erased_events where source = source_name and sequence > s.begins)
    from (select greatest(after, min(first_sequence) - 1) as begins
        from hooks_relay.event_days where source = source_name) s
$$;

-- Erasing -------------------------------------------------------------------------------------------------------------

-- Locks the cursor rows of the subscriptions that have or can get deliveries from these sources, and returns their ids.
-- A replay can give a subscription a delivery from another source.
create function hooks_relay.lock_subscriptions_of(source_names text[]) returns text[] language sql as $$
    select array(
        select c.subscription_id from hooks_relay.subscription_cursors c
        where c.source = any(source_names) or exists (
            select from hooks_relay.deliveries d
            where d.subscription_id = c.subscription_id and d.source = any(source_names)
            offset 0)
        order by c.subscription_id for no key update)
$$;
revoke execute on function hooks_relay.lock_subscriptions_of from public;

-- Erases the content of events, and every text about their deliveries that can quote it. The arrays have one element
-- per event. Returns how many events it erased, without those that are missing or were erased before, and how many
-- deliveries it cancelled.
--
-- Locks `erasure_revision`, cursors, deliveries and the events, in that order.
create function hooks_relay.erase_events(source_names text[], sequences bigint[], out events bigint, out cancelled bigint)
    language plpgsql security definer set search_path = pg_catalog, pg_temp as $$
declare
    sources text[] := array(select distinct unnest(source_names));
    subscription_ids text[];
    delivery_ids text[];
    -- The subscriptions whose deliveries it cancels.
    relieved text[];
    part record;
    changed bigint;
begin
    update hooks_relay.erasure_revision set change_id = gen_random_uuid();
    -- With these locks nobody creates or claims a delivery. The table lock holds off new subscriptions. It follows the
    -- cursors, as in an operator's edit, and the second call finds subscriptions that were created in between.
    perform hooks_relay.lock_subscriptions_of(sources);
    lock table hooks_relay.push_subscriptions in share mode;
    subscription_ids := hooks_relay.lock_subscriptions_of(sources);

    delivery_ids := array(
        select d.id from hooks_relay.deliveries d
        where d.id = any(array(
            select hit.id
            from (select source, array_agg(sequence) as numbers
                from unnest(source_names, sequences) as given (source, sequence) group by source) g
            cross join unnest(subscription_ids) as s (id)
            cross join lateral (
                select id from hooks_relay.deliveries
                where subscription_id = s.id collate "C" and source = g.source and sequence = any(g.numbers)
                offset 0) hit))
        order by d.id for no key update);
    select count(*), array_agg(distinct d.subscription_id) into cancelled, relieved
    from hooks_relay.deliveries d
    where d.id = any(delivery_ids) and d.state in ('pending', 'processing', 'failed');
    -- A request in flight loses its claim, so its attempt is recorded as late. Failed deliveries are cancelled too,
    -- because nobody can retry them.
    update hooks_relay.deliveries d
    set erased = true, state = case when d.state = 'delivered' then d.state else 'cancelled' end,
        completed_at = coalesce(d.completed_at, clock_timestamp()), failure = null, unsent_reason = null,
        claim_token = null, claim_expires_at = null, lost_claims = 0
    where d.id = any(delivery_ids);
    update hooks_relay.attempts a set response = null, error = null
    where a.delivery_id = any(delivery_ids) and (a.response is not null or a.error is not null);

    events := 0;
    for part in
        select g.source, d.day, to_regclass('hooks_relay.events_' || to_char(d.day, 'YYYYMMDD')) as partition,
            array_agg(g.sequence) as numbers
        from unnest(source_names, sequences) as g (source, sequence)
        cross join lateral (
            select day from hooks_relay.event_days
            where source = g.source and first_sequence <= g.sequence
            order by first_sequence desc limit 1) d
        group by g.source, d.day
    loop
        continue when part.partition is null;
        -- Names the partition, so that only this one is locked (ADR 4), and so that a detached one is erased too.
        execute format($erase$
            with cleared as (
                update %s
                set erased_at = clock_timestamp(), body = '', body_sha256 = '', headers = '', target = '',
                    remote_addr = null, verified_scheme = null
                where source = $1 and sequence = any($2) and erased_at is null
                returning source, sequence)
            insert into hooks_relay.erased_events (source, sequence, day)
            select source, sequence, $3 from cleared$erase$, part.partition)
        using part.source, part.numbers, part.day;
        get diagnostics changed = row_count;
        events := events + changed;
    end loop;

    -- As when an operator cancels: without open deliveries, a subscription is no longer failing.
    update hooks_relay.subscription_cursors c set failing_since = null
    where c.subscription_id = any(relieved) and c.failing_since is not null and (
        select d.id from hooks_relay.deliveries d
        where d.subscription_id = c.subscription_id and d.state in ('pending', 'processing')
        order by coalesce(d.claim_expires_at, d.next_attempt_at) limit 1) is null;
    delete from hooks_relay.replay_requests r using unnest(source_names, sequences) as g (source, sequence)
    where r.source = g.source and r.sequence = g.sequence;
    -- An ordered subscription can go on with its next event.
    perform pg_notify('hooks', '!push');
end
$$;
revoke execute on function hooks_relay.erase_events from public;

-- As before, except that the duplicate of an erased event is only counted.
create or replace function hooks_relay.record_duplicate(source_name text, event_sequence bigint, provider text) returns bool
    language plpgsql security definer set search_path = pg_catalog, pg_temp as $$
declare
    first_day date;
    event_at timestamptz;
    recorded_at timestamptz;
    duplicate hooks_relay.duplicates;
    actor text := 'provider ' || left(provider, 64);
    pushed bigint;
    number bigint;
    is_erased bool;
begin
    select d.day into first_day from hooks_relay.event_days d
    where d.source = source_name and d.first_sequence <= event_sequence
    order by d.first_sequence desc limit 1;
    -- Planned with the day's bounds as values, so that one partition is locked (ADR 4).
    execute 'select received_at from hooks_relay.events
        where source = $1 and sequence = $2 and received_at >= $3 and received_at < $4'
    into event_at
    using source_name, event_sequence, first_day::timestamp at time zone 'UTC',
        (first_day + 1)::timestamp at time zone 'UTC';
    if event_at is null then
        return false;
    end if;
    insert into hooks_relay.duplicates as d (source, sequence, received_at, count, latest)
    values (source_name, event_sequence, event_at, 1, array[clock_timestamp()])
    on conflict (source, sequence) do update
    set count = d.count + 1, latest = (clock_timestamp() || d.latest)[1:20]
    returning * into duplicate;
    recorded_at := clock_timestamp();
    if provider is null
        or event_at > recorded_at - interval '10 seconds'
        or duplicate.redelivered_at[1] > recorded_at - interval '1 minute'
        or duplicate.redelivered_at[10] > recorded_at - interval '1 day'
    then
        return false;
    end if;

    perform from hooks_relay.subscription_cursors c
    where c.source = source_name and c.state <> 'deleted'
    order by c.subscription_id for no key update;
    -- Read after the locks, for which an erasure also waits.
    execute 'select erased_at is not null from hooks_relay.events where source = $1 and sequence = $2 and received_at = $3'
    into is_erased
    using source_name, event_sequence, event_at;
    if is_erased then
        return false;
    end if;
    update hooks_relay.duplicates d set redelivered_at = (recorded_at || d.redelivered_at)[1:10]
    where d.source = source_name and d.sequence = event_sequence;
    insert into hooks_relay.deliveries as d (id, subscription_id, source, sequence, received_at, state, next_attempt_at,
        due_reason, replayed)
    select hooks_relay.new_delivery_id(), c.subscription_id, source_name, event_sequence, event_at, 'pending',
        recorded_at, 'replay', true
    from hooks_relay.subscription_cursors c
    -- Subscriptions that have not reached the event get it when they do.
    where c.source = source_name and c.state <> 'deleted' and c.cursor >= event_sequence
        and (c.filter_id is null or exists (
            select from hooks_relay.deliveries m
            where m.subscription_id = c.subscription_id and m.source = source_name and m.sequence = event_sequence))
    order by c.subscription_id
    on conflict (subscription_id, source, sequence) do update
    set state = 'pending', cycle_attempts = case when d.state = 'pending' then d.cycle_attempts else 0 end,
        unsent = case when d.state = 'pending' then d.unsent else 0 end, unsent_reason = null,
        next_attempt_at = recorded_at, due_reason = 'replay', completed_at = null, failure = null, lost_claims = 0,
        replayed = true
    where d.state <> 'processing';
    get diagnostics pushed = row_count;

    update hooks_relay.replay_head set last_number = last_number + 1 returning last_number into number;
    insert into hooks_relay.replay_requests (number, source, sequence, received_at, requested_by)
    values (number, source_name, event_sequence, event_at, actor);
    insert into hooks_relay.audit (actor, action, subject, affected, details)
    values (actor, 'event.redeliver', source_name || '/' || event_sequence, 1 + pushed,
        jsonb_build_object('deliveries', pushed));
    return true;
end
$$;

-- The search index now has a term for every value. Rows of the former format would hide their events from such a
-- search, so the inspector builds the index again. Until then, a search reads the events themselves.
truncate hooks_relay.search_terms;
alter table hooks_relay.search_terms add constraint search_terms_format check (format = 3);
