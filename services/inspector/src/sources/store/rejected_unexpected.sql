-- The newest rejected request of a source that was not sent by `hooksctl send`.
--
-- Some providers test a URL with both valid and wrong signatures. So wrong signatures within
-- $window_seconds of such a check are skipped too, unless $is_rejecting says that the source keeps
-- rejecting requests.
select id, source, at, verdict, status, certain, reasons, method, body_bytes
from hooks_relay.rejected_requests request
where source = $source
    and not is_sample
    and ($is_rejecting::bool or verdict <> 'bad_signature' or not exists (
        select from hooks_relay.signature_checks verified
        where verified.source = request.source
            and verified.at >= request.at - make_interval(secs => $window_seconds)
            and verified.at <= request.at + make_interval(secs => $window_seconds)))
order by id desc
limit 1
