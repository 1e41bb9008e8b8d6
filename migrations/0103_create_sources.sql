-- Sources, apart from their events: settings, secrets, rejected requests and recovery.

insert into hooks_relay.schema_versions (version, oldest_build) values (103, 103);

-- Every managed source, and every source that ingest has served, by `name`. The row stays when a
-- source is removed, so that its events keep their retention and their masking.
create table hooks_relay.sources (
    name text primary key,
    -- The last configured retention. Null means forever.
    retention interval,
    -- Whether deliveries and streams wait. Removing a paused source does not resume it.
    paused bool not null default false,
    -- When the last pause ended. The wait before this time makes no subscription lag.
    resumed_at timestamptz,
    -- Every location that has held a credential, such as `header:X-Gitlab-Token`.
    credentials text[] not null default '{}',
    -- Every header that a scheme has read or signed, in lower case.
    scheme_headers text[] not null default '{}',
    -- Maps the id of each renewable scheme to the age in seconds from which its signatures are
    -- renewed. Empty with `renew_signatures: false`.
    renew_after jsonb not null default '{}',
    -- `configured_body_limit` is the largest body that the settings or the preset allow, in bytes.
    -- `body_limit` is the largest that ingest accepts, which its memory can make less.
    configured_body_limit bigint,
    body_limit bigint,
    -- A source is silent if it has had no event for this long.
    expect_every interval,
    -- When `expect_every` was set. For a source without events, silence counts from this time.
    expected_since timestamptz,
    -- Whether the provider sends the secret in a handshake, and none is configured.
    expects_handshake bool not null default false,
    -- The first secret is accepted for ten minutes from this time, which is when the source was
    -- added, its verifier changed, or an operator allowed a handshake.
    handshake_opened_at timestamptz not null default clock_timestamp(),

    -- The remaining columns define a managed source (ADR 24). `verifier` is null for other sources.
    -- It is JSON as text, because the secrets are bound to this text, and jsonb would reorder keys.
    verifier text,
    -- The source's other keys as in hooks.yaml, without secrets.
    settings jsonb not null default '{}',
    created_at timestamptz,
    deleted_at timestamptz,
    -- Changes with the verifier, the settings, the secrets and `deleted_at`. It is random, so that
    -- no value stands for two definitions after a restore.
    version uuid not null default gen_random_uuid(),
    -- When a new secret last replaced all earlier ones at once. Those may have leaked (ADR 20).
    secrets_revoked_at timestamptz,
    -- Why ingest cannot use this version.
    problem text
);
-- Every claim reads the paused sources.
create index paused_sources on hooks_relay.sources (name) where paused;

-- The `revision` counts the changes of managed sources. Every change locks this row first, so
-- revisions commit in order.
create table hooks_relay.source_revision (
    singleton bool primary key default true check (singleton),
    revision bigint not null default 0,
    -- Changes with the revision. Services compare this, because a restore can take a number back.
    change_id uuid not null default gen_random_uuid()
);
insert into hooks_relay.source_revision default values;

-- The secrets of sources. Every `bytea` column is encrypted.
create table hooks_relay.source_secrets (
    source text primary key,
    -- A managed source's `signing` secrets, newest first. `signing_until` says when each of them
    -- expires, and null means never.
    signing bytea[] not null default '{}',
    signing_until timestamptz[] not null default '{}',
    -- When a new secret was last added while the previous one stayed valid. Push-workers wait until
    -- ingest has stored it in `for_renewal`.
    rotated_at timestamptz,
    -- The token that a provider such as Meta has to present in its handshake.
    verify_token bytea,
    -- The credential for the provider's API, for recovery. The settings have its fingerprint.
    recover_key bytea,
    -- The secret that was `captured` from a handshake at `captured_at`. Another handshake replaces
    -- it only until `renewable_until`, which an operator sets.
    captured bytea,
    captured_at timestamptz not null default clock_timestamp(),
    renewable_until timestamptz,
    -- The renewable schemes with their secrets, while a subscription needs them (ADR 20).
    for_renewal bytea,
    -- When the ingest that wrote `for_renewal` read its configuration, so that a process with an
    -- older configuration doesn't overwrite it.
    configured_at timestamptz not null default '-infinity',
    constraint each_secret_has_an_expiry check (cardinality(signing) = cardinality(signing_until))
);

-- The newest 20 handshakes of each source, with the time `at` which they arrived.
create table hooks_relay.handshakes (
    id bigint generated always as identity primary key,
    source text not null,
    at timestamptz not null default clock_timestamp(),
    -- The `kind` of handshake, and its `outcome`, such as `answered` or `rejected: …`.
    kind text not null,
    outcome text not null
);
create index handshakes_by_source on hooks_relay.handshakes (source, id desc);

-- Rejected requests -------------------------------------------------------------------------------

-- The newest 100 rejected requests of each source, with the time `at` which they arrived. They are
-- kept for at most a day. Ingest masks credentials before it stores them.
create table hooks_relay.rejected_requests (
    id bigint generated always as identity primary key,
    source text not null,
    at timestamptz not null default clock_timestamp(),
    -- The response's error code (`verdict`) and its HTTP `status`.
    verdict text not null,
    status int not null,
    -- The `reasons` in words, and whether the first is `certain` or only the most likely one.
    reasons text[] not null,
    certain bool not null,
    -- Whether the request was a sample of `hooksctl send`.
    is_sample bool not null default false,
    -- `method`, `target`, `headers` and `remote_addr` are as in `events`.
    method text not null,
    target bytea not null,
    headers bytea not null,
    remote_addr inet,
    -- The first 64 KiB of the `body`. `body_bytes` is its full length.
    body bytea not null,
    body_bytes bigint not null
);
create index rejected_requests_by_source on hooks_relay.rejected_requests (source, id desc);
create index rejected_requests_by_age on hooks_relay.rejected_requests (at);

-- Counts the requests that each source has rejected. Anybody can send requests, so there are three
-- counts, which differ in how sure it is that the provider is the sender.
create table hooks_relay.source_rejections (
    source text primary key,
    -- The `total` of all senders, which only increases, and the `newest_reason` among them.
    total bigint not null,
    newest_reason text,

    -- The current series of `requests` that may be the provider's, from `first_at` to `last_at`,
    -- with its `last_status` and `last_reason`. It starts again after an event, or after a day
    -- without such a request. Obvious strays, such as the requests of scanners, are left out.
    requests bigint not null,
    first_at timestamptz not null,
    last_at timestamptz not null,
    last_status int not null,
    last_reason text not null,
    -- Equals `total`, unless that series has a request whose sender ingest couldn't tell.
    classified_total bigint,

    -- The latest series of requests that look like the provider's, which events do not end:
    -- `provider_requests` from `provider_first_at` to `provider_last_at`, with its
    -- `provider_last_status`, `provider_last_reason` and `provider_longest_pause`.
    provider_requests bigint,
    provider_first_at timestamptz,
    provider_last_at timestamptz,
    provider_last_status int,
    provider_last_reason text,
    provider_longest_pause interval,
    -- When ingest last began to use other secrets for the source.
    secret_changed_at timestamptz
);

-- For each `minute` of the last day in which a source rejected requests, the `total_before` that
-- minute. So the count for any period takes one look-up.
create table hooks_relay.rejection_minutes (
    source text not null references hooks_relay.source_rejections (source) on delete cascade,
    minute timestamptz not null,
    total_before bigint not null,
    primary key (source, minute)
);

-- Some providers test a URL with a correct signature and then with wrong ones, which must not count
-- as a problem. This table has the time `at` which each correct check arrived, for two hours.
create table hooks_relay.signature_checks (
    source text not null,
    at timestamptz not null default clock_timestamp(),
    -- How many wrong signatures are `expected` with the check, and how many were `excused` so far.
    expected int not null,
    excused int not null default 0,
    primary key (source, at)
);

-- The `requests` for each source `name` that does not exist, of which the last came at `last_at`.
-- The 20 newest and the 20 most frequent names are kept for a day.
create table hooks_relay.unknown_sources (
    name text primary key check (length(name) <= 64),
    requests bigint not null,
    last_at timestamptz not null
);

-- Recovery (services/ingest/src/recover/) ---------------------------------------------------------

-- For each source with `recover`, how far ingest has checked the provider's list of deliveries.
create table hooks_relay.recoveries (
    source text primary key,
    -- Every earlier delivery has been checked. The missing ones are in `redelivery_requests`.
    checked_until timestamptz not null default clock_timestamp(),
    -- A check that has reached its limit of requests continues at `cursor` in the next run. It
    -- covers all deliveries until `began_at`.
    began_at timestamptz,
    cursor text,
    -- Whether an operator has requested the current check, which then ignores the statuses of the
    -- provider's attempts.
    is_manual bool not null default false,
    -- The cursors of the pages with missing events, newest first. Their events are stored once the
    -- list has ended.
    unstored_pages text[] not null default '{}',
    -- The last run ended at `ran_at`, with a `report` of what it found, or with a `problem`.
    ran_at timestamptz,
    report jsonb,
    problem text,
    -- The provider allows no request before this time.
    not_before timestamptz,
    -- A run that an operator has requested at `requested_at`, with the options `request_since` and
    -- `request_dry_run`. Ingest clears `request_id` when it starts the run.
    request_id text,
    requested_at timestamptz,
    request_since timestamptz,
    request_dry_run bool,
    -- The last requested run, `result_request_id`, ended at `result_at` with this `result`.
    result_request_id text,
    result_at timestamptz,
    result jsonb
);

-- The provider's deliveries that are missing from the log, which ingest asks it to send again.
create table hooks_relay.redelivery_requests (
    source text not null,
    -- The provider's ids of the delivery (`provider_id`) and of its failed `attempt`, which it made
    -- at `delivered_at`.
    provider_id text not null,
    attempt text not null,
    delivered_at timestamptz not null,
    -- Ingest has asked `request_count` times, at most three, and last at `requested_at`.
    request_count int not null default 0,
    requested_at timestamptz,
    -- Whether the event is in the log now.
    arrived bool not null default false,
    primary key (source, provider_id)
);
create index redelivery_requests_open on hooks_relay.redelivery_requests (source, delivered_at)
    where not arrived and request_count < 3;
