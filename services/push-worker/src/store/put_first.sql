-- Makes the untried event $3 of source $2 due before all other untried ones of subscription $1, so that claim_due.sql takes it
-- next. Creates its delivery with the id $4 if the cursor has not reached it; fan_out.sql then passes it later. $5, $6 are the
-- start and end of its day. Requires the lock on the cursor row.
insert into hooks_relay.deliveries (id, subscription_id, source, sequence, received_at, state, next_attempt_at)
select $4::text, $1::text, e.source, e.sequence, e.received_at, 'pending',
    least(statement_timestamp(), (
        select d.next_attempt_at - interval '1 microsecond' from hooks_relay.deliveries d
        where d.subscription_id = $1 and d.state = 'pending' and d.cycle_attempts + d.unsent = 0
        order by d.next_attempt_at limit 1))
from {events} e
where e.source = $2 and e.sequence = $3 and e.received_at >= $5 and e.received_at < $6
on conflict (subscription_id, source, sequence) do update set next_attempt_at = excluded.next_attempt_at
