-- Removes what 2.0.0 no longer has.

insert into hooks_relay.schema_versions (version, oldest_build) values (11, 11);

-- The outbox. `hooksctl migrate` has made sure that no event waits in one.
drop function if exists hooks_relay.outbox_problems, hooks_relay.event_id_prefix;
drop table hooks_relay.outboxes;
delete from hooks_relay.incidents where kind = 'outbox.stalled';
delete from hooks_relay.tracked_problems where kind = 'outbox_stalled';
delete from hooks_relay.system_notices where kind like 'outbox.%';
