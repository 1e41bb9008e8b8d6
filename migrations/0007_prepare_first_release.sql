-- Lets hooks notice a restored dump. 1.0.0-rc.3 keeps working.

insert into hooks_relay.schema_versions (version, oldest_build) values (7, 6);

-- A random id that a dump does not contain, because restoring computes a materialized view again.
-- Whatever copies or rewrites the files keeps it, such as a standby or `vacuum full` (ADR 17).
create materialized view hooks_relay.database_identity as
select gen_random_uuid() as id;

select hooks_relay.lock_for_migration('hooks_relay.log_state');

alter table hooks_relay.log_state
    -- The id of the database in which sequence numbers were last assigned.
    add column database_id uuid,
    -- When ingest noticed a restored dump. `hooksctl doctor --after-restore` clears it.
    add column restore_noticed_at timestamptz;

update hooks_relay.log_state set database_id = (select id from hooks_relay.database_identity);
