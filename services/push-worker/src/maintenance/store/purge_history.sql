-- Deletes at most 5,000 deliveries that finished before $cutoff, with their attempts. A delivery that
-- was given up stays for as long as it keeps its event (`needed_events()`).
delete from hooks_relay.deliveries
where id = any(array(
        select id from hooks_relay.deliveries delivery
        where created_at < $cutoff and completed_at < $cutoff
            and (state <> 'failed' or failure = 'expired' or subscription_id in (
                select id from hooks_relay.subscriptions where deleted_at is not null))
        limit 5000))
    -- An operator may be sending one of them again at this moment.
    and completed_at < $cutoff
