-- Appends events that differ only in their bodies, and keeps `source_heads` and `event_days` as
-- ingest does. The day's partition must exist. Returns the last sequence.
--
-- Locks the source's head, so concurrent writers get their numbers in commit order.
with batch as not materialized (
    -- What all the events have in common, and their number.
    select $source::text as source, $received_at::timestamptz as received_at,
        $signed_at::timestamptz as signed_at, $provider_id::text as provider_id,
        $event_type::text as event_type, $target::bytea as target, $headers::bytea as headers,
        $remote_addr::inet as remote_addr, $copies::bigint as copies,
        cardinality($bodies::bytea[]) * $copies as total
), head as (
    -- Reserves the sequence numbers.
    insert into source_heads as old_head (source, last_sequence, last_received_at)
    select source, total, coalesce(received_at, clock_timestamp()) from batch
    on conflict (source) do update
    set last_sequence = old_head.last_sequence + excluded.last_sequence,
        last_received_at =
            coalesce($received_at, greatest(old_head.last_received_at, clock_timestamp()))
    returning source, last_sequence, last_sequence - (select total from batch) as previous,
        last_received_at, (last_received_at at time zone 'UTC')::date as day
), earlier_days as (
    -- Closes the source's earlier days.
    update event_days set last_sequence = greatest(head.previous, event_days.first_sequence)
    from head
    where event_days.source = head.source
        and event_days.day < head.day
        and event_days.last_sequence is null
), this_day as (
    -- Opens the day of these events.
    insert into event_days (source, day, first_sequence)
    select source, day, previous + 1 from head
    on conflict do nothing
), numbered_bodies as (
    -- One row for each copy of each body.
    select head.previous + (position - 1) * batch.copies + copy as sequence, body
    from head, batch, unnest($bodies) with ordinality as bodies (body, position),
        generate_series(1, $copies) as copy
), new_events as (
    -- Stores the events, with ids that are derived from their source and sequence.
    insert into events (source, sequence, received_at, event_id, dedupe_key, provider_id,
        event_type, provider_timestamp, method, target, headers, exact, remote_addr, body,
        body_sha256)
    select batch.source, sequence, head.last_received_at,
        'evt_' || upper(left(md5(batch.source), 6)) || lpad(sequence::text, 20, '0'),
        sha256(convert_to(batch.source || '/' || sequence, 'UTF8')), provider_id, event_type,
        signed_at, 'POST', target, headers, true, remote_addr, body, sha256(body)
    from head, batch, numbered_bodies
)
select last_sequence from head
