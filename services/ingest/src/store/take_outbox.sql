-- The next events of an outbox in the order in which they were published: at most $1, and no more after $2 bytes of
-- bodies. Runs in the application's database. Locks nothing: the advisory lock keeps other processes away.
select position, event_id, source, event_type, content_type, key, headers, body,
    -- Subtracting the timestamps themselves fails if one is infinite.
    date_part('epoch', clock_timestamp()) - date_part('epoch', published_at) as age
from (
    select *, sum(octet_length(body)) over (order by position rows unbounded preceding) - octet_length(body) as before
    from hooks.outbox
    where problem is null
    order by position
    limit $1
) waiting
where before < $2
order by position
