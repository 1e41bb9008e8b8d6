-- Locks the deliveries of some events. A worker's recorder may be adding late attempts to them, so
-- this locks in id order, as recorders do, to avoid deadlocks. Requires the lock on the
-- subscription's cursor row.
select id from hooks_relay.deliveries
where id = any(array(
    select (
        select id from hooks_relay.deliveries
        where subscription_id = $subscription_id and source = $source
            and sequence = requested.sequence)
    from unnest($sequences::bigint[]) as requested (sequence)))
order by id
for no key update
