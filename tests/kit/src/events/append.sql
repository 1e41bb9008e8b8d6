-- Appends events that differ only in their bodies, and keeps `source_heads` and `event_days` as
-- ingest does. The day's partition must exist. Returns the last sequence.
--
-- Locks the source's head, so concurrent writers get their numbers in commit order.
with given as not materialized (
    select $1::text as source, $2::timestamptz as received_at, $3::timestamptz as signed_at,
        $4::text as delivery_id, $5::text as event_type, $6::bytea as target, $7::bytea as headers,
        $8::inet as remote_addr, $10::bigint as copies, cardinality($9::bytea[]) * $10 as total
), head as (
    insert into source_heads as h (source, last_sequence, last_received_at)
    select source, total, coalesce(received_at, clock_timestamp()) from given
    on conflict (source) do update
    set last_sequence = h.last_sequence + excluded.last_sequence,
        last_received_at = coalesce($2, greatest(h.last_received_at, clock_timestamp()))
    returning source, last_sequence, last_sequence - (select total from given) as previous,
        last_received_at, (last_received_at at time zone 'UTC')::date as day
), earlier_days as (
    update event_days d set last_sequence = greatest(head.previous, d.first_sequence)
    from head
    where d.source = head.source and d.day < head.day and d.last_sequence is null
), this_day as (
    insert into event_days (source, day, first_sequence)
    select source, day, previous + 1 from head
    on conflict do nothing
), numbered as (
    select head.previous + (position - 1) * given.copies + copy as sequence, body
    from head, given, unnest($9) with ordinality as bodies (body, position),
        generate_series(1, $10) as copy
), stored as (
    insert into events (source, sequence, received_at, event_id, dedupe_key, provider_id,
        event_type, provider_timestamp, method, target, headers, exact, remote_addr, body,
        body_sha256)
    select given.source, sequence, head.last_received_at,
        'evt_' || upper(left(md5(given.source), 6)) || lpad(sequence::text, 20, '0'),
        sha256(convert_to(given.source || '/' || sequence, 'UTF8')), delivery_id, event_type,
        signed_at, 'POST', target, headers, true, remote_addr, body, sha256(body)
    from head, given, numbered
)
select last_sequence from head
