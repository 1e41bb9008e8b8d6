-- Sources, besides their events: settings, secrets, rejected requests and recovery.

insert into hooks_relay.schema_versions (version, oldest_build) values (2, 2);

-- Every managed source, and every source that ingest has served. Its events keep their rules after it is removed.
create table hooks_relay.sources (
    name text primary key,
    -- The last configured value. Null is forever.
    retention interval,
    -- Removing a paused source does not release its events.
    paused bool not null default false,
    -- When the last pause ended. The wait before that makes no subscription lag.
    resumed_at timestamptz,
    -- Every location that has held a credential, such as `header:X-Gitlab-Token`.
    credentials text[] not null default '{}',
    -- Every header that a verifier has read or signed, in lower case.
    scheme_headers text[] not null default '{}',
    -- Maps the id of each renewable scheme to the age in seconds from which its signatures are renewed. Empty with
    -- `resign: false`.
    renew_after jsonb not null default '{}',
    expect_every interval,
    -- When `expect_every` was set. A source without events is silent from then on.
    expected_since timestamptz,
    -- The provider sends the secret in a handshake, and none is configured. Ingest records this.
    expects_handshake bool not null default false,
    -- The first secret is accepted for ten minutes from then: since the source was added, or an operator allowed it.
    handshake_opened_at timestamptz not null default clock_timestamp(),

    -- The definition of a managed source (ADR 24).
    -- JSON, or null unless the source is managed. Secrets are bound to this text, and jsonb would reorder its keys.
    verifier text,
    -- The other keys, as in hooks.yaml, without secrets.
    settings jsonb not null default '{}',
    created_at timestamptz,
    deleted_at timestamptz,
    -- Changes with the verifier, the settings, the secrets and `deleted_at`. It is random, so that no value stands for
    -- two definitions after a restore.
    version uuid not null default gen_random_uuid(),
    -- When a new secret last replaced all earlier ones without an overlap. These may have leaked (ADR 20).
    secrets_revoked_at timestamptz,
    -- Why ingest cannot use this version.
    problem text
);
-- Every claim of a push-worker reads the paused sources.
create index paused_sources on hooks_relay.sources (name) where paused;

-- Counts the changes of managed sources. Every change locks this row first, so revisions commit in order.
create table hooks_relay.source_revision (
    singleton bool primary key default true check (singleton),
    revision bigint not null default 0,
    -- Services compare this instead of the number, which a restore can take back.
    change_id uuid not null default gen_random_uuid()
);
insert into hooks_relay.source_revision default values;

-- The encrypted secrets of sources.
create table hooks_relay.source_secrets (
    source text primary key,
    -- Sent by the provider in a handshake. Another one replaces it only until `renewable_until`, which operators set.
    captured bytea,
    captured_at timestamptz not null default clock_timestamp(),
    renewable_until timestamptz,
    -- The renewable schemes with their secrets, while a subscription needs them (ADR 20).
    for_renewal bytea,
    -- When the ingest that wrote `for_renewal` read its configuration. An older one never replaces a newer one.
    configured_at timestamptz not null default '-infinity',
    -- The secrets of a managed source, newest first, and when each expires. Null is never.
    signing bytea[] not null default '{}',
    signing_until timestamptz[] not null default '{}',
    verify_token bytea,
    -- The token or key of `recover`. The settings have its fingerprint.
    recover_key bytea,
    constraint each_secret_has_an_expiry check (cardinality(signing) = cardinality(signing_until))
);

-- Providers' challenges that ingest has responded to, the newest 20 per source. They are not events.
create table hooks_relay.handshakes (
    id bigint generated always as identity primary key,
    source text not null,
    at timestamptz not null default clock_timestamp(),
    kind text not null,
    outcome text not null
);
create index handshakes_by_source on hooks_relay.handshakes (source, id desc);

-- The newest 100 per source, for at most a day. Ingest masks credentials before it stores them.
create table hooks_relay.rejected_requests (
    id bigint generated always as identity primary key,
    source text not null,
    at timestamptz not null default clock_timestamp(),
    -- The error code and the status of the response.
    verdict text not null,
    status int not null,
    -- Whether the first reason is certain, or only the most likely one.
    certain bool not null,
    reasons text[] not null,
    method text not null,
    target bytea not null,
    headers bytea not null,
    remote_addr inet,
    -- The first 64 KiB, and the full length.
    body bytea not null,
    body_bytes bigint not null
);
create index rejected_requests_by_source on hooks_relay.rejected_requests (source, id desc);
create index rejected_requests_by_age on hooks_relay.rejected_requests (at);

-- Counts the requests that a source has rejected since its last event. Starts again after a day without any.
create table hooks_relay.source_rejections (
    source text primary key,
    requests bigint not null,
    first_at timestamptz not null,
    last_at timestamptz not null,
    last_status int not null,
    last_reason text not null,
    -- All rejected requests. It only increases.
    total bigint not null
);

-- The total before each minute in which a source rejected requests, for a day. So any period takes one look-up.
create table hooks_relay.rejection_minutes (
    source text not null references hooks_relay.source_rejections (source) on delete cascade,
    minute timestamptz not null,
    total_before bigint not null,
    primary key (source, minute)
);

-- Requests for sources that do not exist: the 20 newest and the 20 most frequent names, for a day.
create table hooks_relay.unknown_sources (
    name text primary key check (length(name) <= 64),
    requests bigint not null,
    last_at timestamptz not null
);

-- Duplicate requests, one row per event.
create table hooks_relay.duplicates (
    source text not null,
    sequence bigint not null,
    -- When the event was received.
    received_at timestamptz not null,
    count bigint not null,
    -- When the newest 20 duplicates arrived, newest first.
    latest timestamptz[] not null,
    -- When a duplicate caused a redelivery: the newest 10, newest first.
    redelivered_at timestamptz[] not null default '{}',
    primary key (source, sequence)
);

-- Recovery of events that a provider could not deliver (services/ingest/src/recover/) ---------------------------------

-- One row per source with `recover`.
create table hooks_relay.recoveries (
    source text primary key,
    -- Every earlier delivery has been checked. The missing ones are in `redelivery_requests`.
    checked_until timestamptz not null default clock_timestamp(),
    -- A check that reached its limit of requests continues at `cursor`. It covers everything until `began_at`.
    began_at timestamptz,
    cursor text,
    -- An operator requested the current check, so it ignores the statuses of the provider's attempts.
    is_manual bool not null default false,
    -- The cursors of pages with missing events, newest first. Their events are stored when the list has ended.
    unstored_pages text[] not null default '{}',
    -- When the last run ended, and what it found.
    ran_at timestamptz,
    report jsonb,
    -- The provider allows no earlier request.
    not_before timestamptz,
    -- Why the last run failed.
    problem text,
    -- A run that an operator has requested. Ingest clears `request_id` when it starts the run.
    request_id text,
    requested_at timestamptz,
    request_since timestamptz,
    request_dry_run bool,
    -- The last requested run that has ended, and its report.
    result_request_id text,
    result_at timestamptz,
    result jsonb
);

-- Deliveries that are missing from the log. Ingest requests each from the provider up to three times.
create table hooks_relay.redelivery_requests (
    source text not null,
    -- The provider's ids of the delivery and of its failed attempt.
    provider_id text not null,
    attempt text not null,
    delivered_at timestamptz not null,
    request_count int not null default 0,
    requested_at timestamptz,
    -- Whether the event is in the log now.
    arrived bool not null default false,
    primary key (source, provider_id)
);
create index redelivery_requests_open on hooks_relay.redelivery_requests (source, delivered_at)
    where not arrived and request_count < 3;

-- Outboxes (outbox.sql) -----------------------------------------------------------------------------------------------

-- The outboxes from which ingest moves events, and whether that works.
create table hooks_relay.outboxes (
    name text primary key,
    seen_at timestamptz not null,
    problem text,
    -- The last report without a problem.
    healthy_at timestamptz not null default now()
);
