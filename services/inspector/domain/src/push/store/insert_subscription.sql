-- Creates a subscription with default settings, and its cursor. write_settings.sql follows in the
-- same transaction. If $start_after is null, the cursor starts at the newest event.
--
-- Returns the cursor and the newest sequence, or no row if the source does not exist.
with new_subscription as (
    insert into hooks_relay.subscriptions (id, source, name, url, secret, created_by, declared)
    values ($id, $source, $name, $url, $secret, $created_by, $declared)
    returning id, source
)
insert into hooks_relay.subscription_cursors (subscription_id, source, cursor)
select new_subscription.id, new_subscription.source,
    coalesce($start_after::bigint, head.last_sequence)
from new_subscription
join hooks_relay.source_heads head on head.source = new_subscription.source
returning cursor, (
    select last_sequence from hooks_relay.source_heads
    where source_heads.source = subscription_cursors.source
) as newest
