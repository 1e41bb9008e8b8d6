-- What all inspectors share for the console and the API.

insert into hooks_relay.schema_versions (version, oldest_build) values (107, 107);

-- The search index: which `terms` are in which events. Each block of 1,024 events of a source has
-- one row for each of 64 slices of the terms. The table is large and loses rows all the time, so it
-- is vacuumed early.
create table hooks_relay.search_terms (
    source text not null,
    -- From 0 to 63, or -1 for the pieces of the newest block until it is complete.
    slice smallint not null,
    -- Every event up to this one is indexed.
    last_sequence bigint not null,
    terms bytea not null,
    -- The version of the encoding. Readers do not check it, so another encoding needs a new table.
    format smallint not null constraint search_terms_format check (format = 3),
    primary key (source, slice, last_sequence)
) with (autovacuum_vacuum_scale_factor = 0.02, toast.autovacuum_vacuum_scale_factor = 0.02);

-- For plots: the `value` that a `series`, such as `event_count`, had for a `subject`, such as a
-- source, `at` a full minute. Idle sources and subscriptions have no rows (ADR 32).
create table hooks_relay.samples (
    series text not null,
    subject text not null,
    at timestamptz not null,
    value double precision not null,
    primary key (series, subject, at)
);
create index samples_at on hooks_relay.samples using brin (at);

-- Has a row once the console's first steps were finished or hidden, at `ended_at`.
create table hooks_relay.first_visit (
    singleton bool primary key default true check (singleton),
    ended_at timestamptz not null default now()
);

-- One token bucket for each `key`, stored as the time at which it will be full again (`full_at`).
create table hooks_relay.rate_limits (
    key text primary key,
    full_at timestamptz not null
);

-- Responses to requests that create something, so that a request that is sent twice creates only
-- once. `key_hash` identifies the request's `Idempotency-Key`, and `request_hash` its content.
create table hooks_relay.idempotency_keys (
    key_hash bytea primary key check (length(key_hash) = 32),
    request_hash bytea not null check (length(request_hash) = 32),
    -- The `status` and the `response` are null while the request runs. A response can contain a
    -- secret, so it is encrypted with a key that only the caller has.
    status int,
    response bytea,
    created_at timestamptz not null default now(),
    check ((status is null) = (response is null))
);
