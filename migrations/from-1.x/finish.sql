-- The last step of converting a database of 1.x. Its tables then equal those that the migrations up
-- to 0107 create, apart from the order of columns.

alter table hooks_relay.alert_evaluation rename only_row to singleton;
alter table hooks_relay.first_visit rename only_row to singleton;
alter table hooks_relay.oidc_policy rename only_row to singleton;

-- Constraints keep their names when their table or column is renamed.
do $$
declare
    table_name regclass;
    old_name text;
    new_name text;
begin
    for table_name, old_name in
        select conrelid, conname from pg_constraint where connamespace = 'hooks_relay'::regnamespace
    loop
        new_name := replace(old_name, 'push_subscriptions', 'subscriptions');
        new_name := replace(new_name, 'resign', 'renew_signatures');
        new_name := replace(new_name, 'latest_only', 'debounce');
        new_name := replace(new_name, 'record_response', 'recorded_response_bytes');
        new_name := replace(new_name, 'tracked_problems', 'incidents');
        new_name := replace(new_name, 'only_row', 'singleton');

        continue when new_name = old_name;
        execute format('alter table %s rename constraint %I to %I', table_name, old_name, new_name);
    end loop;
end
$$;

-- Subscribe could read all of `replay_requests`, which now has the tokens and targets of
-- forwarders. grants.sql gives it only the other columns.
do $$
declare
    subscribe text := substring(current_user from '^(.*)_owner$') || '_subscribe';
begin
    if exists (select from pg_roles where rolname = subscribe) then
        execute format('revoke select on hooks_relay.replay_requests from %I', subscribe);
    end if;
end
$$;

-- The history starts again with the first migrations of 2.0.0.
delete from hooks_relay.migration_history;
delete from hooks_relay.schema_versions;
insert into hooks_relay.schema_versions (version, oldest_build)
select version, version from generate_series(101, 107) as version;
