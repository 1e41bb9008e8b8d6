-- Gives stored values and columns the terms of 2.0.0.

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
update hooks_relay.samples set subject = 'event_count'
where series = 'total' and subject = 'sequence';

-- Replays to the user's own `hooksctl forward`.
update hooks_relay.audit
set details = details - 'own_laptop' || '{"own_forwarder": true}'
where action = 'event.replay_to_listeners' and details ? 'own_laptop';
