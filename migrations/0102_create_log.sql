-- The event log: events, their sequences, and the listeners that read them.

insert into hooks_relay.schema_versions (version, oldest_build) values (102, 102);

-- Sequences ---------------------------------------------------------------------------------------

-- The head of each source: the `last_sequence` and `last_received_at` of its newest event. The
-- transaction that stores events locks and advances this row. So sequences follow the order of
-- commits, are never reused, and continue after all events have expired (ADR 1).
create table hooks_relay.source_heads (
    source text primary key,
    last_sequence bigint not null default 0 check (last_sequence >= 0),
    last_received_at timestamptz not null default 'epoch',
    -- If the last batch ended with a sample of `hooksctl send`, its sequence. Otherwise this column
    -- and the next two are null.
    last_sample_sequence bigint,
    -- `sequence_without_samples` and `received_at_without_samples` are where the provider's newest
    -- event had left the head at that time. Read them through the view `provider_heads`.
    sequence_without_samples bigint,
    received_at_without_samples timestamptz
) with (fillfactor = 20, autovacuum_vacuum_scale_factor = 0, autovacuum_vacuum_threshold = 2000);
insert into hooks_relay.source_heads (source) values ('hooks.system');

-- A random id that a dump does not contain, because restoring computes a materialized view again.
-- Whatever copies or rewrites the files keeps it, such as a standby or `vacuum full` (ADR 17).
create materialized view hooks_relay.database_identity as
select gen_random_uuid() as id;

-- Where sequences were last assigned. If that was on another timeline or in another database, the
-- newest events may be lost, so all heads are raised to keep their sequences from being reused.
create table hooks_relay.log_state (
    singleton bool primary key default true check (singleton),
    -- The server's WAL timeline, which changes when a standby is promoted.
    timeline text,
    -- The id in `database_identity`, which changes when a dump is restored.
    database_id uuid,
    -- When a restored dump was noticed. `hooksctl admin after-restore` clears it.
    restore_noticed_at timestamptz,
    -- The sequence at which the heads of new sources start. 0 until heads are first raised.
    floor bigint not null default 0
);
insert into hooks_relay.log_state (timeline, database_id)
select hooks_relay.current_timeline(), id from hooks_relay.database_identity;

-- The `numbers` that were skipped when a head was raised. No event of this log has them, so count
-- events with `count_events()` instead of subtracting sequences.
create table hooks_relay.sequence_gaps (
    source text not null,
    numbers int8range not null,
    primary key (source, numbers)
);

-- Events ------------------------------------------------------------------------------------------

-- Every stored webhook, in one partition for each UTC day. Only an erasure changes a row.
create table hooks_relay.events (
    source text not null,
    sequence bigint not null check (sequence > 0),
    received_at timestamptz not null,
    -- The relay's id of the event, `evt_…`.
    event_id text not null,
    -- A hash that a duplicate of this event would have too.
    dedupe_key bytea not null,
    -- What the provider states about the event, if the source's scheme knows where: its
    -- `provider_id`, its `event_type` and its `provider_timestamp`.
    provider_id text,
    event_type text,
    provider_timestamp timestamptz,
    -- The request as it was received: its `method`, its `target` (the path and the query), and its
    -- `headers`, which include the sender's credentials.
    method text not null,
    target bytea not null,
    headers bytea not null,
    -- Whether the headers have their original order and spelling (ADR 3).
    exact bool not null,
    -- The sender's address, if it is known.
    remote_addr inet,
    -- The `body` as it was received, and its digest, `body_sha256`.
    body bytea not null,
    body_sha256 bytea not null,
    -- The id of the scheme that verified the request, if its signature can be renewed (ADR 20).
    verified_scheme bigint,
    -- When the event was erased. Its body, digest, target and headers are then empty (ADR 25).
    erased_at timestamptz,
    primary key (source, sequence, received_at)
) partition by range (received_at);
create index events_by_provider_id on hooks_relay.events (source, provider_id)
    where provider_id is not null;
-- Seven bytes of the hash find the row, at a fifth of the size of the whole key. Queries also
-- compare the key. The index is not unique, because a duplicate counts only within a time window.
create index events_by_dedupe_prefix on hooks_relay.events (substr(dedupe_key, 1, 7));

do $$
begin
    alter table hooks_relay.events alter column body set compression lz4;
    alter table hooks_relay.events alter column headers set compression lz4;
exception when feature_not_supported then
    raise notice 'this server has no lz4: bodies are compressed with pglz';
end
$$;

-- The partitions from yesterday until a week from now. Maintenance creates the later ones.
select hooks_relay.create_events_partition((now() at time zone 'UTC')::date + offset_days)
from generate_series(-1, 7) as offset_days;

-- The `first_sequence` and `last_sequence` of each source on each `day`, so that every statement
-- on `events` can name the partitions that it needs (ADR 4).
create table hooks_relay.event_days (
    source text not null,
    day date not null,
    first_sequence bigint not null,
    -- Null for the source's newest day.
    last_sequence bigint check (last_sequence >= first_sequence),
    primary key (source, day)
);
create index event_days_range on hooks_relay.event_days (source, first_sequence);

-- How much of the partition of a past `day` is in use, so that maintenance knows when to compact
-- it. Retention deletes the row before it deletes events of that day.
create table hooks_relay.partition_usage (
    day date primary key,
    -- An estimate, which includes the indexes.
    live_bytes bigint not null,
    -- The file that was measured. `vacuum full` replaces it.
    filenode oid not null,
    -- When `vacuum full` last reached its time limit.
    timed_out_at timestamptz
);

-- One row for each event that its provider has sent more than once, with the `count` of duplicates.
create table hooks_relay.duplicates (
    source text not null,
    sequence bigint not null,
    received_at timestamptz not null,
    count bigint not null,
    -- When the newest 20 duplicates arrived, newest first.
    latest timestamptz[] not null,
    -- When a duplicate caused a redelivery: the newest 10 times, newest first.
    redelivered_at timestamptz[] not null default '{}',
    primary key (source, sequence)
);

-- Erasure (ADR 25) --------------------------------------------------------------------------------

-- Services that keep events in memory poll this row, and read their events again when it changes.
create table hooks_relay.erasure_revision (
    singleton bool primary key default true check (singleton),
    -- Changes with every erasure. It is random, because a restore could take a counter back.
    change_id uuid not null default gen_random_uuid()
);
insert into hooks_relay.erasure_revision default values;

-- The erased events, each with its `day`. Counts and look-ups across days use this table, because
-- they must not lock every partition of `events` (ADR 4).
create table hooks_relay.erased_events (
    source text not null,
    sequence bigint not null,
    day date not null,
    -- Until this time, ingest may need the event's `dedupe_key` to recognise a duplicate. Null once
    -- that key is cleared.
    key_needed_until timestamptz,
    primary key (source, sequence),
    foreign key (source, day) references hooks_relay.event_days on update cascade on delete cascade
);
create index erased_events_with_key on hooks_relay.erased_events (key_needed_until)
    where key_needed_until is not null;

-- Listeners ---------------------------------------------------------------------------------------

-- The connected listeners, for display only. Subscribe updates every row every five seconds, so
-- each page keeps room for the new versions.
create table hooks_relay.listeners (
    id uuid primary key,
    -- The process in `service_instances` that serves the listener.
    instance uuid not null,
    token_id uuid not null,
    source text not null,
    -- The listener has been connected `since` this time, and had reached `cursor` at `seen_at`.
    since timestamptz not null,
    cursor bigint not null,
    seen_at timestamptz not null,
    -- If the listener is a forwarder that reports results: its target's scheme, host and port.
    forward_target text
) with (fillfactor = 50);

-- The `last_number` of a replay to listeners. Replays are numbered under the lock of this row, so a
-- reader that asks for higher numbers than it has seen misses none.
create table hooks_relay.replay_head (
    singleton bool primary key default true check (singleton),
    last_number bigint not null default 0
);
insert into hooks_relay.replay_head default values;

-- The events to send again to connected listeners, in the order of their `number`. Rows are kept
-- for an hour after `requested_at`.
create table hooks_relay.replay_requests (
    number bigint primary key,
    source text not null,
    sequence bigint not null,
    received_at timestamptz not null,
    requested_at timestamptz not null default clock_timestamp(),
    -- The one forwarder that gets the replay, or null if all listeners get it.
    listener_id uuid,
    -- That forwarder's `token_id` and `target` find its result, even after it has reconnected.
    token_id uuid,
    target text
);
create index replay_requests_by_event on hooks_relay.replay_requests (source, sequence);

-- What forwarders say that their `target` has responded (ADR 59). The relay can't verify this, so
-- it is only displayed. Rows are kept for a day after `reported_at`.
create table hooks_relay.forward_results (
    id bigint generated always as identity primary key,
    source text not null,
    sequence bigint not null,
    token_id uuid not null,
    -- The client whose limit of 1,000 rows for each source this row counts against (ADR 30).
    client_id uuid not null,
    reported_at timestamptz not null default clock_timestamp(),
    target text not null check (length(target) <= 300),
    -- Whether the forwarder got the event as a replay.
    is_replay bool not null,
    -- Whether the forwarder made a new signature.
    is_signed bool not null,
    -- After `duration_ms`, the request ended with an HTTP `status` or with a kind of `error`.
    duration_ms int not null check (duration_ms >= 0),
    status int,
    error text check (length(error) <= 30),
    -- An extract of the response's body, with credentials masked.
    response text check (length(response) <= 1024),
    constraint has_status_or_error check ((status is null) <> (error is null))
) with (autovacuum_vacuum_scale_factor = 0, autovacuum_vacuum_threshold = 2000);
create index forward_results_by_event on hooks_relay.forward_results (source, sequence);
create index forward_results_by_client on hooks_relay.forward_results (source, client_id, id);
