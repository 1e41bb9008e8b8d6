-- Stores a rejected request, and keeps only the newest hundred of its source. The delete does not
-- see the row that the same statement inserts, so it keeps ninety-nine older ones.
with inserted as (
    insert into hooks_relay.rejected_requests (
        source, verdict, status, certain, reasons,
        method, target, headers, remote_addr, body, body_bytes, is_sample)
    values (
        $source, $verdict, $status, $certain, $reasons,
        $method, $target, $headers, $remote_addr, $body, $body_bytes, $is_sample)
)
delete from hooks_relay.rejected_requests
where source = $source
    and id <= (
        select id from hooks_relay.rejected_requests
        where source = $source
        order by id desc
        offset 99 limit 1)
