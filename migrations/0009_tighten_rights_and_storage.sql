-- Corrections before the first release (ADR 26). The previous build keeps working.

insert into hooks_relay.schema_versions (version, oldest_build) values (9, 8);

-- A role that may execute a trigger function can attach it to a temporary table, and so run it as the owner with rows
-- of its choice. Existing triggers need no such right.
revoke execute on function hooks_relay.start_at_floor, hooks_relay.change_filter, hooks_relay.after_failure,
    hooks_relay.change_protocol
    from public;

-- None of these settings rewrites its table or blocks a service.
-- Subscribe updates every row every five seconds. The new version should fit on the same page.
alter table hooks_relay.listeners set (fillfactor = 50);
-- Both are large and lose rows all the time. By default, vacuum would wait until a fifth of the table is dead.
alter table hooks_relay.attempts set (autovacuum_vacuum_scale_factor = 0.02);
alter table hooks_relay.search_terms
    set (autovacuum_vacuum_scale_factor = 0.02, toast.autovacuum_vacuum_scale_factor = 0.02);

-- Locks tables or views exclusively for a migration. If they stay busy for about 50 seconds, it fails.
create function hooks_relay.lock_for_migration(variadic relations regclass[]) returns void
    language plpgsql set lock_timeout = '50s' as $$
declare
    names text := array_to_string(relations, ', ');
begin
    -- This mode blocks no service. Autovacuum yields only to a request that waits for `deadlock_timeout`.
    execute format('lock table %s in share update exclusive mode', names);
    -- Services wait behind this request, so it is brief. It also ends before PostgreSQL looks for a deadlock.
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

-- No statement can use this index: the audit log's filter compares an id with users, tokens and sessions at once.
select hooks_relay.lock_for_migration('hooks_relay.audit');
drop index hooks_relay.audit_by_user;
