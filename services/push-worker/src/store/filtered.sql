-- Lists the active subscriptions with a filter or an ordering key that have events after their
-- cursor. Locks nothing.
select cursor_row.subscription_id, cursor_row.source, cursor_row.cursor, cursor_row.filter_id,
    head.last_sequence as newest,
    (select hooks_relay.log_version()) as log_version,
    -- store_matches.sql stops creating deliveries when 1,000 are due for their first attempt. The
    -- subscription then counts as full until half of them have started.
    cursor_row.subscription_id = any($full_subscription_ids::text[]) and exists (
        select from hooks_relay.deliveries untried
        where untried.subscription_id = cursor_row.subscription_id
            and untried.state = 'pending'
            and hooks_relay.retry_budget_used(untried) = 0
            and untried.next_attempt_at <= statement_timestamp()
        order by untried.next_attempt_at
        offset 500
    ) as is_full
from hooks_relay.subscription_cursors cursor_row
join hooks_relay.source_heads head on head.source = cursor_row.source
where cursor_row.filter_id is not null
    and cursor_row.state = 'active'
    and cursor_row.cursor < head.last_sequence
    and cursor_row.source <> all(
        $paused_sources::text[] || array(select name from hooks_relay.sources where paused))
    -- A worker that is too old for the database must do nothing.
    and exists (select from hooks_relay.claim_protocol where version <= $protocol)
