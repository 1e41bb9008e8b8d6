-- Deletes the duplicates whose event is gone, of source $1 from sequence $5 to $2 in the day [$3, $4).
delete from hooks_relay.duplicates d
where d.source = $1 and d.sequence between $5 and $2 and d.received_at >= $3 and d.received_at < $4
    and not exists (
        select from hooks_relay.events e
        where e.source = $1 and e.sequence = d.sequence and e.received_at >= $3 and e.received_at < $4
        offset 0)
