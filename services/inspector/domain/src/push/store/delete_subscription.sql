-- Deletes a subscription. Requires the lock on its cursor row. Its name and history stay until
-- maintenance purges them.
with
-- Deletes the secrets at once. A trigger deletes the encrypted settings.
deleted_subscription as (
    update hooks_relay.subscriptions
    set deleted_at = clock_timestamp(), secret = '', previous_secret = null,
        previous_secret_until = null
    where id = $id and deleted_at is null
    returning id
),
-- Stops claims and fan-outs.
closed_cursor as (
    update hooks_relay.subscription_cursors cursor_row
    set state = 'deleted', state_reason = null, state_by = $actor, state_at = clock_timestamp()
    from deleted_subscription
    where cursor_row.subscription_id = deleted_subscription.id
),
-- Cancels the open deliveries. The results of those being sent will be recorded as late.
cancelled_deliveries as (
    update hooks_relay.deliveries delivery
    set state = 'cancelled', completed_at = clock_timestamp(), claim_token = null,
        claim_expires_at = null
    from deleted_subscription
    where delivery.subscription_id = deleted_subscription.id
        and delivery.state in ('pending', 'processing')
    returning delivery.id
)
select (select count(*) from cancelled_deliveries) as cancelled from deleted_subscription
