-- The events of these sources that may have a delivery in one of the chosen states, as ranges of
-- sequences. If $subscription_id is given, only that subscription counts. Each state has a small
-- index of its own, so finished deliveries cost nothing.
select event.source, event.after, event.last
from hooks_relay.subscription_cursors cursor_row
cross join lateral (
    select source, sequence - 1 as after, sequence as last from hooks_relay.deliveries
    where $failed::bool and subscription_id = cursor_row.subscription_id and state = 'failed'
    union all
    select source, sequence - 1, sequence from hooks_relay.deliveries
    where $open::bool and subscription_id = cursor_row.subscription_id
        and state in ('pending', 'processing')
    union all
    select source, sequence - 1, sequence from hooks_relay.unreadable_events
    where $unreadable::bool and subscription_id = cursor_row.subscription_id
    union all
    -- The backlog, which has no deliveries yet.
    select cursor_row.source, cursor_row.cursor, $max_sequence::bigint
    where $backlog::bool and cursor_row.state <> 'deleted'
    offset 0
) event
where cursor_row.source = any($sources)
    and ($subscription_id::text is null or cursor_row.subscription_id = $subscription_id)
limit $limit::bigint
