-- A page of rejection causes. For each source and verdict, it has the newest rejected request and
-- the number of stored requests. Grouping is cheap, because a source stores at most 100 requests.
select request.id, request.source, request.at, request.verdict, request.status, request.certain,
    request.reasons, request.method, request.body_bytes, cause.samples
from (
    select max(id) as newest_id, count(*) as samples
    from hooks_relay.rejected_requests
    where $source::text is null or source = $source
    group by source, verdict
    having $before::bigint is null or max(id) < $before
    order by newest_id desc
    limit 100
) cause
join hooks_relay.rejected_requests request on request.id = cause.newest_id
order by request.id desc
