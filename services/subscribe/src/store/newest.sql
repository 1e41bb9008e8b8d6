-- The newest events of source $1 up to sequence $2 that arrived in [$3, $4), newest first. Stops after $5 rows, or when
-- bodies and headers reach $7 bytes. Omits bodies above $6 bytes. Reads one partition.
select (select credentials from hooks_relay.sources where name = $1),
    (select scheme_headers from hooks_relay.sources where name = $1),
       source, sequence, received_at, event_id, provider_id, event_type, provider_timestamp, method, target,
       headers, exact, remote_addr,
       case when body_bytes > $6::bigint then ''::bytea else body end as body, body_sha256, body_bytes,
       false as stale, erased_at is not null as is_erased
  from (select facts.*, sum(weight) over (order by sequence desc rows unbounded preceding) - weight as before
          from (select source, sequence, received_at, event_id, provider_id, event_type, provider_timestamp,
                       method, target, headers, exact, remote_addr, body, body_sha256, erased_at,
                       octet_length(body)::bigint as body_bytes,
                       case when octet_length(body) > $6::bigint then octet_length(headers) * 3
                            else octet_length(body) + octet_length(headers) * 3 end as weight
                  from hooks_relay.events
                 where source = $1 and sequence <= $2 and received_at >= $3 and received_at < $4
                 order by sequence desc
                 limit $5::bigint) facts) page
 where before < $7::bigint
 order by sequence desc
