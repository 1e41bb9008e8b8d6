-- The functions that migrations call. `hooksctl migrate` applies this file before the migrations,
-- so the file must be valid while no table exists.

-- Returns the server's WAL timeline, which changes when a standby is promoted. Returns null if the
-- server hides its timeline. Every call tries again, because a dump can be restored on a server
-- that behaves differently.
--
-- On Neon, the WAL timeline is always 1. Neon's storage has timelines of its own, and a restore
-- begins a new one, so the function returns that timeline instead.
create or replace function hooks_relay.current_timeline()
    returns text
    language plpgsql volatile as $$
begin
    if current_setting('neon.timeline_id', true) <> '' then
        return 'neon/' || current_setting('neon.timeline_id');
    end if;
    return left(pg_walfile_name(pg_current_wal_lsn()), 8);
exception when others then
    return null;
end
$$;

-- Creates the partition of `events` for one UTC day, or returns false if it exists. Creating the
-- table first and then attaching it locks the parent only briefly.
--
-- Ingest and push-workers get the right to read the partition by name, so that their prepared
-- statements lock no other partitions. The names of their roles have the same prefix as that of the
-- table's owner.
create or replace function hooks_relay.create_events_partition(day date)
    returns bool
    language plpgsql as $$
declare
    name text := 'events_' || to_char(day, 'YYYYMMDD');
    lower timestamptz := day::timestamp at time zone 'UTC';
    upper timestamptz := (day + 1)::timestamp at time zone 'UTC';
    reader text;
begin
    if to_regclass('hooks_relay.' || name) is not null then
        return false;
    end if;

    execute format(
        'create table hooks_relay.%I (like hooks_relay.events '
            'including defaults including constraints including storage including compression)',
        name);

    -- With this constraint, attaching does not scan the table.
    execute format(
        'alter table hooks_relay.%I '
            'add constraint %I check (received_at >= %L and received_at < %L)',
        name, name || '_range', lower, upper);
    execute format(
        'alter table hooks_relay.events '
            'attach partition hooks_relay.%I for values from (%L) to (%L)',
        name, lower, upper);
    execute format('alter table hooks_relay.%I drop constraint %I', name, name || '_range');

    for reader in
        select service_role.rolname
        from pg_class parent,
            pg_roles service_role,
            substring(pg_get_userbyid(parent.relowner) from '^(.*)_owner$') as prefix
        where parent.oid = 'hooks_relay.events'::regclass
            and service_role.rolname in (prefix || '_ingest', prefix || '_push_worker')
            and has_table_privilege(service_role.oid, parent.oid, 'select')
    loop
        execute format('grant select on hooks_relay.%I to %I', name, reader);
    end loop;

    return true;
end
$$;

-- Locks tables or views exclusively for a migration. If they stay busy for about 50 seconds, it
-- fails.
create or replace function hooks_relay.lock_for_migration(variadic relations regclass[])
    returns void
    language plpgsql set lock_timeout = '50s' as $$
declare
    names text := array_to_string(relations, ', ');
begin
    -- First interrupt autovacuum, which yields only to a lock request that has waited for
    -- `deadlock_timeout`. This lock mode blocks no service, so it can wait that long.
    execute format('lock table %s in share update exclusive mode', names);

    -- Services queue behind a request for the exclusive lock, so each request waits only briefly.
    -- It also gives up before PostgreSQL would check for a deadlock.
    set local lock_timeout = '200ms';
    for attempt in 1 .. 100 loop
        begin
            execute format('lock table %s', names);
            return;
        exception when lock_not_available then
            perform pg_sleep(0.3);
        end;
    end loop;

    raise lock_not_available;
exception when lock_not_available then
    raise 'a long transaction is using %; end it, then migrate again', names;
end
$$;
revoke execute on function hooks_relay.lock_for_migration from public;
