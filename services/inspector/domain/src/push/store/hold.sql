-- Lets a subscription that keeps an order start no request until a bulk action has ended (invariant
-- "bulk actions act as one"). Every batch renews this, so it also ends if the action breaks off.
-- Requires the lock on the cursor row.
update hooks_relay.subscription_cursors
set held_until = clock_timestamp() + interval '30 seconds',
    held_by = array_append(
        case when held_until > clock_timestamp() then array_remove(held_by, $action_id::uuid) end,
        $action_id)
where subscription_id = $subscription_id and (
    select ordered or hooks_relay.has_keys(ordering_key, debounce)
    from hooks_relay.subscriptions
    where id = $subscription_id)
