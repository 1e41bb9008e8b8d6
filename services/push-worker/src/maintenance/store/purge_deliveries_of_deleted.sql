-- Deletes at most 5,000 finished deliveries whose event is gone, of source $1 from sequence $5 to $2 in the day [$3, $4).
-- It reads each subscription's range of the index, so other sources add no cost. `offset 0` keeps the look-ups by key,
-- whatever the statistics say about tables whose rows have all been replaced since.
delete from hooks_relay.deliveries
where id = any(array(
    select d.id
    from hooks_relay.subscriptions_reached_by($1) c
    cross join lateral (
        select d.id from hooks_relay.deliveries d
        where d.subscription_id = c.subscription_id and d.source = $1 and d.sequence between $5 and $2
            and d.received_at >= $3 and d.received_at < $4 and d.completed_at is not null
            and not exists (
                select from hooks_relay.events e
                where e.source = $1 and e.sequence = d.sequence and e.received_at >= $3 and e.received_at < $4
                offset 0)
        offset 0
    ) d
    limit 5000))
