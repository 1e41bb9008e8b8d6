-- Removes the outbox, and merges what existed twice.

-- The outbox. `hooksctl migrate` has made sure that no event waits in one.
drop table hooks_relay.outboxes;
delete from hooks_relay.incidents where kind = 'outbox.stalled';
delete from hooks_relay.tracked_problems where kind = 'outbox_stalled';
delete from hooks_relay.system_notices where kind like 'outbox.%';

-- One table for replays to all listeners and to one. The audit log says who has requested them.
alter table hooks_relay.replay_requests
    drop column requested_by,
    add column listener_id uuid,
    add column token_id uuid,
    add column target text;
create index replay_requests_by_event on hooks_relay.replay_requests (source, sequence);

insert into hooks_relay.replay_requests (
    number, source, sequence, received_at, requested_at, listener_id, token_id, target)
select number, source, sequence, received_at, requested_at, listener_id, token_id, target
from hooks_relay.forward_requests;
drop table hooks_relay.forward_requests;

-- A retry or a replay has the same action in the audit log for one event as for many.
update hooks_relay.audit set action = 'delivery.retry' where action = 'delivery.retry_many';
update hooks_relay.audit set action = 'event.replay' where action = 'event.replay_many';
update hooks_relay.audit
set action = 'event.replay_to_listeners', details = '{"own_laptop": true}'
where action = 'event.send_to_forward';

-- Nothing reads these columns.
alter table hooks_relay.attempt_totals drop column last_sequence, drop column last_delivery_id;
alter table hooks_relay.alert_evaluation drop column uses_fallback;

-- Fills in what 1.0.0 has not recorded, so that no query needs a fallback.
update hooks_relay.source_rejections set newest_reason = last_reason where newest_reason is null;
update hooks_relay.tracked_problems tracked
set announced_at = coalesce(tracked.opened_at, (
    select opened_at from hooks_relay.incidents incident
    where incident.subject = tracked.subject and incident.closed_at is null
        and incident.kind = tracked.subject_kind || '.' || tracked.kind
))
where announced_at is null;

-- On Neon, 1.1.0 remembered the WAL's timeline, which would now look like a failover.
update hooks_relay.log_state
set timeline = hooks_relay.current_timeline()
where hooks_relay.current_timeline() like 'neon/%' and coalesce(timeline, '') not like 'neon/%';
