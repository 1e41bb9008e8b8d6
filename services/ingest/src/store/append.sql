-- Stores a batch while the heads are locked. It must be the second statement of the transaction: only then does its
-- snapshot include what the previous holder of the locks committed, and no duplicate is missed.
--
-- Requires: lock_heads for every source of the batch, in the same transaction.
-- Returns: one row for each input that is now in the log, new or duplicate. If the server's WAL timeline has changed,
--   it writes nothing and returns no rows.
-- $4: for how many seconds an event with the same key is a duplicate. 0: only the same event_id, when a lane repeats a
-- batch.
-- Uses a generic plan, so that planning neither looks at the values nor copies the bodies.
with input as materialized (
    select *
    from unnest($1::text[], $2::text[], $3::bytea[], $4::bigint[], $5::text[], $6::text[], $7::timestamptz[],
        $8::text[], $9::bytea[], $10::bytea[], $11::bool[], $12::inet[], $13::bytea[], $14::bytea[], $15::bigint[])
        with ordinality as i(source, event_id, dedupe_key, window_seconds, provider_id, event_type,
            provider_timestamp, method, target, headers, exact, remote_addr, body, body_sha256, verified_scheme, ordinal)
    where (select coalesce(timeline = hooks_relay.current_timeline(), true) from hooks_relay.log_state)
),
head as materialized (
    select source, last_sequence, greatest(last_received_at, clock_timestamp()) as at
    from hooks_relay.source_heads
    where source = any($1::text[])
),
found as materialized (
    select ordinal, sequence, received_at, is_same_event
    from hooks_relay.find_duplicates($1::text[], $2::text[], $3::bytea[], $4::bigint[])
),
fresh as (
    select i.*, h.last_sequence, h.at,
        i.ordinal = first_value(i.ordinal) over (partition by i.source, i.dedupe_key order by i.ordinal) as is_new
    from input i
    join head h using (source)
    where not exists (select from found where found.ordinal = i.ordinal)
),
numbered as materialized (
    select *, last_sequence + count(*) filter (where is_new) over (partition by source order by ordinal) as sequence
    from fresh
),
inserted as (
    insert into hooks_relay.events (source, sequence, received_at, event_id, dedupe_key, provider_id, event_type,
        provider_timestamp, method, target, headers, exact, remote_addr, body, body_sha256, verified_scheme)
    select source, sequence, at, event_id, dedupe_key, provider_id, event_type,
        provider_timestamp, method, target, headers, exact, remote_addr, body, body_sha256, verified_scheme
    from numbered
    where is_new
    returning source, sequence, received_at
),
per_source as (
    select source, min(sequence) as first_sequence, max(sequence) as last_sequence, max(received_at) as at,
        (max(received_at) at time zone 'UTC')::date as day
    from inserted
    group by source
),
bumped as (
    update hooks_relay.source_heads h
    set last_sequence = p.last_sequence, last_received_at = p.at
    from per_source p
    where h.source = p.source
),
new_day as (
    select p.source, p.day, p.first_sequence
    from per_source p
    where not exists (select from hooks_relay.event_days d where d.source = p.source and d.day = p.day)
),
opened as (
    insert into hooks_relay.event_days (source, day, first_sequence)
    select source, day, first_sequence from new_day
),
closed as (
    update hooks_relay.event_days d
    set last_sequence = greatest(h.last_sequence, d.first_sequence)
    from new_day n
    join head h using (source)
    where d.source = n.source and d.last_sequence is null
)
-- `is_same_event`: an earlier try of this batch stored it, so it counts as new.
select ordinal, sequence, is_same_event as is_new
from found
where exists (select from input)
union all
select ordinal,
    -- A duplicate within the batch gets the number of the first event with its key.
    first_value(sequence) over (partition by source, dedupe_key order by ordinal),
    is_new
from numbered
