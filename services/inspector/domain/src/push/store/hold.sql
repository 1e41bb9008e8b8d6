-- Keeps a subscription that delivers in order from starting requests until a bulk action has ended
-- (invariant "bulk actions act as one"). The hold lasts 30 seconds and every batch renews it, so it
-- expires if the action is interrupted. Requires the lock on the cursor row.
update hooks_relay.subscription_cursors
set held_until = clock_timestamp() + interval '30 seconds',
    held_by = array_append(
        case when held_until > clock_timestamp() then array_remove(held_by, $action_id::uuid) end,
        $action_id)
where subscription_id = $subscription_id and (
    select ordered or hooks_relay.has_keys(ordering_key, debounce)
    from hooks_relay.subscriptions
    where id = $subscription_id)
