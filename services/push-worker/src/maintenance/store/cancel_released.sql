-- Cancels what a subscription has not received of a source's sequences from $first_sequence to
-- $last_sequence, as an operator's `deliveries cancel` would. The caller must hold the locks on the
-- source's cursor rows.
with
cancelled_deliveries as (
    update hooks_relay.deliveries
    set state = 'cancelled', completed_at = coalesce(completed_at, clock_timestamp()),
        failure = null, unsent_reason = null, claim_token = null, claim_expires_at = null
    where subscription_id = $subscription_id and source = $source
        and sequence between $first_sequence and $last_sequence
        and state not in ('delivered', 'cancelled')
),

dismissed_events as (
    delete from hooks_relay.unreadable_events
    where subscription_id = $subscription_id and source = $source
        and sequence between $first_sequence and $last_sequence
),

-- The skipped events have no delivery, which must not look as if a filter had excluded them.
marked_unrecorded as (
    update hooks_relay.subscription_books
    set unrecorded_through = $last_sequence
    where subscription_id = $subscription_id and unrecorded_through < $last_sequence
        and $source = (select source from hooks_relay.subscriptions where id = $subscription_id)
)

update hooks_relay.subscription_cursors
set cursor = case when source = $source then greatest(cursor, $last_sequence) else cursor end,
    cancelled_at = clock_timestamp()
where subscription_id = $subscription_id
