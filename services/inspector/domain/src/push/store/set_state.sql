-- Sets a subscription to active, paused or disabled, and ends any backoff. Becoming active also
-- resets the failure counters. Requires the lock on the subscription's cursor row.
update hooks_relay.subscription_cursors
set state = $state, state_reason = $reason, state_by = $actor, state_at = clock_timestamp(),
    paused_by_admin = ($state = 'paused' and $is_admin),
    consecutive_failures = case when $state = 'active' then 0 else consecutive_failures end,
    backoff_until = null, backoff_seconds = 0, window_version = window_version + 1,
    failing_since = case when $state = 'active' then null else failing_since end
where subscription_id = $id and state <> 'deleted'
returning subscription_id
