-- Moves a subscription's cursor to its source's newest event, and records the range that was
-- skipped. Requires the lock on its cursor row.
with
backlog as (
    select cursor_row.subscription_id, cursor_row.cursor as after_sequence, head.last_sequence
    from hooks_relay.subscription_cursors cursor_row
    join hooks_relay.source_heads head on head.source = cursor_row.source
    where cursor_row.subscription_id = $subscription_id and cursor_row.cursor < head.last_sequence
),
recorded as (
    insert into hooks_relay.cancelled_backlogs (subscription_id, after_sequence, last_sequence)
    select subscription_id, after_sequence, last_sequence from backlog
    on conflict do nothing
)
update hooks_relay.subscription_cursors cursor_row
set cursor = backlog.last_sequence
from backlog
where cursor_row.subscription_id = backlog.subscription_id
