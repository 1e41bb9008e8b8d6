-- The subscriptions that are furthest from the end of a replay. The limit keeps the replay's cursor
-- short enough for a URL.
select requested.id, cursor_row.cursor as sequence
from unnest($subscription_ids::text[]) as requested (id)
cross join lateral (
    select source, cursor from hooks_relay.subscription_cursors
    where subscription_id = requested.id
    offset 0
) cursor_row
where cursor_row.source = $source::text and cursor_row.cursor < $last_sequence::bigint
order by cursor_row.cursor
limit 20
