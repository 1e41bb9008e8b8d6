-- Lets requests of the subscription $1 through again at once. Requires the lock on its cursor row.
update subscription_cursors set strikes = 0, probe_at = null where subscription_id = $1
