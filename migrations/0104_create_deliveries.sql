-- Subscriptions, deliveries and attempts. services/push-worker/README.md states the invariants.
-- Ids have the collation "C", which sorts them by age and is the fastest to compare.

insert into hooks_relay.schema_versions (version, oldest_build) values (104, 104);

-- The `version` of the protocol by which workers claim and record. Each of their statements does
-- nothing if the worker's own version is lower. Raise it when the meaning of a claim changes.
create table hooks_relay.claim_protocol (
    singleton bool primary key default true check (singleton),
    version int not null
);
insert into hooks_relay.claim_protocol (version) values (2);

-- Subscriptions -----------------------------------------------------------------------------------

-- The definition of a subscription, which only operators change.
create table hooks_relay.subscriptions (
    id text collate "C" primary key,
    -- The subscription has a unique `name`, and delivers its source's events to `url`.
    name text not null check (length(name) between 1 and 200),
    source text not null,
    url text not null check (length(url) between 1 and 2048),
    -- The setting `where` (shared/filter/README.md). Null matches all events.
    filter jsonb,

    -- How requests are signed: `hooks`, `standard_webhooks`, or a preset's name.
    signing text not null default 'hooks',
    -- The signing `secret`. After a change, requests are also signed with `previous_secret` until
    -- `previous_secret_until`. Both are encrypted with AES-256-GCM, which also authenticates the
    -- subscription's id and the name of the column. Deleting the subscription empties them.
    secret bytea not null,
    previous_secret bytea,
    previous_secret_until timestamptz,
    -- Whether to renew the provider's signature when its SDK would find it too old.
    renew_signatures bool not null default true,
    -- Whether requests keep the provider's method (`preserve_method`), path (`preserve_path`) and
    -- credentials (`forward_credentials`), and the headers of proxies (`keep_proxy_headers`).
    preserve_method bool not null default false,
    preserve_path bool not null default false,
    forward_credentials bool not null default false,
    keep_proxy_headers bool not null default false,
    -- The chat service for which alerts are worded. Only for `hooks.system`.
    format text not null default 'auto'
        check (format in ('auto', 'json', 'slack', 'discord', 'teams', 'google_chat')),
    -- `EncryptedSettings` as JSON, encrypted like `secret`. Null if none of them is set.
    encrypted_settings bytea,
    -- Which of those settings are set, for readers that may not or cannot decrypt them.
    encrypted_names text[] not null default '{}'
        check (encrypted_names <@ array['headers', 'basic_auth', 'oauth2', 'tls', 'transform']),

    -- The limits on concurrent requests (`max_in_flight`) and on requests per second (`rate`).
    max_in_flight int not null default 256 check (max_in_flight between 1 and 1000),
    rate real check (rate > 0),
    -- How long to wait for a response. Null means `push.attempt_timeout`.
    timeout interval check (timeout between '1 second' and '1 hour'),
    -- The statuses that count as a success besides 2xx.
    success_statuses int[] not null default '{}'
        check (200 <= all(success_statuses) and 599 >= all(success_statuses)),
    -- The retry schedule. Null means `push.retry`.
    retry jsonb,
    -- How much of each response's body is stored with its attempt.
    recorded_response_bytes int not null default 0
        check (recorded_response_bytes between 0 and 1024),

    -- Whether all events are sent one at a time, in the order of the log.
    ordered bool not null default false,
    -- Events that are equal in these fields are sent one at a time, in the order of the log.
    ordering_key text[],
    -- How long a delivery waits for a newer event with the same key, which replaces it (ADR 51).
    debounce interval check (debounce between '1 second' and '1 hour'),
    -- Whether later events are still sent in order after a delivery was given up.
    on_failure text not null default 'continue' check (on_failure in ('continue', 'stop')),

    -- The subscription was `created_by` this actor, as the audit log names it. `declared` says
    -- whether `subscriptions apply` has created it, because `--prune` deletes no others.
    created_by text not null,
    declared bool not null default false,
    created_at timestamptz not null default now(),
    -- When its settings last changed.
    updated_at timestamptz not null default now(),
    deleted_at timestamptz,

    check ((previous_secret is null) = (previous_secret_until is null)),
    constraint encrypted_settings_have_names
        check ((encrypted_settings is null) = (encrypted_names = '{}')),
    constraint debounce_is_not_ordered check (debounce is null or not ordered)
);
-- The name of a deleted subscription can be used again.
create unique index subscriptions_name on hooks_relay.subscriptions (name) where deleted_at is null;
create index subscriptions_by_source on hooks_relay.subscriptions (source);
create index subscriptions_deleted on hooks_relay.subscriptions (deleted_at)
    where deleted_at is not null;
create index subscriptions_debounced on hooks_relay.subscriptions (id)
    where debounce is not null and deleted_at is null;

-- The status of a subscription, called its *cursor row*. Every claim and every operator's action
-- locks this row first, so that only one of them works on a subscription at a time.
create table hooks_relay.subscription_cursors (
    subscription_id text collate "C" primary key
        references hooks_relay.subscriptions (id) on delete cascade,
    source text not null,
    -- Every event up to this sequence has got a delivery or was skipped. A later event can have a
    -- delivery too: after a replay, or because it was tried first (ADR 21).
    cursor bigint not null check (cursor >= 0),

    -- The `state` was set at `state_at` by the actor `state_by`, for `state_reason`. Only operators
    -- pause a subscription, but a worker can disable it too.
    state text not null default 'active'
        check (state in ('active', 'paused', 'disabled', 'deleted')),
    state_reason text,
    state_by text,
    state_at timestamptz not null default now(),
    -- Whether only an administrator may resume it, even if a worker has disabled it since.
    paused_by_admin bool not null default false,
    -- No request starts before `held_until`, because the bulk actions whose random ids are in
    -- `held_by` are between two of their transactions.
    held_until timestamptz,
    held_by uuid[],
    -- When an operator last cancelled deliveries or skipped events, which is no repair (ADR 54).
    cancelled_at timestamptz,
    -- A worker has quarantined the subscription because of the database's `quarantine_error`. This
    -- report ends at `quarantine_expires_at`, unless the worker renews it.
    quarantine_error text,
    quarantine_expires_at timestamptz,

    -- When a claim last took a delivery. Workers prefer the subscription that has waited longest.
    last_claimed_at timestamptz not null default 'epoch',
    -- When a claim last took a delivery for its first attempt.
    last_new_at timestamptz not null default 'epoch',
    -- At `rate_at`, the setting `rate` still allowed `rate_left` requests.
    rate_left real not null default 1,
    rate_at timestamptz not null default now(),

    -- Identifies the filter and the ordering key, and changes with either. Null without both.
    filter_id uuid,
    -- When the filter had last been applied to all events. The cursor follows about a second later.
    caught_up_at timestamptz,
    -- How many events in a row the filter has excluded, up to the cursor.
    unmatched bigint not null default 0,

    -- The health of the receiver. Either its `last_attempt_succeeded`, or it has had
    -- `consecutive_failures`, beginning at `failing_since`.
    last_attempt_succeeded bool not null default false,
    consecutive_failures int not null default 0,
    failing_since timestamptz,
    -- The last failure while it is failing: `last_failure_at`, `last_status` and `last_error`.
    last_failure_at timestamptz,
    last_status int,
    last_error text,
    -- The last success that followed a failure, or else the first success.
    recovered_at timestamptz,
    -- The last success that followed five minutes of failures.
    outage_ended_at timestamptz,
    -- While the receiver is down: when to probe it (`probe_at`), and if the last `probe_failed`.
    probe_at timestamptz,
    probe_failed bool not null default false,

    -- The window (ADR 21) allows `window_size` concurrent requests. It was last reduced for
    -- `window_reason`, and a claim last filled it at `window_full_at`.
    window_size int not null default 10 check (window_size >= 1),
    window_reason text check (
        window_reason in ('rate_limited', 'server_errors', 'no_response', 'slow', 'recovering')),
    window_full_at timestamptz,
    -- Increases with every new size or pause. A worker writes the window only if this is unchanged.
    window_version bigint not null default 0,
    -- How the receiver behaves at a window of 10: a success takes `baseline_seconds`, and
    -- `baseline_failures` is the share of failures. They are measured again after `baseline_until`.
    baseline_seconds float8,
    baseline_failures float8,
    baseline_until timestamptz,
    -- No request starts before `backoff_until`. The next pause is twice `backoff_seconds`.
    backoff_until timestamptz,
    backoff_seconds float8 not null default 0
) with (fillfactor = 50, autovacuum_vacuum_scale_factor = 0, autovacuum_vacuum_threshold = 2000);
-- Finds the subscriptions that a new event concerns. No index may contain `cursor`, because it
-- changes with every claim.
create index subscription_cursors_by_source on hooks_relay.subscription_cursors (source, filter_id);
create index subscription_cursors_filtered on hooks_relay.subscription_cursors (subscription_id)
    where filter_id is not null;
create index subscription_cursors_to_probe on hooks_relay.subscription_cursors (probe_at)
    where probe_at is not null and failing_since is not null and state = 'active';

-- Deliveries --------------------------------------------------------------------------------------

-- One event for one subscription.
create table hooks_relay.deliveries (
    id text collate "C" primary key,
    subscription_id text collate "C" not null,
    source text not null,
    sequence bigint not null,
    received_at timestamptz not null,
    created_at timestamptz not null default now(),

    -- A delivery is `processing` while it is claimed, and `failed` once it has been given up.
    state text not null
        check (state in ('pending', 'processing', 'delivered', 'failed', 'cancelled')),
    -- When it was delivered, given up or cancelled.
    completed_at timestamptz,
    -- Why it was given up.
    failure text check (failure in ('exhausted', 'gone', 'expired', 'lost_claims')),
    -- When it is due (`next_attempt_at`), and why then (`due_reason`). It has no due time while it
    -- waits behind the head of its ordering key, or if it has ended without becoming the head.
    next_attempt_at timestamptz,
    due_reason text not null default 'new'
        check (due_reason in ('new', 'schedule', 'retry_after', 'replay', 'released')),

    -- The claim: its fencing token (`claim_token`), the end of its lease (`claim_expires_at`), and
    -- the name of the worker (`claimed_by`).
    claim_token uuid,
    claim_expires_at timestamptz,
    claimed_by text,
    -- How many leases in a row have ended without a result.
    lost_claims int not null default 0 check (lost_claims >= 0),

    -- All recorded requests. It only increases, and so numbers the rows of the table `attempts`.
    attempts int not null default 0 check (attempts >= 0),
    -- The current retry cycle has had `cycle_attempts` requests by the claim's owner, and `unsent`
    -- failures without a request. The retry schedule limits their sum, `retry_budget_used()`.
    cycle_attempts int not null default 0 check (cycle_attempts between 0 and attempts),
    unsent int not null default 0 check (unsent >= 0),
    -- `unsent_total` counts those failures in all cycles, and `unsent_history` has the newest 20.
    -- `unsent_reason` is set if one has followed the last request.
    unsent_total int not null default 0,
    unsent_history jsonb,
    unsent_reason text check (length(unsent_reason) <= 500),

    -- Whether a replay, an operator's retry or a provider's redelivery has queued it.
    replayed bool not null default false,
    -- Whether an administrator has replayed the event to a subscription of another source.
    from_other_source bool not null default false,
    -- Whether the event was erased. Workers then record attempts without their response and error.
    erased bool not null default false,
    -- The `filter_id` of the filter that the event has matched. Null if there was no filter, or it
    -- was ignored.
    matched_filter_id uuid,
    -- When a script last cancelled the delivery. That is the reason for its state while this equals
    -- `completed_at`, so a replay need not reset it.
    script_cancelled_at timestamptz,

    -- The hash of the subscription's id and the event's ordering key (ADR 37). Null if the event
    -- has no key, or was erased.
    key_hash uuid,
    -- When the `Retry-After` of its last attempt ends, or that of a delivery which it has replaced.
    retry_after_until timestamptz,
    -- With `debounce` (ADR 51), when its wait for newer events ends. Null for a replay.
    period_ends_at timestamptz,
    -- The sequence of the newer event for which this delivery was cancelled.
    replaced_by bigint,
    -- How many deliveries this one replaced when it was created. A trigger sets it, so that the
    -- insert can return it for the worker's metric.
    replaced_count int,
    -- The deliveries that this one has replaced had `key_failures` since `key_failing_since`.
    key_failures int,
    key_failing_since timestamptz,

    constraint only_keys_wait check (
        next_attempt_at is not null or completed_at is not null
        or state = 'pending' and key_hash is not null),
    constraint processing_has_a_token check ((state = 'processing') = (claim_token is not null)),
    constraint processing_has_a_lease
        check ((state = 'processing') = (claim_expires_at is not null)),
    constraint terminal_is_completed
        check ((state in ('delivered', 'failed', 'cancelled')) = (completed_at is not null)),
    constraint failed_has_a_reason check ((state = 'failed') = (failure is not null)),
    -- Makes a second fan-out of the same event harmless.
    unique (subscription_id, source, sequence)
) with (
    fillfactor = 70, autovacuum_vacuum_scale_factor = 0.01, autovacuum_vacuum_threshold = 1000,
    autovacuum_vacuum_cost_delay = 0
);
-- For claims. A delivery whose lease has ended is simply due again, so nothing has to sweep.
create index deliveries_due
    on hooks_relay.deliveries (subscription_id, (coalesce(claim_expires_at, next_attempt_at)))
    where state in ('pending', 'processing');
-- Counts the open requests without reading the deliveries that wait for a retry.
create index deliveries_processing on hooks_relay.deliveries (subscription_id, claim_expires_at)
    where state = 'processing';
-- These three are small, because the fan-out creates its deliveries already claimed.
create index deliveries_pending on hooks_relay.deliveries (subscription_id, received_at, sequence)
    where state = 'pending';
create index deliveries_new on hooks_relay.deliveries (subscription_id, next_attempt_at)
    where state = 'pending' and cycle_attempts + unsent = 0;
create index deliveries_lost on hooks_relay.deliveries (subscription_id, claim_expires_at)
    where lost_claims > 0 and state = 'processing';
-- The open deliveries of an ordering key: first its one head, and then the others in order.
create unique index deliveries_order on hooks_relay.deliveries (
    key_hash, (case when next_attempt_at is null then sequence else 0 end)
) where key_hash is not null and completed_at is null;
-- For listing and retrying the deliveries that were given up.
create index deliveries_failed on hooks_relay.deliveries (id) where state = 'failed';
create index deliveries_failed_by_subscription on hooks_relay.deliveries (subscription_id, id)
    where state = 'failed';
create index deliveries_from_other_sources on hooks_relay.deliveries (source, subscription_id)
    where from_other_source;
-- For deleting old history, which reads only old rows.
create index deliveries_created on hooks_relay.deliveries using brin (created_at)
    with (autosummarize = on, pages_per_range = 16);

-- Each `key_hash` whose head the next claim may have to advance. A key can be listed twice, because
-- a unique index would make the recording of results wait for claims.
create table hooks_relay.changed_keys (
    subscription_id text collate "C" not null,
    key_hash uuid not null
) with (
    autovacuum_vacuum_scale_factor = 0, autovacuum_vacuum_threshold = 2000, vacuum_truncate = false
);
-- Without this, a publication of all tables would forbid deletes.
alter table hooks_relay.changed_keys replica identity full;
create index changed_keys_by_subscription on hooks_relay.changed_keys (subscription_id, key_hash);

-- The deliveries that have got 410 Gone since their subscription's last success. Five disable it,
-- and are then deleted. The cursor row has no such count, because a success must not lock that row.
create table hooks_relay.gone_deliveries (
    subscription_id text collate "C" not null
        references hooks_relay.subscription_cursors on delete cascade,
    delivery_id text collate "C" not null,
    primary key (subscription_id, delivery_id)
);

-- The events that a subscription has skipped because somebody cancelled its backlog at
-- `cancelled_at`. They have no deliveries. Rows expire with `push.history`, as deliveries do.
create table hooks_relay.cancelled_backlogs (
    subscription_id text collate "C" not null,
    -- The range excludes `after_sequence` and includes `last_sequence`.
    after_sequence bigint not null,
    last_sequence bigint not null check (last_sequence > after_sequence),
    cancelled_at timestamptz not null default now(),
    primary key (subscription_id, last_sequence)
);

-- Attempts ----------------------------------------------------------------------------------------

-- One HTTP request. The trigger `delete_attempts` takes the place of a foreign key. The table is
-- large and loses rows all the time, so it is vacuumed early.
create table hooks_relay.attempts (
    delivery_id text collate "C" not null,
    -- Attempts are numbered without gaps, under the lock of their delivery.
    number int not null check (number > 0),
    -- The token of its claim, which keeps an attempt from being recorded twice.
    claim_token uuid not null,
    -- The request began at `started_at`, and ended after `duration_ms` with this `outcome`.
    started_at timestamptz not null,
    duration_ms int not null check (duration_ms >= 0),
    outcome text not null check (outcome in (
        'succeeded', 'gone', 'http_error', 'timeout', 'network_error', 'not_allowed', 'unsendable'
    )),
    -- The HTTP status, if there was a response.
    status int check (status between 100 and 999),
    -- The `error` in words. `error_kind` is the cause of a network error, if that is known.
    error text check (length(error) <= 500),
    error_kind text check (error_kind in ('dns', 'connection_refused', 'tls', 'connection_closed')),
    -- An extract of the `response`, if the subscription records responses. Responses that name the
    -- same error have the same `error_key` (ADR 61).
    response bytea check (length(response) <= 1024),
    error_key bigint,
    -- The receiver's scheme, host and path, but never the query.
    url text not null check (length(url) <= 2048),
    -- Whether the provider's signature was renewed. Null if it needed no renewal or can't get one.
    signature text
        check (signature in ('renewed', 'secret_missing', 'secret_unreadable', 'secret_revoked')),
    -- The `worker` that sent it. The attempt is `late` if that worker had lost its claim.
    worker text not null,
    late bool not null,
    primary key (delivery_id, number)
) with (autovacuum_vacuum_scale_factor = 0.02);

-- The attempts that ended in a period of `minutes` from `starts_at`, for one bar of a plot
-- (ADR 41). Idle periods have no row. An empty `source` or `subscription_id` means the sum of all.
create table hooks_relay.attempt_totals (
    source text collate "C" not null,
    subscription_id text collate "C" not null,
    minutes int not null,
    starts_at timestamptz not null,
    -- How many attempts `succeeded` and `failed`, and how many failures were `unsent`.
    succeeded bigint not null,
    failed bigint not null,
    unsent bigint not null,
    -- The total duration of the attempts.
    seconds double precision not null,
    -- Their events arrived between `first_received_at` and `last_received_at`. A bar links to that
    -- part of the list of events.
    first_received_at timestamptz not null,
    last_received_at timestamptz not null,
    primary key (source, subscription_id, minutes, starts_at)
) with (fillfactor = 70);

-- The `number` of the last batch that each `worker` has added to `attempt_totals`, at `added_at`,
-- so that no batch is added twice. Each process numbers its batches from 1.
create table hooks_relay.counted_batches (
    worker text primary key,
    number bigint not null,
    added_at timestamptz not null
);

-- Operators' test requests, for an hour. They are neither events nor deliveries.
create table hooks_relay.subscription_tests (
    id text primary key,
    subscription_id text collate "C" not null
        references hooks_relay.subscriptions (id) on delete cascade,
    -- The inspector added the row at `requested_at`, and a worker took it at `started_at`.
    requested_at timestamptz not null default clock_timestamp(),
    started_at timestamptz,
    -- As in `attempts`: `duration_ms`, `outcome`, `status`, `error`, `error_kind` and `response`.
    duration_ms int,
    outcome text check (outcome in (
        'succeeded', 'gone', 'http_error', 'timeout', 'network_error', 'not_allowed', 'unsendable'
    )),
    status int,
    error text check (length(error) <= 500),
    error_kind text check (error_kind in ('dns', 'connection_refused', 'tls', 'connection_closed')),
    response bytea check (length(response) <= 1024),
    -- The error with what only administrators may see, such as a token server's description.
    admin_error text check (length(admin_error) <= 500),
    -- Whether the request had the signature of the source's provider.
    has_provider_signature bool not null default false
);
