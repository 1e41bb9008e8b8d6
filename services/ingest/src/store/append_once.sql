-- Stores a batch. This one statement is the whole transaction: it needs a single round trip and no planning. It stores
-- the events of a source only if all of this is true, and otherwise nothing (then lock_heads and append store them):
--
-- * Nobody has moved the head since the statement began. While the update waits for the head's lock, somebody may; then
--   PostgreSQL compares the new version with the number in `heads`. So the search has seen every earlier event, and no
--   sequence number is used twice.
-- * None of the batch is in the log already.
-- * It is still the day TODAY, which has begun for the source, and the server has not been promoted.
--
-- $1 sources, and $2 how many events of each follow. The other parameters have one element per event: $3 the place of
-- its source in $1, $4 its number among the events of that source, $5 to $18 as $1 to $14 of append.
-- Returns the places of the sources that are stored, and their last sequence numbers before the batch. The number is
-- null if only the first condition failed. The rows arrive before the commit, so the result must be read to its end.
with log as (
    -- Never runs, but locks `events` before its partitions, as statements that change the table do.
    select from events
),
repeated as materialized (
    select
    from unnest($5::text[], $6::text[], $7::bytea[], $8::bigint[]) as i(source, event_id, dedupe_key, window_seconds)
    cross join lateral (SEARCHED) e
    where e.source = i.source
        and e.dedupe_key = i.dedupe_key
        and (e.event_id = i.event_id
            or e.received_at > statement_timestamp() - make_interval(secs => i.window_seconds))
    limit 1
),
heads as materialized (
    select i.place, i.added, h.source, h.last_sequence
    from unnest($1::text[], $2::bigint[]) with ordinality as i(source, added, place)
    join source_heads h on h.source = i.source
    where (statement_timestamp() at time zone 'UTC')::date = date 'TODAY'
        and not exists (select from repeated)
        and exists (select from event_days d where d.source = h.source and d.day = date 'TODAY')
        and (select coalesce(timeline = current_timeline(), true) from log_state)
    -- The database sorts, as in lock_heads: another order could cause deadlocks.
    order by h.source
),
moved as (
    update source_heads h
    set last_sequence = h.last_sequence + i.added, last_received_at = statement_timestamp()
    from heads i
    where h.source = i.source
        and h.last_sequence = i.last_sequence
        and h.last_received_at <= statement_timestamp()
    returning i.place, i.last_sequence as before
),
-- By place, so that each event finds its number without a join.
numbers as materialized (
    select array_agg(m.before order by i.place) as before
    from generate_series(1, cardinality($1)) as i(place)
    left join moved m on m.place = i.place
),
stored as (
    insert into events (source, sequence, received_at, event_id, dedupe_key, delivery_id, event_type,
        provider_timestamp, method, target, headers, exact, remote_addr, body, body_sha256)
    select source, before[place] + number, statement_timestamp(), event_id, dedupe_key, delivery_id, event_type,
        provider_timestamp, method, target, headers, exact, remote_addr, body, body_sha256
    from numbers
    cross join unnest($3::bigint[], $4::bigint[], $5::text[], $6::text[], $7::bytea[], $9::text[], $10::text[],
        $11::timestamptz[], $12::text[], $13::bytea[], $14::bytea[], $15::bool[], $16::inet[], $17::bytea[], $18::bytea[])
        as i(place, number, source, event_id, dedupe_key, delivery_id, event_type,
            provider_timestamp, method, target, headers, exact, remote_addr, body, body_sha256)
    where before[place] is not null
)
select place, before[place] from heads, numbers
