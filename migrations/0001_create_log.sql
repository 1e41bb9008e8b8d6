-- The event log: events, their sequence numbers, and the partitions that hold them.
-- `hooksctl migrate` has created the schema, and runs each migration in a transaction as the owner of the tables.

-- A build is ready if its schema version is at most the newest completed one, and at least the newest `oldest_build`.
create table hooks_relay.schema_versions (
    version int primary key,
    oldest_build int not null check (oldest_build <= version),
    applied_at timestamptz not null default now(),
    -- When `hooksctl migrate` had also applied the repeatable files and the grants.
    completed_at timestamptz
);
insert into hooks_relay.schema_versions (version, oldest_build) values (1, 1);

-- Running processes, for the overview and `hooksctl doctor`.
create table hooks_relay.service_instances (
    id uuid primary key,
    service text not null,
    version text not null,
    config_hash text not null,
    started_at timestamptz not null,
    seen_at timestamptz not null,
    max_connections bigint,
    -- The revision of the managed sources that the process has applied. Null until it has loaded them.
    revision bigint
);

-- The last run of maintenance that did all its work. There is no row until one has.
create table hooks_relay.last_maintenance (
    singleton bool primary key default true check (singleton),
    completed_at timestamptz not null,
    -- From this time on, `hooksctl doctor` and the alert report that the next run is late.
    late_at timestamptz not null
);

-- Sequence numbers ----------------------------------------------------------------------------------------------------

create table hooks_relay.log_state (
    singleton bool primary key default true check (singleton),
    -- The timeline on which sequence numbers were last assigned.
    timeline text,
    -- New heads start here. 0 until the first restore or promotion.
    floor bigint not null default 0
);
insert into hooks_relay.log_state (timeline) values (hooks_relay.current_timeline());

-- One row per source. The transaction that stores events locks and advances it, so sequence numbers follow commit
-- order, are never reused, and continue after all events have expired.
create table hooks_relay.source_heads (
    source text primary key,
    last_sequence bigint not null default 0 check (last_sequence >= 0),
    last_received_at timestamptz not null default 'epoch'
) with (fillfactor = 20, autovacuum_vacuum_scale_factor = 0, autovacuum_vacuum_threshold = 2000);
insert into hooks_relay.source_heads (source) values ('hooks.system');

-- Numbers that a restore or a promotion has skipped. No event of this log had them.
create table hooks_relay.sequence_gaps (
    source text not null,
    numbers int8range not null,
    primary key (source, numbers)
);

-- Events --------------------------------------------------------------------------------------------------------------

-- One partition per UTC day.
create table hooks_relay.events (
    source text not null,
    sequence bigint not null check (sequence > 0),
    received_at timestamptz not null,
    event_id text not null,
    dedupe_key bytea not null,
    -- The provider's id of the event. Streams, exports and the APIs call it `delivery_id`.
    provider_id text,
    event_type text,
    provider_timestamp timestamptz,
    method text not null,
    target bytea not null,
    headers bytea not null,
    exact bool not null,
    remote_addr inet,
    body bytea not null,
    body_sha256 bytea not null,
    -- The id of the scheme that verified the request, if its signature can be renewed (ADR 20).
    verified_scheme bigint,
    -- An erased event has an empty body, hash, target and headers (ADR 25).
    erased_at timestamptz,
    primary key (source, sequence, received_at)
) partition by range (received_at);
create index events_by_provider_id on hooks_relay.events (source, provider_id) where provider_id is not null;
-- Seven bytes of the hash find the row, at a fifth of the size of the whole key. Queries also compare the key.
-- Not unique: ingest looks for duplicates under the lock of the head, within the source's window.
create index events_by_dedupe_prefix on hooks_relay.events (substr(dedupe_key, 1, 7));
do $$
begin
    alter table hooks_relay.events alter column body set compression lz4;
    alter table hooks_relay.events alter column headers set compression lz4;
exception when feature_not_supported then
    raise notice 'this server has no lz4: bodies are compressed with pglz';
end
$$;

-- The sequence numbers of each source and day, so that every statement on `events` can bound `received_at`.
create table hooks_relay.event_days (
    source text not null,
    day date not null,
    first_sequence bigint not null,
    -- Null for the source's newest day.
    last_sequence bigint check (last_sequence >= first_sequence),
    primary key (source, day)
);
create index event_days_range on hooks_relay.event_days (source, first_sequence);

do $$
begin
    for offset_days in -1 .. 7 loop
        perform hooks_relay.create_events_partition((now() at time zone 'UTC')::date + offset_days);
    end loop;
end
$$;

-- Erasure (ADR 25) ----------------------------------------------------------------------------------------------------

-- Services that hold events in memory poll this row, and read their events again when it changes.
create table hooks_relay.erasure_revision (
    singleton bool primary key default true check (singleton),
    -- Random, because a restore can take a number back.
    change_id uuid not null default gen_random_uuid()
);
insert into hooks_relay.erasure_revision default values;

-- The numbers of erased events. Counts and look-ups across days use this table, because they must not lock every
-- partition of `events` (ADR 4).
create table hooks_relay.erased_events (
    source text not null,
    sequence bigint not null,
    day date not null,
    -- Until then, ingest may need the event's `dedupe_key` to recognize a duplicate. Null once that key is cleared.
    key_needed_until timestamptz,
    primary key (source, sequence),
    foreign key (source, day) references hooks_relay.event_days on update cascade on delete cascade
);
create index erased_events_with_key on hooks_relay.erased_events (key_needed_until) where key_needed_until is not null;

-- Listeners -----------------------------------------------------------------------------------------------------------

-- Connected listeners, for display only. Subscribe updates every row every five seconds, and the new version should fit
-- on the same page.
create table hooks_relay.listeners (
    id uuid primary key,
    instance uuid not null,
    token_id uuid not null,
    source text not null,
    since timestamptz not null,
    cursor bigint not null,
    seen_at timestamptz not null
) with (fillfactor = 50);

-- Replays to connected listeners. They are numbered under the lock of the one row of `replay_head`, so a reader of
-- `number > last` misses none.
create table hooks_relay.replay_requests (
    number bigint primary key,
    source text not null,
    sequence bigint not null,
    received_at timestamptz not null,
    requested_by text not null,
    requested_at timestamptz not null default clock_timestamp()
);
create table hooks_relay.replay_head (
    singleton bool primary key default true check (singleton),
    last_number bigint not null default 0
);
insert into hooks_relay.replay_head default values;
