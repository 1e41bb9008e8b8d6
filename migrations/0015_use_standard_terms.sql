-- Gives stored values, columns and functions the terms that the code now uses.

insert into hooks_relay.schema_versions (version, oldest_build) values (15, 15);

select hooks_relay.lock_for_migration('hooks_relay.subscription_cursors', 'hooks_relay.deliveries');

-- The repeatable files create these again under new names, or with renamed columns, together with
-- the views and triggers that depend on them.
drop function if exists
    hooks_relay.wait_for_turn, hooks_relay.waiting_for_turn, hooks_relay.waiting_for_turn_since,
    hooks_relay.turns, hooks_relay.note_key, hooks_relay.note_key_once, hooks_relay.blocked_keys,
    hooks_relay.blocked_debounced_keys, hooks_relay.with_unsent_try,
    hooks_relay.report_incidents, hooks_relay.clear_erased_keys
    cascade;
delete from hooks_relay.repeatable_files where path <> 'repeatable/helpers.sql';

-- Quarantined subscriptions.
alter table hooks_relay.subscription_cursors rename set_aside_error to quarantine_error;
alter table hooks_relay.subscription_cursors rename set_aside_expires_at to quarantine_expires_at;
update hooks_relay.incidents set kind = 'quarantined' where kind = 'set_aside';

-- Released claims.
alter table hooks_relay.deliveries drop constraint deliveries_due_reason_check;
update hooks_relay.deliveries set due_reason = 'released' where due_reason = 'given_back';
alter table hooks_relay.deliveries
    add check (due_reason in ('new', 'schedule', 'retry_after', 'replay', 'released'));

-- This series counts events, and so differs from the sequence number after a restore.
update hooks_relay.samples set series = 'event_count' where series = 'sequence';
update hooks_relay.samples set subject = 'event_count' where series = 'total' and subject = 'sequence';

-- Replays to the user's own `hooksctl forward`.
update hooks_relay.audit
set details = details - 'own_laptop' || '{"own_forwarder": true}'
where action = 'event.replay_to_listeners' and details ? 'own_laptop';
