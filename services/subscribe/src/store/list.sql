-- Lists a source's events between two sequences. Reads one partition and no bodies.
-- list.rs appends the order and the limit, or a list of sequences.
--
-- $provider_id, $event_id and $event_type are optional filters, which null switches off. $event_id
-- matches only events without a provider's id. The index on `provider_id` is used only if $event_id
-- is null.
select sequence, received_at, event_id, provider_id, event_type, provider_timestamp, method, target,
    body_sha256, octet_length(body)::bigint as body_bytes, host(remote_addr) as remote_addr,
    octet_length(headers)::bigint as header_bytes
from hooks_relay.events
where source = $source
    and sequence > $after and sequence < $before
    and received_at >= $from and received_at < $until
    and erased_at is null
    and ($provider_id::text is null
        or provider_id = $provider_id
        or ($event_id::text is not null and provider_id is null and event_id = $event_id))
    and ($event_type::text is null or event_type = $event_type or exists (
        -- An event that is a batch lists several types, and the filter can list several patterns.
        select
        from string_to_table(event_type, ', ') as listed_type,
            string_to_table($event_type, ',') as pattern
        -- Escapes the wildcards of `like`, and then turns each `*` into `%`.
        where listed_type
            like replace(regexp_replace(trim(pattern), '[\\%_]', '\\\&', 'g'), '*', '%')))
