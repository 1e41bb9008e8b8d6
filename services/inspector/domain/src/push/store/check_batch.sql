-- Says which events of one day a subscription will get even without a replay, because they are
-- after its cursor or have an open delivery. Leaves out erased and deleted events. While the caller
-- locks the cursor row, nobody can reopen a finished delivery or erase an event.
select requested.sequence,
    cursor_row.source = $source::text and cursor_row.cursor < requested.sequence as is_ahead,
    coalesce((
        select completed_at is null from hooks_relay.deliveries
        where subscription_id = $subscription_id::text and source = $source
            and sequence = requested.sequence
    ), false) as is_open
from unnest(array(
    select sequence from hooks_relay.events
    where source = $source and sequence = any($sequences::bigint[])
        and received_at >= $day_start and received_at < $day_end and erased_at is null
)) as requested (sequence)
join hooks_relay.subscription_cursors cursor_row on cursor_row.subscription_id = $subscription_id
