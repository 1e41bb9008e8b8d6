-- Stores a batch of events. This one statement is the whole transaction, so it needs a single round
-- trip and no planning. It stores a source's events only if both conditions below are met.
-- Otherwise the writer falls back to lock_heads.sql and append.sql.
--
-- * Nobody has moved the source's head since the statement began. This means that the search for
--   duplicates has seen every earlier event, and that no sequence number is used twice. If somebody
--   moves the head while the update waits for its lock, PostgreSQL checks the new row against the
--   number in `heads`, and skips it.
-- * It is still {today}, the source already has a row for that day in `event_days`, and the
--   database has not been promoted or restored.
--
-- The parameters are arrays with one element per event, as in append.sql. They are read by
-- subscript `n`, the event's ordinal in the batch, because `unnest` would copy each value. The
-- batch must not contain a source's deduplication key twice. Nor may it contain a sample, such as a
-- test event from `hooksctl send`, because handling samples would slow down every batch.
--
-- Each result row lists the ordinals of events, which have consecutive sequence numbers that follow
-- `before`. There is one row for the new events of each source, and one for each event that was
-- already stored. `before` is null if only the first condition failed. The rows arrive before the
-- commit, so the caller must read the result to its end.
with log as (
    -- Never runs, but locks `events` before its partitions. Statements that alter the table lock in
    -- this order too, so they can't deadlock with this one.
    select from hooks_relay.events
),
duplicates as materialized (
    -- The events that are already in the log. With `is_same_event`, an earlier attempt of this
    -- batch stored it, so it counts as new.
    select distinct on (n) n::int as ordinal, original.source, original.sequence,
        original.event_id = ($event_ids::text[])[n] as is_same_event
    from unnest($dedupe_keys::bytea[]) with ordinality as input (dedupe_key, n)
    -- `offset 0` keeps the other conditions out of the index search.
    cross join lateral ({candidates} offset 0) original
    where original.source = ($sources::text[])[n]
        and original.dedupe_key = input.dedupe_key
        and (original.event_id = $event_ids[n]
            or original.received_at
                    > statement_timestamp() - make_interval(secs => ($window_seconds::bigint[])[n])
                and not hooks_relay.is_other_event(
                    original.target, original.event_type, original.signed_endpoint,
                    ($targets::bytea[])[n], ($event_types::text[])[n],
                    ($signed_endpoints::bigint[])[n], ($compares_type::bool[])[n],
                    ($compares_url::bool[])[n], ($credential_parameters::text[])[n]))
    order by n, is_same_event desc, original.sequence
),
heads as materialized (
    -- The head of each source as this statement's snapshot has it, with the source's new events.
    select head.source, head.last_sequence,
        array(
            select n
            from unnest(array_positions($sources, head.source)) n
            where n <> all(array(select ordinal from duplicates))
        ) as ordinals
    from hooks_relay.source_heads head
    where head.source = any($sources)
        and (statement_timestamp() at time zone 'UTC')::date = date '{today}'
        and (select true from hooks_relay.event_days
             where event_days.source = head.source and event_days.day = date '{today}')
        and not (select hooks_relay.must_raise_heads())
        -- As in lock_heads: wait only briefly.
        and (select set_config('lock_timeout', '100ms', true) <> '')
    -- The database sorts, as in lock_heads: another order could cause deadlocks.
    order by head.source
),
moved_heads as (
    -- Locks and moves each head, unless somebody else has moved it. This also writes if there are
    -- only duplicates: a transaction that writes nothing would not wait for a synchronous standby.
    update hooks_relay.source_heads head
    set last_sequence = head.last_sequence + cardinality(expected.ordinals),
        last_received_at = case cardinality(expected.ordinals)
            when 0 then head.last_received_at
            else statement_timestamp()
        end
    from heads expected
    where head.source = expected.source
        and head.last_sequence = expected.last_sequence
        and head.last_received_at <= statement_timestamp()
    returning head.source, expected.ordinals, expected.last_sequence as before
),
inserted_events as (
    -- Appends the new events of the sources whose heads were moved.
    insert into hooks_relay.events (
        source, sequence, received_at, event_id, dedupe_key,
        provider_id, event_type,
        provider_timestamp, method, target,
        headers, exact, remote_addr,
        body, body_sha256, verified_scheme,
        signed_endpoint)
    select source, before + number, statement_timestamp(), $event_ids[n], $dedupe_keys[n],
        ($provider_ids::text[])[n], ($event_types::text[])[n],
        ($provider_timestamps::timestamptz[])[n], ($methods::text[])[n], ($targets::bytea[])[n],
        ($headers::bytea[])[n], ($exact::bool[])[n], ($remote_addrs::inet[])[n],
        ($bodies::bytea[])[n], ($body_hashes::bytea[])[n], ($verified_schemes::bigint[])[n],
        $signed_endpoints[n]
    from moved_heads, unnest(ordinals) with ordinality as new_event (n, number)
)
select heads.ordinals, moved_heads.before, true as is_new
from heads
left join moved_heads using (source)
union all
select array[duplicates.ordinal], duplicates.sequence - 1, duplicates.is_same_event
from duplicates
join moved_heads using (source)
