-- For each source that has rejected requests since $since: how many it rejected, how many of them
-- are stored, and the newest stored one. The counter can be lower than the stored requests, because
-- ingest updates it up to a second later.
select source,
    greatest(counter.requests, newest_request.kept) as requests,
    coalesce(newest_request.kept, 0) as kept,
    newest_request.id as newest_id,
    coalesce(newest_request.reason, replace(counter.last_reason, '_', ' ')) as reason
from hooks_relay.rejections_since($since) as counter
full join (
    select distinct on (source)
        source, id, reasons[1] as reason, count(*) over (partition by source) as kept
    from hooks_relay.rejected_requests
    where at >= $since
    order by source, id desc
) as newest_request using (source)
order by source
