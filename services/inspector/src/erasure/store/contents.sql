-- The next events of the source $1 after sequence $2 that were received in [$3, $4) and are not erased: at most $5, and
-- no more after $6 bytes of bodies. Only the bodies that are returned are read.
select source, sequence, event_type, received_at, target, headers, body
from (
    select *, sum(octet_length(body)) over (order by sequence rows unbounded preceding) - octet_length(body) as before
    from (
        select source, sequence, event_type, received_at, target, headers, body
        from hooks_relay.events
        where source = $1 and sequence > $2 and received_at >= $3 and received_at < $4 and erased_at is null
        order by sequence
        limit $5::bigint
    ) next
) counted
where before < $6::bigint
order by sequence
