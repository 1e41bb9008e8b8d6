-- Deletes a subscription. Requires the lock on its cursor row. Cancels all its deliveries, even those being sent; their
-- results will be recorded as late. The secrets are deleted at once; a trigger deletes the encrypted settings. Name and
-- history stay until maintenance purges them.
with deleted as (
    update hooks_relay.push_subscriptions
    set deleted_at = clock_timestamp(), secret = '', previous_secret = null, previous_secret_until = null
    where id = $1 and deleted_at is null
    returning id
),
closed as (
    update hooks_relay.subscription_cursors c
    set state = 'deleted', state_reason = null, state_by = $2, state_at = clock_timestamp()
    from deleted g where c.subscription_id = g.id
),
cancelled as (
    update hooks_relay.deliveries d
    set state = 'cancelled', completed_at = clock_timestamp(), claim_token = null, claim_expires_at = null
    from deleted g
    where d.subscription_id = g.id and d.state in ('pending', 'processing')
    returning d.id
)
select (select count(*) from cancelled) as cancelled from deleted
