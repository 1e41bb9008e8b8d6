-- Counts the events that $source has stored while it had no subscription. Returns no row if there
-- are none, or if the source has a subscription.
--
-- Events that a deleted subscription has passed don't count, because the next subscription often
-- has the same handler, which would get them twice.
with passed as (
    select coalesce(max(cursor), 0) as after
    from hooks_relay.subscription_cursors
    where source = $source::text
    having count(*) filter (where state <> 'deleted') = 0
)
select passed.after, stored.count
from passed
cross join lateral hooks_relay.count_after($source, passed.after) as stored (count)
where stored.count > 0
