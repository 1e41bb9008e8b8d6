-- The cursors of the subscriptions that are furthest behind the end of a replay. They become part
-- of the replay's paging cursor, which the limit keeps short enough for a URL.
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
