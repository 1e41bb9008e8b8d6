-- The event log: sequence numbers, partitions, duplicates and counts.
--
-- The *head* of a source is its newest sequence. After a restore or the promotion of a standby,
-- `raise_heads()` raises all heads to at least the *floor* in the single row of `log_state`, a
-- number that is higher than any that the lost events may have had
-- (docs/design/storage.md#restores). The floor is 0 until the heads are first raised.
-- `sequence_gaps` records the skipped numbers.

-- Sequence numbers --------------------------------------------------------------------------------

-- Starts the head of a new source at the floor, because a restore may have lost an earlier source
-- with the same name.
create or replace function hooks_relay.start_at_floor()
    returns trigger
    language plpgsql security definer set search_path = pg_catalog, pg_temp as $$
declare
    -- The lock ensures that either this function sees the new floor of a concurrent
    -- `raise_heads()`, or `raise_heads()` sees the new head.
    lowest bigint := (select floor from hooks_relay.log_state for share);
begin
    if lowest > new.last_sequence then
        update hooks_relay.source_heads set last_sequence = lowest where source = new.source;
        insert into hooks_relay.sequence_gaps (source, numbers)
        values (new.source, int8range(new.last_sequence, lowest, '(]'))
        on conflict do nothing;
    end if;

    return null;
end
$$;
revoke execute on function hooks_relay.start_at_floor from public;

create or replace trigger start_at_floor
after insert on hooks_relay.source_heads
for each row
execute function hooks_relay.start_at_floor();

-- Returns an id that changes when a dump is restored, or null if it cannot be read. A copy of only
-- the schema, such as one for logical replication, has no id until `hooksctl migrate` has run.
create or replace function hooks_relay.current_database_id()
    returns uuid
    language plpgsql stable as $$
begin
    return (select id from hooks_relay.database_identity);
exception when object_not_in_prerequisite_state or insufficient_privilege or undefined_table then
    return null;
end
$$;

-- Whether the database was promoted or restored since sequences were last assigned. No event may
-- then be stored before raise_heads(). An identifier that cannot be read counts as unchanged.
--
-- Returns null if `log_state` has no row. It runs as the owner, so that every role gets the same
-- result as raise_heads().
create or replace function hooks_relay.must_raise_heads()
    returns bool
    language plpgsql volatile security definer set search_path = pg_catalog, pg_temp as $$
begin
    return (
        select (timeline <> hooks_relay.current_timeline()) is true
            or (database_id <> hooks_relay.current_database_id()) is true
        from hooks_relay.log_state);
end
$$;
revoke execute on function hooks_relay.must_raise_heads from public;

-- Whether the database is a restored dump of which nobody has said yet whether it is the real
-- relay's or a copy. Only alerts are delivered then (docs/design/storage.md#restores). The id is
-- unpopulated while `pg_restore` is still running, and in a copy of only the schema.
--
-- Call it in a subquery of its own, so that it runs at most once for each statement.
create or replace function hooks_relay.is_unconfirmed_restore()
    returns bool
    language plpgsql stable as $$
begin
    return exists (
        select from hooks_relay.log_state, hooks_relay.database_identity
        where confirmed_database_id <> id);
exception
    when object_not_in_prerequisite_state then
        return true;
    when insufficient_privilege or undefined_table then
        return false;
end
$$;

-- Whether the services may use the accounts that a copy shares with its original: the providers'
-- APIs, and the heartbeat.
create or replace function hooks_relay.is_real_relay()
    returns bool
    language sql stable as $$
    select not hooks_relay.is_unconfirmed_restore()
        and not exists (select from hooks_relay.log_state where is_copy)
$$;

-- Why a subscription may not get a test request, or null if it may. Tests ignore a pause, so they
-- would otherwise lead from a copy to the original's receivers.
create or replace function hooks_relay.reason_against_test(tested_id text)
    returns text
    language plpgsql stable as $$
begin
    return (
        select case
            when source <> 'hooks.system' and hooks_relay.is_unconfirmed_restore() then
                'the database was restored from a dump; run `hooksctl admin after-restore` first'
            when state <> 'active' and (select is_copy from hooks_relay.log_state) then
                'this relay is a copy; give the subscription a URL of its own, and resume it first'
        end
        from hooks_relay.subscription_cursors
        where subscription_id = tested_id);
end
$$;

-- Whether the database is a restored dump for which nobody has run `admin after-restore`. Returns
-- null if that is unknown, because the database's id cannot be read.
create or replace function hooks_relay.is_unreviewed_restore()
    returns bool
    language sql stable as $$
    select restore_noticed_at is not null
        or confirmed_database_id <> hooks_relay.current_database_id()
    from hooks_relay.log_state
$$;

-- A promoted standby or a restored backup may lack the last commits, and would assign their numbers
-- again. So if `must_raise_heads()` is true, or with `force`, this raises all heads and returns
-- true.
--
-- The lost events may have had any number, even in sources that this database has never seen, and
-- an earlier restore of the same backup may have raised the heads already. So the new floor is the
-- current time in microseconds. It exceeds all those numbers, because no source stores an event per
-- microsecond.
create or replace function hooks_relay.raise_heads(force bool default false)
    returns bool
    language plpgsql security definer set search_path = pg_catalog, pg_temp as $$
declare
    state hooks_relay.log_state;
begin
    select * into state from hooks_relay.log_state for update;
    if not force and hooks_relay.must_raise_heads() is not true then
        return false;
    end if;

    perform from hooks_relay.source_heads order by source for no key update;
    perform hooks_relay.record_log_change();

    state.floor := greatest(
        state.floor + 1, (extract(epoch from clock_timestamp()) * 1000000)::bigint
    );

    insert into hooks_relay.sequence_gaps (source, numbers)
    select source, int8range(last_sequence, greatest(last_sequence + 1000000, state.floor), '(]')
    from hooks_relay.source_heads
    on conflict do nothing;

    update hooks_relay.source_heads
    set last_sequence = greatest(last_sequence + 1000000, state.floor);

    update hooks_relay.log_state
    set floor = state.floor,
        timeline = coalesce(hooks_relay.current_timeline(), timeline),
        database_id = coalesce(hooks_relay.current_database_id(), database_id),
        restore_noticed_at = case
            when force then null
            when database_id <> hooks_relay.current_database_id() then now()
            else restore_noticed_at
        end;
    return true;
end
$$;
revoke execute on function hooks_relay.raise_heads from public;

-- Returns a number that changes with every promotion and restore that the relay knows of.
create or replace function hooks_relay.log_identity()
    returns bigint
    language plpgsql volatile as $$
begin
    return (
        select 1 | hashtextextended(
            concat_ws(
                '/', hooks_relay.current_timeline(), hooks_relay.current_database_id(), floor),
            0)
        from hooks_relay.log_state);
end
$$;
revoke execute on function hooks_relay.log_identity from public;

-- Returns a number that changes whenever the log may have lost events, and is never 0 on a primary.
-- Readers drop their cached events when it changes.
--
-- It also changes whenever the server starts, because a restart may be the only sign that a disk
-- snapshot was restored. After such a restore, new events reuse the numbers of the lost ones.
create or replace function hooks_relay.log_version()
    returns bigint
    language sql volatile security definer set search_path = pg_catalog, pg_temp as $$
    select
        case
            when pg_is_in_recovery() then 0
            else 1 | hashtextextended(
                extract(epoch from pg_postmaster_start_time())::text, hooks_relay.log_identity())
        end
$$;

-- Raises the number of a new replay to listeners (the counter `replay_head`) to at least the
-- current time in microseconds. Subscribe reads only the replays after the last number that it has
-- seen, so it would miss new replays if a promotion or a restore set the numbers back.
create or replace function hooks_relay.keep_replay_numbers_rising()
    returns trigger
    language plpgsql as $$
begin
    new.last_number := greatest(
        new.last_number, (extract(epoch from clock_timestamp()) * 1000000)::bigint
    );
    return new;
end
$$;

create or replace trigger keep_replay_numbers_rising
before update on hooks_relay.replay_head
for each row
execute function hooks_relay.keep_replay_numbers_rising();

-- Events ------------------------------------------------------------------------------------------

-- Lets ingest create a missing partition. Maintenance normally creates partitions a week ahead, but
-- it may not be set up, or may have been stopped for more than a week. If several callers race, the
-- first succeeds and the others get false.
create or replace function hooks_relay.ensure_events_partition(day date)
    returns bool
    language plpgsql security definer set search_path = pg_catalog, pg_temp as $$
declare
    today date := (now() at time zone 'UTC')::date;
begin
    if day between today - 1 and today + 8 then
        return hooks_relay.create_events_partition(day);
    end if;

    raise invalid_parameter_value using message = format(
        '%s is not from yesterday to eight days ahead', day
    );
exception when duplicate_table or unique_violation then
    return false;
end
$$;
revoke execute on function hooks_relay.ensure_events_partition from public;

-- Returns the path and the query's parameters of a `target`, except for the parameters that
-- `names` lists, separated by `&`.
create or replace function hooks_relay.target_without(target bytea, names text)
    returns text[]
    language sql immutable as $$
    select array(
        select part
        from regexp_split_to_table(encode(target, 'escape'), '[?&]') part
        where part <> '' and lower(split_part(part, '=', 1)) <> all(string_to_array(names, '&'))
    )
$$;

-- Whether a request is a new event, although a stored event has its `dedupe_key`
-- (docs/design/verification.md#equal-keys). The first three arguments describe the stored event,
-- and the others the request. `EventVariant` in ingest describes the last four.
--
-- It isn't written in SQL, because it would then be inlined, and be set up for every batch.
create or replace function hooks_relay.is_other_event(
    stored_target bytea, stored_type text, stored_endpoint bigint,
    target bytea, event_type text, signed_endpoint bigint,
    compares_type bool, compares_url bool, credential_parameters text
) returns bool
    language plpgsql immutable as $$
begin
    if compares_type and event_type <> stored_type then
        return true;
    end if;

    -- An erased event has no target. Its content must not come back through another URL.
    if stored_target = '' or stored_target = target then
        return false;
    end if;

    if not compares_url and (signed_endpoint <> stored_endpoint) is not true then
        return false;
    end if;

    -- A retry has another credential if that was replaced meanwhile.
    if credential_parameters is not null then
        return hooks_relay.target_without(stored_target, credential_parameters)
            <> hooks_relay.target_without(target, credential_parameters);
    end if;
    return true;
end
$$;

-- Returns the stored events that have the `dedupe_key` of an event of a batch; `ordinal` is that
-- event's position in the arrays. The caller has locked the heads of the sources, so the result is
-- exact.
--
-- `window_seconds` says how far back to look for each event. With 0, only an event with the same
-- `event_id` counts, because ingest may try to store the same event again within ten minutes.
--
-- Each call plans its statement with the actual time range, so it locks only the partitions within
-- the widest window (docs/design/storage.md#time-bounds). `offset 0` keeps the other conditions out
-- of the index search.
create or replace function hooks_relay.find_events_by_key(
    source_names text[], event_ids text[], dedupe_keys bytea[], window_seconds bigint[]
) returns table (
    ordinal bigint, sequence bigint, received_at timestamptz, is_same_event bool, target bytea,
    event_type text, signed_endpoint bigint
)
    language plpgsql as $$
declare
    window_start timestamptz;
    lower timestamptz;
    upper timestamptz;
begin
    select
        clock_timestamp() - make_interval(
            secs => greatest(
                600, (select max(window_length) from unnest(window_seconds) window_length)
            )
        ),
        max(head.last_received_at)
    into window_start, upper
    from hooks_relay.source_heads head
    where head.source = any(source_names);
    lower := least(window_start, upper - (clock_timestamp() - window_start));

    -- If the sources have been quiet for days, `lower` reaches partitions that maintenance may be
    -- compacting, so limit it to four days. A longer window is still searched in full, because it
    -- may guard against the replay of a signed request.
    if lower < clock_timestamp() - interval '4 days' then
        lower := least(window_start, clock_timestamp() - interval '4 days');
    end if;

    return query execute
        'select incoming.ordinal, original.sequence, original.received_at,
            original.event_id = incoming.event_id, original.target, original.event_type,
            original.signed_endpoint
        from unnest($1, $2, $3, $4) with ordinality
            as incoming(source, event_id, dedupe_key, window_seconds, ordinal)
        join hooks_relay.source_heads head on head.source = incoming.source
        cross join lateral (
            select *
            from (
                select source, dedupe_key, sequence, received_at, event_id, target, event_type,
                    signed_endpoint
                from hooks_relay.events
                where substr(dedupe_key, 1, 7) = substr(incoming.dedupe_key, 1, 7)
                    and received_at >= $5
                    and received_at <= $6
                offset 0
            ) candidate
            where source = incoming.source
                and dedupe_key = incoming.dedupe_key
                and (event_id = incoming.event_id
                    or received_at > greatest(head.last_received_at, clock_timestamp())
                        - make_interval(secs => incoming.window_seconds))
            offset 0
        ) original'
        using source_names, event_ids, dedupe_keys, window_seconds, lower, upper;
end
$$;

-- As find_events_by_key(), for events that their key alone identifies, such as system events.
-- Returns only the original of each.
create or replace function hooks_relay.find_duplicates(
    source_names text[], event_ids text[], dedupe_keys bytea[], window_seconds bigint[]
) returns table (ordinal bigint, sequence bigint, received_at timestamptz, is_same_event bool)
    language sql as $$
    select distinct on (stored.ordinal)
        stored.ordinal, stored.sequence, stored.received_at, stored.is_same_event
    from hooks_relay.find_events_by_key(source_names, event_ids, dedupe_keys, window_seconds) stored
    order by stored.ordinal, stored.is_same_event desc, stored.sequence
$$;

-- Returns the last sequence of a source that arrived before `cutoff`, within [low, high), or null.
-- Arrival times of one source never decrease, so this is a binary search on the primary key.
create or replace function hooks_relay.sequence_before(
    source_name text, low timestamptz, high timestamptz, cutoff timestamptz
) returns bigint
    language plpgsql stable as $$
declare
    first_left bigint;
    last_left bigint;
    middle bigint;
    found_sequence bigint;
    found_at timestamptz;
    best bigint;

begin
    select event.sequence, event.received_at
    into last_left, found_at
    from hooks_relay.events event
    where event.source = source_name and event.received_at >= low and event.received_at < high
    order by event.sequence desc
    limit 1;
    if found_at < cutoff or last_left is null then
        return last_left;
    end if;

    select event.sequence
    into first_left
    from hooks_relay.events event
    where event.source = source_name and event.received_at >= low and event.received_at < high
    order by event.sequence
    limit 1;

    while first_left <= last_left loop
        middle := first_left + (last_left - first_left) / 2;
        select event.sequence, event.received_at
        into found_sequence, found_at
        from hooks_relay.events event
        where event.source = source_name
            and event.received_at >= low
            and event.received_at < high
            and event.sequence >= middle
            and event.sequence <= last_left
        order by event.sequence
        limit 1;

        if found_sequence is null or found_at >= cutoff then
            last_left := middle - 1;
        else
            best := found_sequence;
            first_left := found_sequence + 1;
        end if;
    end loop;

    return best;
end
$$;

-- The sequences after `after`, up to and including `through`, that a source has given to events,
-- including deleted ones. This leaves out the gaps that `raise_heads()` has skipped.
create or replace function hooks_relay.used_sequences(
    source_name text, after bigint, through bigint
) returns int8multirange
    language sql stable as $$
    select int8multirange(int8range(after, greatest(after, through), '(]'))
        - coalesce(
            (select range_agg(numbers) from hooks_relay.sequence_gaps where source = source_name),
            '{}'
        )
$$;

-- How many events a source has or had after `after`, up to and including `through`. Subtracting the
-- two numbers would also count the gaps that `raise_heads()` has skipped.
create or replace function hooks_relay.count_events(source_name text, after bigint, through bigint)
    returns bigint
    language plpgsql stable security definer set search_path = pg_catalog, pg_temp as $$
begin
    -- Every gap has at least a million numbers.
    if through - after >= 1000000 then
        return (select coalesce(sum(upper(used_range) - lower(used_range)), 0)
            from unnest(hooks_relay.used_sequences(source_name, after, through)) used_range);
    end if;

    return greatest(through - after, 0);
end
$$;

-- How many events of a source are stored after a sequence, which may be older than the oldest
-- stored event. Erased events don't count, because they are never sent.
--
-- It adds up the days from that sequence on. If the sequence lies within a day of which retention
-- has kept only some events, all of those may be counted.
create or replace function hooks_relay.count_after(source_name text, after bigint)
    returns bigint
    language sql stable as $$
    select coalesce(sum(least(
        hooks_relay.count_events(source_name, numbers.begins, numbers.ends) - (
            select count(*)
            from hooks_relay.erased_events
            where source = source_name and sequence > numbers.begins and sequence <= numbers.ends
        ),
        (select events from hooks_relay.kept_days where source = source_name and day = numbers.day)
    )), 0)::bigint
    from (
        select day, greatest(after, first_sequence - 1) as begins,
            coalesce(
                last_sequence,
                (select last_sequence from hooks_relay.source_heads where source = source_name)
            ) as ends
        from hooks_relay.event_days
        where source = source_name and first_sequence >= coalesce((
            select max(first_sequence) from hooks_relay.event_days
            where source = source_name and first_sequence <= after), 0)
    ) numbers
$$;
