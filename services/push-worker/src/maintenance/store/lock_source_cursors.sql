-- Locks the cursor rows of a source's subscriptions, in sorted order to avoid deadlocks. Fan-outs,
-- claims and replays then either wait for these subscriptions or skip them.
select subscription_id
from hooks_relay.subscription_cursors
where subscription_id = any(array(
    select subscription_id from hooks_relay.subscriptions_reached_by($source)))
order by subscription_id
for no key update
