-- Locks the cursor rows of subscriptions, and waits if other transactions hold them. Locking in the
-- order of the ids prevents deadlocks.
select subscription_id
from hooks_relay.subscription_cursors
where subscription_id = any($subscription_ids::text[])
order by subscription_id
for no key update
