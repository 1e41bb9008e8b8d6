-- Events of source $1 with a sequence above $2 and below $3 that arrived in [$4, $5). Newest first, at most $6 rows.
-- Optional filters (null: off): $7 is the provider's id, $8 the event type. $9 is the event id to match where the
-- provider sent no id. Reads one partition and no bodies; $7 uses the index on `provider_id` only while $9 is
-- null.
select sequence, received_at, event_id, provider_id, event_type, provider_timestamp, method, target, body_sha256,
       octet_length(body)::bigint as body_bytes, host(remote_addr) as remote_addr
  from hooks_relay.events
 where source = $1 and sequence > $2 and sequence < $3 and received_at >= $4 and received_at < $5
   and erased_at is null
   and ($7::text is null or provider_id = $7
        or ($9::text is not null and provider_id is null and event_id = $9))
   and ($8::text is null or event_type = $8 or exists (
        -- A batch has several types, and $8 can have several patterns.
        select from string_to_table(event_type, ', ') as listed_type, string_to_table($8, ',') as pattern
         where listed_type like replace(regexp_replace(trim(pattern), '[\\%_]', '\\\&', 'g'), '*', '%')))
 order by sequence desc
 limit $6::bigint
