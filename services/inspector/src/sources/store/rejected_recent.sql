-- For each source with rejected requests since $1: their number, how many are kept, and the newest of those. Ingest
-- writes its count up to a second after it has stored a request.
select source, greatest(counted.requests, stored.kept) as requests, coalesce(stored.kept, 0) as kept,
    stored.id as newest_id, coalesce(stored.reason, replace(counted.last_reason, '_', ' ')) as reason
from hooks_relay.rejections_since($1) counted
full join (
    select distinct on (source) source, id, reasons[1] as reason, count(*) over (partition by source) as kept
    from hooks_relay.rejected_requests
    where at >= $1
    order by source, id desc) stored using (source)
order by source
