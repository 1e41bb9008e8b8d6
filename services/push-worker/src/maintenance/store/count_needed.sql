-- Counts the events of a source's expired period that one subscription needs. Locks nothing.
select count(*)
from (
    select sequence
    from hooks_relay.events
    where source = $source and received_at >= $received_from and received_at < $received_before
        and erased_at is null
        and sequence > (
            select cursor from hooks_relay.subscription_cursors
            where subscription_id = $subscription_id and source = $source)
    union
    select sequence
    from hooks_relay.needed_events(
        $source, $received_from, $received_before, $first_sequence, $last_sequence)
    where subscription_id = $subscription_id
) needed
