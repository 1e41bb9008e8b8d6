-- Sets a subscription to active, paused or disabled. Requires the lock on its cursor row. Becoming active resets the
-- failure counters and ends a pause of the window. $5 is whether an administrator acts.
update hooks_relay.subscription_cursors
set state = $2, state_reason = $3, state_by = $4, state_at = clock_timestamp(), paused_by_admin = $2 = 'paused' and $5,
    consecutive_failures = case when $2 = 'active' then 0 else consecutive_failures end,
    backoff_until = null, backoff_seconds = 0, window_version = window_version + 1,
    failing_since = case when $2 = 'active' then null else failing_since end
where subscription_id = $1 and state <> 'deleted'
returning subscription_id
