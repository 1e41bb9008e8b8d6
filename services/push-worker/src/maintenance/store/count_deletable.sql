-- Counts the events of a source's expired period that retention would delete: those that no
-- subscription needs, and those that have reached the backlog limit, which arrived before
-- $limit_before. That is null without a limit. Locks nothing.
select count(*)
from hooks_relay.events event
left join (
    select distinct sequence
    from hooks_relay.needed_events(
        $source, $received_from, $received_before, $first_sequence, $last_sequence)
) needed using (sequence)
where event.source = $source
    and event.received_at >= $received_from and event.received_at < $received_before
    and (event.received_at < $limit_before::timestamptz
        or needed.sequence is null and event.sequence <= least($last_sequence, (
            select min(cursor) from hooks_relay.subscription_cursors
            where source = $source and state <> 'deleted')))
