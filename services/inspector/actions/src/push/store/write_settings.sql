-- Writes the settings $2 (JSON with a member for each column; `where` is `filter`) of the subscription $1. A change of
-- the signing scheme ends the overlap of a rotated secret: the old secret may not fit the new scheme, and the receiver
-- must be reconfigured anyway. A changed filter applies to the events after the cursor, which must be locked.
-- $3 holds the encrypted settings, and $4 their names.
update hooks_relay.push_subscriptions s
set (name, url, filter, signing, resign, max_in_flight, rate, ordered, on_failure, preserve_method, forward_credentials,
    keep_proxy_headers, record_response, retry, preserve_path, success_statuses, ordering_key,
    encrypted_settings, encrypted_names, format, previous_secret, previous_secret_until, updated_at) = (
        select n.name, n.url, nullif($2::jsonb -> 'where', 'null'),
            n.signing, n.resign, n.max_in_flight, n.rate, n.ordered, n.on_failure, n.preserve_method,
            n.forward_credentials, n.keep_proxy_headers, n.record_response, n.retry, n.preserve_path,
            n.success_statuses, n.ordering_key, $3::bytea, $4::text[], n.format,
            case when n.signing = s.signing then s.previous_secret end,
            case when n.signing = s.signing then s.previous_secret_until end, clock_timestamp()
        from jsonb_populate_record(null::hooks_relay.push_subscriptions, $2) n)
where s.id = $1 and s.deleted_at is null
