-- The schema that `hooksctl migrate` of 1.2.0 creates: its SQL files in their order, without
-- comments. Never change it. `PREFIX_` stands for the prefix of the roles.
create table hooks_relay.repeatable_files (
    path text primary key, checksum text not null, applied_at timestamptz not null default now());
create table hooks_relay.migration_history (
    version int4 primary key, name varchar(255), applied_on varchar(255), checksum varchar(255));
insert into hooks_relay.migration_history values (1, 'create_log', '2027-01-01T00:00:00Z', '1');
create or replace function hooks_relay.current_timeline()
    returns text
    language plpgsql volatile as $$
begin
    if current_setting('neon.timeline_id', true) <> '' then
        return 'neon/' || current_setting('neon.timeline_id');
    end if;
    return left(pg_walfile_name(pg_current_wal_lsn()), 8);
exception when others then
    return null;
end
$$;
do $$
begin
    if hooks_relay.current_timeline() like 'neon/%'
        and to_regclass('hooks_relay.log_state') is not null
    then
        lock table hooks_relay.log_state;
        update hooks_relay.log_state
        set timeline = hooks_relay.current_timeline()
        where timeline is null or timeline not like 'neon/%';
    end if;
end
$$;
create or replace function hooks_relay.create_events_partition(day date)
    returns bool
    language plpgsql as $$
declare
    name text := 'events_' || to_char(day, 'YYYYMMDD');
    lower timestamptz := day::timestamp at time zone 'UTC';
    upper timestamptz := (day + 1)::timestamp at time zone 'UTC';
    reader text;
begin
    if to_regclass('hooks_relay.' || name) is not null then
        return false;
    end if;
    execute format(
        'create table hooks_relay.%I (like hooks_relay.events '
            'including defaults including constraints including storage including compression)',
        name);
    execute format(
        'alter table hooks_relay.%I '
            'add constraint %I check (received_at >= %L and received_at < %L)',
        name, name || '_range', lower, upper);
    execute format(
        'alter table hooks_relay.events '
            'attach partition hooks_relay.%I for values from (%L) to (%L)',
        name, lower, upper);
    execute format('alter table hooks_relay.%I drop constraint %I', name, name || '_range');
    for reader in
        select service_role.rolname
        from pg_class parent,
            pg_roles service_role,
            substring(pg_get_userbyid(parent.relowner) from '^(.*)_owner$') as prefix
        where parent.oid = 'hooks_relay.events'::regclass
            and service_role.rolname in (prefix || '_ingest', prefix || '_push_worker')
            and has_table_privilege(service_role.oid, parent.oid, 'select')
    loop
        execute format('grant select on hooks_relay.%I to %I', name, reader);
    end loop;
    return true;
end
$$;
create or replace function hooks_relay.lock_for_migration(variadic relations regclass[])
    returns void
    language plpgsql set lock_timeout = '50s' as $$
declare
    names text := array_to_string(relations, ', ');
begin
    execute format('lock table %s in share update exclusive mode', names);
    set local lock_timeout = '200ms';
    for attempt in 1 .. 100 loop
        begin
            execute format('lock table %s', names);
            return;
        exception when lock_not_available then
            perform pg_sleep(0.3);
        end;
    end loop;
    raise lock_not_available;
exception when lock_not_available then
    raise 'a long transaction is using %; end it, then migrate again', names;
end
$$;
revoke execute on function hooks_relay.lock_for_migration from public;
create or replace function hooks_relay.has_keys(ordering_key text[], latest_only interval)
    returns bool
    language sql immutable
    return ordering_key is not null or latest_only is not null;
create table hooks_relay.schema_versions (
    version int primary key,
    oldest_build int not null check (oldest_build <= version),
    applied_at timestamptz not null default now(),
    completed_at timestamptz
);
insert into hooks_relay.schema_versions (version, oldest_build) values (1, 1);
create table hooks_relay.service_instances (
    id uuid primary key,
    service text not null,
    version text not null,
    config_hash text not null,
    started_at timestamptz not null,
    seen_at timestamptz not null,
    max_connections bigint,
    revision bigint
);
create table hooks_relay.last_maintenance (
    singleton bool primary key default true check (singleton),
    completed_at timestamptz not null,
    late_at timestamptz not null
);
create table hooks_relay.log_state (
    singleton bool primary key default true check (singleton),
    timeline text,
    floor bigint not null default 0
);
insert into hooks_relay.log_state (timeline) values (hooks_relay.current_timeline());
create table hooks_relay.source_heads (
    source text primary key,
    last_sequence bigint not null default 0 check (last_sequence >= 0),
    last_received_at timestamptz not null default 'epoch'
) with (fillfactor = 20, autovacuum_vacuum_scale_factor = 0, autovacuum_vacuum_threshold = 2000);
insert into hooks_relay.source_heads (source) values ('hooks.system');
create table hooks_relay.sequence_gaps (
    source text not null,
    numbers int8range not null,
    primary key (source, numbers)
);
create table hooks_relay.events (
    source text not null,
    sequence bigint not null check (sequence > 0),
    received_at timestamptz not null,
    event_id text not null,
    dedupe_key bytea not null,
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
    verified_scheme bigint,
    erased_at timestamptz,
    primary key (source, sequence, received_at)
) partition by range (received_at);
create index events_by_provider_id on hooks_relay.events (source, provider_id) where provider_id is not null;
create index events_by_dedupe_prefix on hooks_relay.events (substr(dedupe_key, 1, 7));
do $$
begin
    alter table hooks_relay.events alter column body set compression lz4;
    alter table hooks_relay.events alter column headers set compression lz4;
exception when feature_not_supported then
    raise notice 'this server has no lz4: bodies are compressed with pglz';
end
$$;
create table hooks_relay.event_days (
    source text not null,
    day date not null,
    first_sequence bigint not null,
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
create table hooks_relay.erasure_revision (
    singleton bool primary key default true check (singleton),
    change_id uuid not null default gen_random_uuid()
);
insert into hooks_relay.erasure_revision default values;
create table hooks_relay.erased_events (
    source text not null,
    sequence bigint not null,
    day date not null,
    key_needed_until timestamptz,
    primary key (source, sequence),
    foreign key (source, day) references hooks_relay.event_days on update cascade on delete cascade
);
create index erased_events_with_key on hooks_relay.erased_events (key_needed_until) where key_needed_until is not null;
create table hooks_relay.listeners (
    id uuid primary key,
    instance uuid not null,
    token_id uuid not null,
    source text not null,
    since timestamptz not null,
    cursor bigint not null,
    seen_at timestamptz not null
) with (fillfactor = 50);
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
insert into hooks_relay.schema_versions (version, oldest_build) values (2, 2);
create table hooks_relay.sources (
    name text primary key,
    retention interval,
    paused bool not null default false,
    resumed_at timestamptz,
    credentials text[] not null default '{}',
    scheme_headers text[] not null default '{}',
    renew_after jsonb not null default '{}',
    expect_every interval,
    expected_since timestamptz,
    expects_handshake bool not null default false,
    handshake_opened_at timestamptz not null default clock_timestamp(),
    verifier text,
    settings jsonb not null default '{}',
    created_at timestamptz,
    deleted_at timestamptz,
    version uuid not null default gen_random_uuid(),
    secrets_revoked_at timestamptz,
    problem text
);
create index paused_sources on hooks_relay.sources (name) where paused;
create table hooks_relay.source_revision (
    singleton bool primary key default true check (singleton),
    revision bigint not null default 0,
    change_id uuid not null default gen_random_uuid()
);
insert into hooks_relay.source_revision default values;
create table hooks_relay.source_secrets (
    source text primary key,
    captured bytea,
    captured_at timestamptz not null default clock_timestamp(),
    renewable_until timestamptz,
    for_renewal bytea,
    configured_at timestamptz not null default '-infinity',
    signing bytea[] not null default '{}',
    signing_until timestamptz[] not null default '{}',
    verify_token bytea,
    recover_key bytea,
    constraint each_secret_has_an_expiry check (cardinality(signing) = cardinality(signing_until))
);
create table hooks_relay.handshakes (
    id bigint generated always as identity primary key,
    source text not null,
    at timestamptz not null default clock_timestamp(),
    kind text not null,
    outcome text not null
);
create index handshakes_by_source on hooks_relay.handshakes (source, id desc);
create table hooks_relay.rejected_requests (
    id bigint generated always as identity primary key,
    source text not null,
    at timestamptz not null default clock_timestamp(),
    verdict text not null,
    status int not null,
    certain bool not null,
    reasons text[] not null,
    method text not null,
    target bytea not null,
    headers bytea not null,
    remote_addr inet,
    body bytea not null,
    body_bytes bigint not null
);
create index rejected_requests_by_source on hooks_relay.rejected_requests (source, id desc);
create index rejected_requests_by_age on hooks_relay.rejected_requests (at);
create table hooks_relay.source_rejections (
    source text primary key,
    requests bigint not null,
    first_at timestamptz not null,
    last_at timestamptz not null,
    last_status int not null,
    last_reason text not null,
    total bigint not null
);
create table hooks_relay.rejection_minutes (
    source text not null references hooks_relay.source_rejections (source) on delete cascade,
    minute timestamptz not null,
    total_before bigint not null,
    primary key (source, minute)
);
create table hooks_relay.unknown_sources (
    name text primary key check (length(name) <= 64),
    requests bigint not null,
    last_at timestamptz not null
);
create table hooks_relay.duplicates (
    source text not null,
    sequence bigint not null,
    received_at timestamptz not null,
    count bigint not null,
    latest timestamptz[] not null,
    redelivered_at timestamptz[] not null default '{}',
    primary key (source, sequence)
);
create table hooks_relay.recoveries (
    source text primary key,
    checked_until timestamptz not null default clock_timestamp(),
    began_at timestamptz,
    cursor text,
    is_manual bool not null default false,
    unstored_pages text[] not null default '{}',
    ran_at timestamptz,
    report jsonb,
    not_before timestamptz,
    problem text,
    request_id text,
    requested_at timestamptz,
    request_since timestamptz,
    request_dry_run bool,
    result_request_id text,
    result_at timestamptz,
    result jsonb
);
create table hooks_relay.redelivery_requests (
    source text not null,
    provider_id text not null,
    attempt text not null,
    delivered_at timestamptz not null,
    request_count int not null default 0,
    requested_at timestamptz,
    arrived bool not null default false,
    primary key (source, provider_id)
);
create index redelivery_requests_open on hooks_relay.redelivery_requests (source, delivered_at)
    where not arrived and request_count < 3;
create table hooks_relay.outboxes (
    name text primary key,
    seen_at timestamptz not null,
    problem text,
    healthy_at timestamptz not null default now()
);
insert into hooks_relay.schema_versions (version, oldest_build) values (3, 3);
create table hooks_relay.users (
    id uuid primary key,
    email text not null check (length(email) between 3 and 254),
    name text not null check (length(name) between 1 and 200),
    role text not null check (role in ('admin', 'operator', 'member')),
    scopes text[] not null default '{}',
    password_hash text not null,
    created_at timestamptz not null default now(),
    deactivated_at timestamptz,
    oidc_issuer text,
    oidc_subject text,
    verified_at timestamptz,
    verified_until timestamptz
);
create unique index users_email on hooks_relay.users (lower(email));
create unique index users_oidc on hooks_relay.users (oidc_issuer, oidc_subject);
create table hooks_relay.oidc_policy (
    only_row bool primary key default true check (only_row),
    required_issuer text
);
insert into hooks_relay.oidc_policy default values;
create table hooks_relay.sessions (
    id uuid primary key,
    user_id uuid not null references hooks_relay.users (id) on delete cascade,
    secret_hash bytea not null check (length(secret_hash) = 32),
    created_at timestamptz not null default now(),
    last_used_at timestamptz not null default now(),
    expires_at timestamptz not null,
    address inet,
    user_agent text not null default '' check (length(user_agent) <= 256)
);
create index sessions_by_user on hooks_relay.sessions (user_id);
create index sessions_expiry on hooks_relay.sessions (expires_at);
create table hooks_relay.known_browsers (
    user_id uuid not null references hooks_relay.users (id) on delete cascade,
    secret_hash bytea not null check (length(secret_hash) = 32),
    signed_in_at timestamptz not null default now(),
    primary key (user_id, secret_hash)
);
create table hooks_relay.tokens (
    id uuid primary key,
    name text not null check (length(name) between 1 and 200),
    kind text not null check (kind in ('listener', 'pat', 'publish')),
    scopes text[] not null,
    secret_hash bytea not null unique check (length(secret_hash) = 32),
    owner_id uuid references hooks_relay.users (id),
    created_by uuid references hooks_relay.users (id),
    created_at timestamptz not null default now(),
    expires_at timestamptz,
    revoked_at timestamptz,
    last_used_at timestamptz
);
create index tokens_by_owner on hooks_relay.tokens (owner_id) where owner_id is not null;
create index tokens_by_creator on hooks_relay.tokens (created_by) where owner_id is null;
create table hooks_relay.invites (
    id uuid primary key,
    code_hash bytea not null unique check (length(code_hash) = 32),
    role text not null check (role in ('admin', 'operator', 'member')),
    scopes text[] not null default '{}',
    created_by uuid references hooks_relay.users (id),
    created_by_token uuid,
    connects_user uuid references hooks_relay.users (id),
    bootstrap bool not null default false,
    created_at timestamptz not null default now(),
    expires_at timestamptz not null,
    consumed_at timestamptz,
    consumed_by uuid references hooks_relay.users (id),
    check ((consumed_at is null) = (consumed_by is null) or bootstrap)
);
create table hooks_relay.oidc_requests (
    cookie_hash bytea primary key check (length(cookie_hash) = 32),
    invite_id uuid references hooks_relay.invites (id) on delete cascade,
    session_id uuid references hooks_relay.sessions (id) on delete cascade,
    email text,
    next_path text not null,
    expires_at timestamptz not null,
    check (invite_id is null or session_id is null)
);
create table hooks_relay.pairings (
    id uuid primary key,
    device_hash bytea not null unique check (length(device_hash) = 32),
    user_code text not null unique,
    state text not null default 'pending' check (state in ('pending', 'approved', 'denied', 'done')),
    requested_scopes text[] not null,
    granted_scopes text[],
    user_id uuid references hooks_relay.users (id) on delete cascade,
    created_at timestamptz not null default now(),
    expires_at timestamptz not null,
    address inet,
    user_agent text not null default '' check (length(user_agent) <= 256),
    check ((state in ('approved', 'done')) = (granted_scopes is not null and user_id is not null))
);
create table hooks_relay.audit (
    id bigint generated always as identity primary key,
    at timestamptz not null default clock_timestamp(),
    actor text not null,
    action text not null,
    subject text not null,
    affected bigint not null default 1,
    details jsonb,
    outcome text not null default 'done' check (outcome in ('done', 'rejected')),
    user_id uuid,
    token_id uuid,
    session_id uuid,
    address inet,
    request_id text
);
create index audit_by_subject on hooks_relay.audit (subject, id desc);
create index audit_by_action on hooks_relay.audit (action, id desc);
create index audit_by_age on hooks_relay.audit (at);
create table hooks_relay.rate_limits (
    key text primary key,
    full_at timestamptz not null
);
create table hooks_relay.idempotency_keys (
    key_hash bytea primary key check (length(key_hash) = 32),
    request_hash bytea not null check (length(request_hash) = 32),
    status int,
    response bytea,
    created_at timestamptz not null default now(),
    check ((status is null) = (response is null))
);
create table hooks_relay.search_terms (
    source text not null,
    slice smallint not null,
    last_sequence bigint not null,
    terms bytea not null,
    format smallint not null constraint search_terms_format check (format = 3),
    primary key (source, slice, last_sequence)
) with (autovacuum_vacuum_scale_factor = 0.02, toast.autovacuum_vacuum_scale_factor = 0.02);
create table hooks_relay.samples (
    series text not null,
    subject text not null,
    at timestamptz not null,
    value double precision not null,
    primary key (series, subject, at)
);
create index samples_at on hooks_relay.samples using brin (at);
insert into hooks_relay.schema_versions (version, oldest_build) values (4, 4);
create table hooks_relay.claim_protocol (
    singleton bool primary key default true check (singleton),
    version int not null
);
insert into hooks_relay.claim_protocol (version) values (1);
create table hooks_relay.push_subscriptions (
    id text collate "C" primary key,
    name text not null check (length(name) between 1 and 200),
    source text not null,
    url text not null check (length(url) between 1 and 2048),
    filter jsonb,
    signing text not null default 'hooks',
    resign bool not null default true,
    format text not null default 'auto' check (format in ('auto', 'json', 'slack', 'discord', 'teams', 'google_chat')),
    secret bytea not null,
    previous_secret bytea,
    previous_secret_until timestamptz,
    max_in_flight int not null default 256 check (max_in_flight between 1 and 1000),
    rate real check (rate > 0),
    ordered bool not null default false,
    ordering_key text[],
    on_failure text not null default 'park' check (on_failure in ('park', 'stop')),
    preserve_method bool not null default false,
    forward_credentials bool not null default false,
    keep_proxy_headers bool not null default false,
    record_response int not null default 0 check (record_response between 0 and 1024),
    success_statuses int[] not null default '{}' check (200 <= all(success_statuses) and 599 >= all(success_statuses)),
    retry jsonb,
    created_at timestamptz not null default now(),
    created_by text not null,
    declared bool not null default false,
    updated_at timestamptz not null default now(),
    deleted_at timestamptz,
    preserve_path bool not null default false,
    encrypted_settings bytea,
    encrypted_names text[] not null default '{}'
        check (encrypted_names <@ array['headers', 'basic_auth', 'oauth2', 'tls', 'transform']),
    constraint encrypted_settings_have_names check ((encrypted_settings is null) = (encrypted_names = '{}')),
    check ((previous_secret is null) = (previous_secret_until is null))
);
create unique index push_subscriptions_name on hooks_relay.push_subscriptions (name) where deleted_at is null;
create index push_subscriptions_by_source on hooks_relay.push_subscriptions (source);
create index push_subscriptions_deleted on hooks_relay.push_subscriptions (deleted_at) where deleted_at is not null;
create table hooks_relay.subscription_cursors (
    subscription_id text collate "C" primary key references hooks_relay.push_subscriptions (id) on delete cascade,
    source text not null,
    cursor bigint not null check (cursor >= 0),
    state text not null default 'active' check (state in ('active', 'paused', 'disabled', 'deleted')),
    state_reason text,
    state_by text,
    paused_by_admin bool not null default false,
    state_at timestamptz not null default now(),
    last_claimed_at timestamptz not null default 'epoch',
    last_new_at timestamptz not null default 'epoch',
    window_full_at timestamptz,
    rate_left real not null default 1,
    rate_at timestamptz not null default now(),
    filter_id uuid,
    caught_up_at timestamptz,
    unmatched bigint not null default 0,
    last_attempt_succeeded bool not null default false,
    consecutive_failures int not null default 0,
    failing_since timestamptz,
    last_failure_at timestamptz,
    last_status int,
    last_error text,
    recovered_at timestamptz,
    outage_ended_at timestamptz,
    probe_at timestamptz,
    probe_failed bool not null default false,
    window_size int not null default 10 check (window_size >= 1),
    window_reason text
        check (window_reason in ('rate_limited', 'server_errors', 'no_response', 'slow', 'recovering')),
    window_version bigint not null default 0,
    baseline_seconds float8,
    baseline_failures float8,
    baseline_until timestamptz,
    backoff_until timestamptz,
    backoff_seconds float8 not null default 0
) with (fillfactor = 50, autovacuum_vacuum_scale_factor = 0, autovacuum_vacuum_threshold = 2000);
create index subscription_cursors_by_source on hooks_relay.subscription_cursors (source, filter_id);
create index subscription_cursors_filtered on hooks_relay.subscription_cursors (subscription_id)
    where filter_id is not null;
create index subscription_cursors_to_probe on hooks_relay.subscription_cursors (probe_at)
    where probe_at is not null and failing_since is not null and state = 'active';
create table hooks_relay.deliveries (
    id text collate "C" primary key,
    subscription_id text collate "C" not null,
    source text not null,
    sequence bigint not null,
    received_at timestamptz not null,
    state text not null check (state in ('pending', 'processing', 'delivered', 'failed', 'cancelled')),
    attempts int not null default 0 check (attempts >= 0),
    cycle_attempts int not null default 0 check (cycle_attempts between 0 and attempts),
    next_attempt_at timestamptz,
    due_reason text not null default 'new'
        check (due_reason in ('new', 'schedule', 'retry_after', 'replay', 'given_back')),
    claim_token uuid,
    claim_expires_at timestamptz,
    claimed_by text,
    lost_claims int not null default 0 check (lost_claims >= 0),
    replayed bool not null default false,
    from_other_source bool not null default false,
    matched_filter_id uuid,
    failure text check (failure in ('exhausted', 'gone', 'expired', 'lost_claims')),
    created_at timestamptz not null default now(),
    completed_at timestamptz,
    unsent int not null default 0 check (unsent >= 0),
    unsent_reason text check (length(unsent_reason) <= 500),
    unsent_total int not null default 0,
    unsent_history jsonb,
    script_cancelled_at timestamptz,
    erased bool not null default false,
    key_hash uuid,
    constraint only_keys_wait check
        (next_attempt_at is not null or completed_at is not null or state = 'pending' and key_hash is not null),
    constraint processing_has_a_token check ((state = 'processing') = (claim_token is not null)),
    constraint processing_has_a_lease check ((state = 'processing') = (claim_expires_at is not null)),
    constraint terminal_is_completed check
        ((state in ('delivered', 'failed', 'cancelled')) = (completed_at is not null)),
    constraint failed_has_a_reason check ((state = 'failed') = (failure is not null)),
    unique (subscription_id, source, sequence)
) with (fillfactor = 70, autovacuum_vacuum_scale_factor = 0.01, autovacuum_vacuum_threshold = 1000,
    autovacuum_vacuum_cost_delay = 0);
create index deliveries_due on hooks_relay.deliveries (subscription_id, (coalesce(claim_expires_at, next_attempt_at)))
    where state in ('pending', 'processing');
create index deliveries_processing on hooks_relay.deliveries (subscription_id, claim_expires_at) where state = 'processing';
create index deliveries_pending on hooks_relay.deliveries (subscription_id, received_at, sequence) where state = 'pending';
create index deliveries_new on hooks_relay.deliveries (subscription_id, next_attempt_at)
    where state = 'pending' and cycle_attempts + unsent = 0;
create index deliveries_lost on hooks_relay.deliveries (subscription_id, claim_expires_at)
    where lost_claims > 0 and state = 'processing';
create unique index deliveries_order
    on hooks_relay.deliveries (key_hash, (case when next_attempt_at is null then sequence else 0 end))
    where key_hash is not null and completed_at is null;
create index deliveries_failed on hooks_relay.deliveries (id) where state = 'failed';
create index deliveries_failed_by_subscription on hooks_relay.deliveries (subscription_id, id) where state = 'failed';
create index deliveries_from_other_sources on hooks_relay.deliveries (source, subscription_id) where from_other_source;
create index deliveries_created on hooks_relay.deliveries using brin (created_at)
    with (autosummarize = on, pages_per_range = 16);
create table hooks_relay.changed_keys (
    subscription_id text collate "C" not null,
    key_hash uuid not null
) with (autovacuum_vacuum_scale_factor = 0, autovacuum_vacuum_threshold = 2000, vacuum_truncate = false);
alter table hooks_relay.changed_keys replica identity full;
create index changed_keys_by_subscription on hooks_relay.changed_keys (subscription_id, key_hash);
create table hooks_relay.attempts (
    delivery_id text collate "C" not null,
    number int not null check (number > 0),
    claim_token uuid not null,
    started_at timestamptz not null,
    duration_ms int not null check (duration_ms >= 0),
    outcome text not null
        check (outcome in ('succeeded', 'gone', 'http_error', 'timeout', 'network_error', 'blocked', 'unsendable')),
    status int check (status between 100 and 999),
    error text check (length(error) <= 500),
    url text not null check (length(url) <= 2048),
    worker text not null,
    late bool not null,
    response bytea check (length(response) <= 1024),
    signature text check (signature in ('renewed', 'secret_missing', 'secret_unreadable', 'secret_revoked')),
    error_kind text check (error_kind in ('dns', 'connection_refused', 'tls')),
    primary key (delivery_id, number)
) with (autovacuum_vacuum_scale_factor = 0.02);
create table hooks_relay.subscription_tests (
    id text primary key,
    subscription_id text collate "C" not null references hooks_relay.push_subscriptions (id) on delete cascade,
    requested_at timestamptz not null default clock_timestamp(),
    started_at timestamptz,
    outcome text
        check (outcome in ('succeeded', 'gone', 'http_error', 'timeout', 'network_error', 'blocked', 'unsendable')),
    status int,
    error text check (length(error) <= 500),
    error_kind text check (error_kind in ('dns', 'connection_refused', 'tls')),
    duration_ms int,
    response bytea check (length(response) <= 1024),
    has_provider_signature bool not null default false,
    admin_error text check (length(admin_error) <= 500)
);
insert into hooks_relay.schema_versions (version, oldest_build) values (5, 5);
create table hooks_relay.system_notices (
    subject text not null,
    kind text not null,
    announced_at timestamptz not null default '-infinity',
    suppressed int not null default 0,
    details jsonb,
    primary key (subject, kind)
);
create table hooks_relay.incidents (
    kind text not null,
    subject text not null,
    since timestamptz not null,
    opened_at timestamptz not null,
    closed_at timestamptz,
    primary key (kind, subject)
);
insert into hooks_relay.schema_versions (version, oldest_build) values (6, 5);
create table hooks_relay.retention_settings (
    name text primary key,
    retention interval
);
create table hooks_relay.config_files (
    config_hash text primary key,
    is_built_in bool not null default false
);
create table hooks_relay.cancelled_backlogs (
    subscription_id text collate "C" not null,
    after_sequence bigint not null,
    last_sequence bigint not null check (last_sequence > after_sequence),
    cancelled_at timestamptz not null default now(),
    primary key (subscription_id, last_sequence)
);
create table hooks_relay.partition_usage (
    day date primary key,
    live_bytes bigint not null,
    filenode oid not null,
    timed_out_at timestamptz
);
create table hooks_relay.attempt_totals (
    source text collate "C" not null,
    subscription_id text collate "C" not null,
    minutes int not null,
    starts_at timestamptz not null,
    succeeded bigint not null,
    failed bigint not null,
    unsent bigint not null,
    seconds double precision not null,
    first_received_at timestamptz not null,
    last_received_at timestamptz not null,
    last_sequence bigint not null,
    last_delivery_id text collate "C" not null,
    primary key (source, subscription_id, minutes, starts_at)
) with (fillfactor = 70);
create table hooks_relay.counted_batches (
    worker text primary key,
    number bigint not null,
    added_at timestamptz not null
);
select hooks_relay.lock_for_migration(
    'hooks_relay.deliveries', 'hooks_relay.push_subscriptions', 'hooks_relay.source_secrets',
    'hooks_relay.last_maintenance', 'hooks_relay.service_instances'
);
alter table hooks_relay.last_maintenance add column warnings text[] not null default '{}';
alter table hooks_relay.service_instances add column role text;
alter table hooks_relay.service_instances alter column role set default session_user;
alter table hooks_relay.source_secrets add column rotated_at timestamptz;
alter table hooks_relay.push_subscriptions
    add column latest_only interval check (latest_only between '1 second' and '1 hour'),
    add constraint latest_only_is_not_ordered check (latest_only is null or not ordered);
create index push_subscriptions_latest_only on hooks_relay.push_subscriptions (id)
    where latest_only is not null and deleted_at is null;
alter table hooks_relay.deliveries
    add column period_ends_at timestamptz,
    add column replaced_by bigint,
    add column replaced_count int,
    add column key_failing_since timestamptz;
insert into hooks_relay.schema_versions (version, oldest_build) values (7, 6);
create materialized view hooks_relay.database_identity as
select gen_random_uuid() as id;
create table hooks_relay.missing_periods (
    id uuid primary key default gen_random_uuid(),
    cause text not null,
    evidence text not null,
    since timestamptz not null,
    until timestamptz,
    listed_from timestamptz not null default now(),
    dismissed_at timestamptz,
    unique (cause, evidence)
);
select hooks_relay.lock_for_migration(
    'hooks_relay.subscription_cursors', 'hooks_relay.deliveries', 'hooks_relay.sources',
    'hooks_relay.log_state', 'hooks_relay.source_rejections', 'hooks_relay.system_notices'
);
alter table hooks_relay.log_state
    add column database_id uuid,
    add column restore_noticed_at timestamptz;
update hooks_relay.log_state set database_id = (select id from hooks_relay.database_identity);
alter table hooks_relay.sources
    add column configured_body_limit bigint,
    add column body_limit bigint;
alter table hooks_relay.source_rejections
    add column provider_requests bigint,
    add column provider_first_at timestamptz,
    add column provider_last_at timestamptz,
    add column provider_last_status int,
    add column provider_last_reason text,
    add column classified_total bigint;
alter table hooks_relay.system_notices
    add column counted_at timestamptz not null default '-infinity';
alter table hooks_relay.deliveries
    add column retry_after_until timestamptz,
    add column key_failures int;
alter table hooks_relay.subscription_cursors
    add column held_until timestamptz,
    add column held_by uuid[],
    add column set_aside_error text,
    add column set_aside_expires_at timestamptz,
    add column cancelled_at timestamptz;
create table hooks_relay.tracked_problems (
    kind text not null,
    subject text not null,
    subject_kind text not null,
    severity text not null,
    since timestamptz not null,
    opened_at timestamptz,
    absent_since timestamptz,
    delivery_id text collate "C",
    primary key (kind, subject)
);
create table hooks_relay.alert_evaluation (
    only_row bool primary key default true check (only_row),
    next_at timestamptz not null default '-infinity',
    version bigint not null default 0,
    started_at timestamptz,
    evaluated_at timestamptz,
    counts jsonb not null default '{}',
    reminded_at timestamptz,
    missed_for interval not null default '0',
    missed_at timestamptz,
    uses_fallback bool not null default true
);
insert into hooks_relay.alert_evaluation default values;
insert into hooks_relay.schema_versions (version, oldest_build) values (8, 7);
drop function if exists hooks_relay.report_basic_incidents;
drop view if exists hooks_relay.incident_changes;
select hooks_relay.lock_for_migration(
    'hooks_relay.source_rejections', 'hooks_relay.missing_periods', 'hooks_relay.tracked_problems',
    'hooks_relay.alert_evaluation', 'hooks_relay.listeners'
);
alter table hooks_relay.source_rejections
    add column newest_reason text,
    add column secret_changed_at timestamptz,
    add column provider_longest_pause interval;
alter table hooks_relay.missing_periods
    add column source text,
    add column requests bigint;
alter table hooks_relay.tracked_problems
    add column announced_at timestamptz,
    add column size bigint,
    add column grown_since timestamptz,
    add column shrunk_since timestamptz;
alter table hooks_relay.alert_evaluation
    add column is_stop_announced bool not null default false;
create table hooks_relay.first_visit (
    only_row bool primary key default true check (only_row),
    ended_at timestamptz not null default now()
);
insert into hooks_relay.first_visit
select true
where exists (
    select from hooks_relay.source_heads
    where last_received_at > 'epoch' and source <> 'hooks.system'
);
alter table hooks_relay.listeners
    add column forward_target text;
create table hooks_relay.forward_requests (
    number bigint primary key,
    source text not null,
    sequence bigint not null,
    received_at timestamptz not null,
    listener_id uuid not null,
    token_id uuid not null,
    target text not null,
    requested_at timestamptz not null default clock_timestamp()
);
create index forward_requests_by_event on hooks_relay.forward_requests (source, sequence);
create table hooks_relay.forward_results (
    id bigint generated always as identity primary key,
    source text not null,
    sequence bigint not null,
    token_id uuid not null,
    client_id uuid not null,
    reported_at timestamptz not null default clock_timestamp(),
    target text not null check (length(target) <= 300),
    is_replay bool not null,
    is_signed bool not null,
    duration_ms int not null check (duration_ms >= 0),
    status int,
    error text check (length(error) <= 30),
    response text check (length(response) <= 1024),
    constraint has_status_or_error check ((status is null) <> (error is null))
) with (autovacuum_vacuum_scale_factor = 0, autovacuum_vacuum_threshold = 2000);
create index forward_results_by_event on hooks_relay.forward_results (source, sequence);
create index forward_results_by_client on hooks_relay.forward_results (source, client_id, id);
insert into hooks_relay.schema_versions (version, oldest_build) values (9, 8);
select hooks_relay.lock_for_migration(
    'hooks_relay.source_heads', 'hooks_relay.rejected_requests', 'hooks_relay.push_subscriptions',
    'hooks_relay.attempts'
);
alter table hooks_relay.source_heads
    add column last_sample_sequence bigint,
    add column sequence_without_samples bigint,
    add column received_at_without_samples timestamptz;
alter table hooks_relay.rejected_requests add column is_sample bool not null default false;
create table hooks_relay.signature_checks (
    source text not null,
    at timestamptz not null default clock_timestamp(),
    expected int not null,
    excused int not null default 0,
    primary key (source, at)
);
alter table hooks_relay.push_subscriptions
    add column timeout interval check (timeout between '1 second' and '1 hour');
alter table hooks_relay.attempts add column error_key bigint;
create or replace function hooks_relay.start_at_floor()
    returns trigger
    language plpgsql security definer set search_path = pg_catalog, pg_temp as $$
declare
    lowest bigint := (select floor from hooks_relay.log_state for share);
begin
    if lowest > new.last_sequence then
        update hooks_relay.source_heads set last_sequence = lowest where source = new.source;
        insert into hooks_relay.sequence_gaps (source, numbers)
        values (new.source, int8range(new.last_sequence, lowest, '(]'))
        on conflict do nothing;
    end if;
    return null;
end
$$;
revoke execute on function hooks_relay.start_at_floor from public;
create or replace trigger start_at_floor
after insert on hooks_relay.source_heads
for each row
execute function hooks_relay.start_at_floor();
create or replace function hooks_relay.current_database_id()
    returns uuid
    language plpgsql stable as $$
begin
    return (select id from hooks_relay.database_identity);
exception when object_not_in_prerequisite_state or insufficient_privilege or undefined_table then
    return null;
end
$$;
create or replace function hooks_relay.must_raise_heads()
    returns bool
    language plpgsql volatile security definer set search_path = pg_catalog, pg_temp as $$
begin
    return (
        select (timeline <> hooks_relay.current_timeline()) is true
            or (database_id <> hooks_relay.current_database_id()) is true
        from hooks_relay.log_state);
end
$$;
revoke execute on function hooks_relay.must_raise_heads from public;
create or replace function hooks_relay.is_unreviewed_restore()
    returns bool
    language sql stable as $$
    select restore_noticed_at is not null or database_id <> hooks_relay.current_database_id()
    from hooks_relay.log_state
$$;
create or replace function hooks_relay.raise_heads(force bool default false)
    returns bool
    language plpgsql security definer set search_path = pg_catalog, pg_temp as $$
declare
    state hooks_relay.log_state;
begin
    select * into state from hooks_relay.log_state for update;
    if not force and hooks_relay.must_raise_heads() is not true then
        return false;
    end if;
    perform from hooks_relay.source_heads order by source for no key update;
    perform hooks_relay.record_log_change();
    state.floor := greatest(
        state.floor + 1, (extract(epoch from clock_timestamp()) * 1000000)::bigint
    );
    insert into hooks_relay.sequence_gaps (source, numbers)
    select source, int8range(last_sequence, greatest(last_sequence + 1000000, state.floor), '(]')
    from hooks_relay.source_heads
    on conflict do nothing;
    update hooks_relay.source_heads
    set last_sequence = greatest(last_sequence + 1000000, state.floor);
    update hooks_relay.log_state
    set floor = state.floor,
        timeline = coalesce(hooks_relay.current_timeline(), timeline),
        database_id = coalesce(hooks_relay.current_database_id(), database_id),
        restore_noticed_at = case
            when force then null
            when database_id <> hooks_relay.current_database_id() then now()
            else restore_noticed_at
        end;
    return true;
end
$$;
revoke execute on function hooks_relay.raise_heads from public;
create or replace function hooks_relay.log_identity()
    returns bigint
    language plpgsql volatile as $$
begin
    return (
        select 1 | hashtextextended(
            concat_ws(
                '/', hooks_relay.current_timeline(), hooks_relay.current_database_id(), floor),
            0)
        from hooks_relay.log_state);
end
$$;
revoke execute on function hooks_relay.log_identity from public;
create or replace function hooks_relay.log_version()
    returns bigint
    language sql volatile security definer set search_path = pg_catalog, pg_temp as $$
    select
        case
            when pg_is_in_recovery() then 0
            else 1 | hashtextextended(
                extract(epoch from pg_postmaster_start_time())::text, hooks_relay.log_identity())
        end
$$;
create or replace function hooks_relay.keep_replay_numbers_rising()
    returns trigger
    language plpgsql as $$
begin
    new.last_number := greatest(
        new.last_number, (extract(epoch from clock_timestamp()) * 1000000)::bigint
    );
    return new;
end
$$;
create or replace trigger keep_replay_numbers_rising
before update on hooks_relay.replay_head
for each row
execute function hooks_relay.keep_replay_numbers_rising();
create or replace function hooks_relay.ensure_events_partition(day date)
    returns bool
    language plpgsql security definer set search_path = pg_catalog, pg_temp as $$
declare
    today date := (now() at time zone 'UTC')::date;
begin
    if day between today - 1 and today + 8 then
        return hooks_relay.create_events_partition(day);
    end if;
    raise invalid_parameter_value using message = format(
        '%s is not from yesterday to eight days ahead', day
    );
exception when duplicate_table or unique_violation then
    return false;
end
$$;
revoke execute on function hooks_relay.ensure_events_partition from public;
create or replace function hooks_relay.event_id_prefix(created_at timestamptz)
    returns text
    language sql stable as $$
    select 'evt_' || string_agg(
        substr('0123456789abcdefghjkmnpqrstvwxyz', 1 + digit, 1), '' order by ordinal
    )
    from generate_series(0, 9) ordinal,
        cast(
            ((extract(epoch from created_at) * 1000)::bigint >> (45 - 5 * ordinal)) & 31 as int
        ) digit
$$;
create or replace function hooks_relay.find_duplicates(
    source_names text[], event_ids text[], dedupe_keys bytea[], window_seconds bigint[]
) returns table (ordinal bigint, sequence bigint, received_at timestamptz, is_same_event bool)
    language plpgsql as $$
declare
    window_start timestamptz;
    lower timestamptz;
    upper timestamptz;
begin
    select
        clock_timestamp() - make_interval(
            secs => greatest(
                600, (select max(window_length) from unnest(window_seconds) window_length)
            )
        ),
        max(head.last_received_at)
    into window_start, upper
    from hooks_relay.source_heads head
    where head.source = any(source_names);
    lower := least(window_start, upper - (clock_timestamp() - window_start));
    if lower < clock_timestamp() - interval '4 days' then
        if hooks_relay.event_id_prefix(clock_timestamp() - interval '1 day') collate "C"
            <= all(event_ids)
        then
            lower := least(window_start, clock_timestamp() - interval '4 days');
        end if;
    end if;
    return query execute
        'select incoming.ordinal, original.sequence, original.received_at,
            original.event_id = incoming.event_id
        from unnest($1, $2, $3, $4) with ordinality
            as incoming(source, event_id, dedupe_key, window_seconds, ordinal)
        join hooks_relay.source_heads head on head.source = incoming.source
        cross join lateral (
            select sequence, received_at, event_id
            from (
                select source, dedupe_key, sequence, received_at, event_id
                from hooks_relay.events
                where substr(dedupe_key, 1, 7) = substr(incoming.dedupe_key, 1, 7)
                    and received_at >= $5
                    and received_at <= $6
                offset 0
            ) candidate
            where source = incoming.source
                and dedupe_key = incoming.dedupe_key
                and (event_id = incoming.event_id
                    or received_at > greatest(head.last_received_at, clock_timestamp())
                        - make_interval(secs => incoming.window_seconds))
            order by event_id <> incoming.event_id, sequence
            limit 1
        ) original'
        using source_names, event_ids, dedupe_keys, window_seconds, lower, upper;
end
$$;
create or replace function hooks_relay.sequence_before(
    source_name text, low timestamptz, high timestamptz, cutoff timestamptz
) returns bigint
    language plpgsql stable as $$
declare
    first_left bigint;
    last_left bigint;
    middle bigint;
    found_sequence bigint;
    found_at timestamptz;
    best bigint;
begin
    select event.sequence, event.received_at
    into last_left, found_at
    from hooks_relay.events event
    where event.source = source_name and event.received_at >= low and event.received_at < high
    order by event.sequence desc
    limit 1;
    if found_at < cutoff or last_left is null then
        return last_left;
    end if;
    select event.sequence
    into first_left
    from hooks_relay.events event
    where event.source = source_name and event.received_at >= low and event.received_at < high
    order by event.sequence
    limit 1;
    while first_left <= last_left loop
        middle := first_left + (last_left - first_left) / 2;
        select event.sequence, event.received_at
        into found_sequence, found_at
        from hooks_relay.events event
        where event.source = source_name
            and event.received_at >= low
            and event.received_at < high
            and event.sequence >= middle
            and event.sequence <= last_left
        order by event.sequence
        limit 1;
        if found_sequence is null or found_at >= cutoff then
            last_left := middle - 1;
        else
            best := found_sequence;
            first_left := found_sequence + 1;
        end if;
    end loop;
    return best;
end
$$;
create or replace function hooks_relay.used_sequences(
    source_name text, after bigint, through bigint
) returns int8multirange
    language sql stable as $$
    select int8multirange(int8range(after, greatest(after, through), '(]'))
        - coalesce(
            (select range_agg(numbers) from hooks_relay.sequence_gaps where source = source_name),
            '{}'
        )
$$;
create or replace function hooks_relay.count_events(source_name text, after bigint, through bigint)
    returns bigint
    language plpgsql stable security definer set search_path = pg_catalog, pg_temp as $$
begin
    if through - after >= 1000000 then
        return (select coalesce(sum(upper(used_range) - lower(used_range)), 0)
            from unnest(hooks_relay.used_sequences(source_name, after, through)) used_range);
    end if;
    return greatest(through - after, 0);
end
$$;
create or replace function hooks_relay.count_after(source_name text, after bigint)
    returns bigint
    language sql stable as $$
    select hooks_relay.count_events(
        source_name,
        backlog.begins,
        (select last_sequence from hooks_relay.source_heads where source = source_name)
    )
        - (
            select count(*)
            from hooks_relay.erased_events
            where source = source_name and sequence > backlog.begins
        )
    from (
        select greatest(after, min(first_sequence) - 1) as begins
        from hooks_relay.event_days
        where source = source_name
    ) backlog
$$;
create or replace view hooks_relay.listed_missing_periods as
select id, cause, since, until, dismissed_at
from hooks_relay.missing_periods
where source is null
    and dismissed_at is null
    and listed_from between now() - interval '1 day' and now();
create or replace view hooks_relay.rejected_periods as
select id, cause, since, until, dismissed_at, source, requests
from hooks_relay.missing_periods
where source is not null and listed_from > now() - interval '1 day';
create or replace function hooks_relay.record_rejected_period()
    returns trigger
    language plpgsql security definer set search_path = pg_catalog, pg_temp as $$
begin
    insert into hooks_relay.missing_periods (cause, evidence, source, since, until, requests)
    values (
        'rejected', new.source || ' ' || extract(epoch from new.provider_first_at), new.source,
        new.provider_first_at, new.provider_last_at, new.provider_requests
    )
    on conflict (cause, evidence) do update
    set until = excluded.until, requests = excluded.requests, listed_from = now(),
        dismissed_at = null;
    return null;
end
$$;
revoke execute on function hooks_relay.record_rejected_period from public;
create or replace trigger record_rejected_period
after update of provider_requests on hooks_relay.source_rejections
for each row when (new.provider_requests >= 3)
execute function hooks_relay.record_rejected_period();
create or replace function hooks_relay.record_log_change()
    returns void
    language plpgsql as $$
declare
    changed_log bigint := hooks_relay.log_identity();
    change text;
    last_event timestamptz;
    last_heartbeat timestamptz;
    installed_at timestamptz;
begin
    select case
        when database_id <> hooks_relay.current_database_id() then 'restore'
        when timeline <> hooks_relay.current_timeline() then 'promotion'
        else 'declared'
    end
    into change
    from hooks_relay.log_state;
    if change = 'declared' and exists (
        select from hooks_relay.missing_periods
        where cause in ('restore', 'promotion')
            and dismissed_at is null
            and listed_from > now() - interval '1 day'
            and coalesce(until, now()) > now() - interval '1 hour')
    then
        return;
    end if;
    if change <> 'declared' then
        select max(seen_at) into last_heartbeat
        from hooks_relay.service_instances
        where service = 'ingest';
    end if;
    select max(last_received_at) into last_event
    from hooks_relay.source_heads
    where source <> 'hooks.system' and last_received_at > 'epoch' and last_received_at <= now();
    select min(completed_at) into installed_at from hooks_relay.schema_versions;
    insert into hooks_relay.missing_periods (cause, evidence, since)
    select change, changed_log::text,
        coalesce(greatest(last_event, last_heartbeat), installed_at, now())
    from hooks_relay.log_state
    on conflict do nothing;
end
$$;
revoke execute on function hooks_relay.record_log_change from public;
create or replace function hooks_relay.notice_log_change()
    returns trigger
    language plpgsql security definer set search_path = pg_catalog, pg_temp as $$
begin
    if hooks_relay.must_raise_heads() then
        perform hooks_relay.record_log_change();
    end if;
    return null;
end
$$;
revoke execute on function hooks_relay.notice_log_change from public;
create or replace trigger notice_log_change
before insert or delete on hooks_relay.service_instances
execute function hooks_relay.notice_log_change();
create or replace function hooks_relay.record_dropped_webhooks(event_id text, data jsonb)
    returns void
    language sql security definer set search_path = pg_catalog, pg_temp as $$
    insert into hooks_relay.missing_periods (cause, evidence, since, until)
    values (
        'dropped', event_id, (data->>'lost_since')::timestamptz, (data->>'lost_until')::timestamptz)
    on conflict do nothing
$$;
revoke execute on function hooks_relay.record_dropped_webhooks from public;
create or replace function hooks_relay.record_vanished_ingest(instance uuid, seen_at timestamptz)
    returns void
    language sql as $$
    insert into hooks_relay.missing_periods (cause, evidence, since, listed_from)
    select 'vanished', instance::text, seen_at, now() + interval '30 seconds'
    where not exists (
        select from hooks_relay.missing_periods
        where cause = 'restore' and seen_at between since - interval '30 seconds' and since)
    on conflict do nothing
$$;
revoke execute on function hooks_relay.record_vanished_ingest from public;
create or replace function hooks_relay.record_stopped_ingest()
    returns trigger
    language plpgsql security definer set search_path = pg_catalog, pg_temp as $$
begin
    perform pg_advisory_xact_lock(hashtextextended('hooks_relay.missing_periods', 0));
    insert into hooks_relay.missing_periods (cause, evidence, since, listed_from)
    select 'stopped', old.id::text, now(), 'infinity'
    where not exists (
        select from hooks_relay.service_instances
        where service = 'ingest' and seen_at > now() - interval '30 seconds')
    on conflict do nothing;
    return null;
end
$$;
revoke execute on function hooks_relay.record_stopped_ingest from public;
create or replace function hooks_relay.track_ingest()
    returns trigger
    language plpgsql security definer set search_path = pg_catalog, pg_temp as $$
begin
    perform pg_advisory_xact_lock(hashtextextended('hooks_relay.missing_periods', 0));
    if tg_op = 'DELETE' then
        perform hooks_relay.record_vanished_ingest(old.id, old.seen_at);
        return null;
    end if;
    delete from hooks_relay.missing_periods where cause = 'vanished' and evidence = new.id::text;
    perform hooks_relay.record_vanished_ingest(id, seen_at)
    from hooks_relay.service_instances
    where service = 'ingest' and seen_at < now() - interval '30 seconds';
    delete from hooks_relay.missing_periods
    where cause = 'stopped' and until is null and since > now() - interval '5 minutes';
    update hooks_relay.missing_periods set listed_from = now()
    where cause = 'stopped' and until is null;
    update hooks_relay.missing_periods set until = clock_timestamp()
    where until is null and (cause <> 'vanished' or new.started_at > since);
    delete from hooks_relay.missing_periods
    where listed_from < now() - interval '30 days'
        and evidence not in (select id::text from hooks_relay.service_instances);
    return null;
end
$$;
revoke execute on function hooks_relay.track_ingest from public;
create or replace trigger track_ingest_heartbeat
after insert or update on hooks_relay.service_instances
for each row when (new.service = 'ingest' and new.seen_at >= now())
execute function hooks_relay.track_ingest();
create or replace trigger track_stopped_ingest
after delete on hooks_relay.service_instances
for each row when (old.service = 'ingest' and old.seen_at >= now() - interval '5 minutes')
execute function hooks_relay.record_stopped_ingest();
create or replace trigger track_forgotten_ingest
after delete on hooks_relay.service_instances
for each row when (old.service = 'ingest' and old.seen_at < now() - interval '5 minutes')
execute function hooks_relay.track_ingest();
create or replace view hooks_relay.captured_secrets as
select source, captured as sealed, captured_at, renewable_until
from hooks_relay.source_secrets
where captured is not null;
create or replace view hooks_relay.managed_sources as
select
    source_row.name, source_row.version, source_row.verifier, source_row.settings,
    source_row.created_at, source_row.deleted_at, source_row.problem,
    coalesce(secrets.signing_until, '{}') as secrets_until,
    secrets.verify_token is not null as has_verify_token
from hooks_relay.sources source_row
left join hooks_relay.source_secrets secrets on secrets.source = source_row.name
where source_row.verifier is not null;
create or replace function hooks_relay.outbox_problems(configured text[])
    returns table (name text, problem text)
    language sql stable as $$
    select
        name,
        case
            when outbox.seen_at > now() - interval '30 seconds' then outbox.problem
            else 'ingest does not report on it: '
                'check that ingest runs with this outbox, and read its log'
        end
    from hooks_relay.outboxes outbox
    full join unnest(configured) as configured_outbox (name) using (name)
$$;
create or replace function hooks_relay.raise_source_revision()
    returns trigger
    language plpgsql security definer set search_path = pg_catalog, pg_temp as $$
begin
    update hooks_relay.source_revision set revision = revision + 1, change_id = gen_random_uuid();
    perform pg_notify('hooks', '!sources');
    return new;
end
$$;
revoke execute on function hooks_relay.raise_source_revision from public;
create or replace trigger raise_revision_on_insert
before insert on hooks_relay.sources
for each row when (new.verifier is not null)
execute function hooks_relay.raise_source_revision();
create or replace trigger raise_revision
before update of name, verifier, settings, deleted_at or delete on hooks_relay.sources
for each statement
execute function hooks_relay.raise_source_revision();
create or replace trigger raise_revision_on_insert
before insert on hooks_relay.source_secrets
for each row
when (new.signing <> '{}' or new.verify_token is not null or new.recover_key is not null)
execute function hooks_relay.raise_source_revision();
create or replace trigger raise_revision
before update of source, signing, signing_until, verify_token, recover_key or delete
on hooks_relay.source_secrets
for each statement
execute function hooks_relay.raise_source_revision();
create or replace function hooks_relay.change_source()
    returns trigger
    language plpgsql security definer set search_path = pg_catalog, pg_temp as $$
begin
    new.version := gen_random_uuid();
    new.problem := null;
    if new.deleted_at is not null then
        new.expect_every := null;
    elsif new.verifier is not null
        and (old.deleted_at is not null or old.verifier is distinct from new.verifier)
    then
        new.handshake_opened_at := clock_timestamp();
    end if;
    return new;
end
$$;
revoke execute on function hooks_relay.change_source from public;
create or replace trigger change_source
before update of verifier, settings, deleted_at on hooks_relay.sources
for each row
execute function hooks_relay.change_source();
create or replace function hooks_relay.drop_obsolete_secrets()
    returns trigger
    language plpgsql security definer set search_path = pg_catalog, pg_temp as $$
begin
    if new.deleted_at is not null then
        perform hooks_relay.erase_source_secrets(new.name);
    elsif new.verifier is null then
        update hooks_relay.source_secrets
        set signing = '{}', signing_until = '{}', verify_token = null, recover_key = null
        where source = new.name;
    else
        update hooks_relay.source_secrets
        set captured = null, renewable_until = null, for_renewal = null
        where source = new.name;
    end if;
    return null;
end
$$;
revoke execute on function hooks_relay.drop_obsolete_secrets from public;
create or replace trigger drop_obsolete_secrets
after update of verifier, deleted_at on hooks_relay.sources
for each row
when (
    old.verifier is distinct from new.verifier
    or old.deleted_at is null and new.deleted_at is not null
) execute function hooks_relay.drop_obsolete_secrets();
create or replace function hooks_relay.change_source_secrets()
    returns trigger
    language plpgsql security definer set search_path = pg_catalog, pg_temp as $$
begin
    update hooks_relay.sources
    set version = gen_random_uuid(), problem = null
    where name in (old.source, new.source);
    return null;
end
$$;
revoke execute on function hooks_relay.change_source_secrets from public;
create or replace trigger add_secrets
after insert on hooks_relay.source_secrets
for each row
when (new.signing <> '{}' or new.verify_token is not null or new.recover_key is not null)
execute function hooks_relay.change_source_secrets();
create or replace trigger change_secrets
after update of source, signing, signing_until, verify_token, recover_key or delete
on hooks_relay.source_secrets
for each row
execute function hooks_relay.change_source_secrets();
create or replace function hooks_relay.lock_sources()
    returns void
    language plpgsql security definer set search_path = pg_catalog, pg_temp as $$
begin
    perform from hooks_relay.source_revision for update;
end
$$;
revoke execute on function hooks_relay.lock_sources from public;
create or replace function hooks_relay.add_source_secret(
    source_name text, sealed bytea, overlap_seconds float8
) returns bool
    language plpgsql security definer set search_path = pg_catalog, pg_temp as $$
declare
    changed_at timestamptz;
    kept bytea[];
    kept_until timestamptz[];
begin
    perform hooks_relay.lock_sources();
    changed_at := clock_timestamp();
    select array_agg(old.secret order by old.place), array_agg(ends_at order by old.place)
    into kept, kept_until
    from hooks_relay.source_secrets secrets,
        unnest(
            secrets.signing, secrets.signing_until
        ) with ordinality as old (secret, until, place),
        least(old.until, changed_at + make_interval(secs => overlap_seconds)) as ends_at
    where secrets.source = source_name and ends_at > changed_at;
    if cardinality(kept) >= 10 then
        return false;
    end if;
    if kept is null
        and (
            exists (
                select from hooks_relay.source_secrets
                where source = source_name and signing <> '{}'
            )
            or exists (
                select from hooks_relay.source_heads
                where source = source_name and last_sequence > 0
            )
        ) then
        update hooks_relay.sources set secrets_revoked_at = changed_at where name = source_name;
        update hooks_relay.source_secrets set for_renewal = null where source = source_name;
    end if;
    insert into hooks_relay.source_secrets (source, signing, signing_until)
    values (source_name, array_prepend(sealed, kept), array_prepend(null, kept_until))
    on conflict (source) do update
    set
        signing = excluded.signing,
        signing_until = excluded.signing_until,
        rotated_at = case when kept is not null then changed_at end;
    update hooks_relay.source_secrets
    set captured = null, renewable_until = null
    where source = source_name and captured is not null and overlap_seconds = 0;
    return true;
end
$$;
revoke execute on function hooks_relay.add_source_secret from public;
create or replace function hooks_relay.source_secret_digest(source_name text)
    returns table (header bytea, sha256 bytea)
    language sql stable security definer set search_path = pg_catalog, pg_temp as $$
    select
        substring(secrets.signing[1] for 2 + get_byte(secrets.signing[1], 1) + 12),
        sha256(secrets.signing[1])
    from hooks_relay.source_secrets secrets
    where secrets.source = source_name and length(secrets.signing[1]) >= 2
$$;
revoke execute on function hooks_relay.source_secret_digest from public;
create or replace function hooks_relay.set_verify_token(source_name text, sealed bytea)
    returns void
    language plpgsql security definer set search_path = pg_catalog, pg_temp as $$
begin
    insert into hooks_relay.source_secrets (source, verify_token)
    values (source_name, sealed)
    on conflict (source) do update
    set verify_token = excluded.verify_token;
end
$$;
revoke execute on function hooks_relay.set_verify_token from public;
create or replace function hooks_relay.set_recover_key(source_name text, sealed bytea)
    returns void
    language plpgsql security definer set search_path = pg_catalog, pg_temp as $$
begin
    if not exists (select from hooks_relay.managed_sources where name = source_name) then
        return;
    elsif sealed is null then
        update hooks_relay.source_secrets
        set recover_key = null
        where source = source_name and recover_key is not null;
        delete from hooks_relay.recoveries where source = source_name;
        delete from hooks_relay.redelivery_requests where source = source_name;
    else
        insert into hooks_relay.source_secrets (source, recover_key)
        values (source_name, sealed)
        on conflict (source) do update
        set recover_key = excluded.recover_key;
        insert into hooks_relay.recoveries (source) values (source_name) on conflict do nothing;
    end if;
end
$$;
revoke execute on function hooks_relay.set_recover_key from public;
create or replace function hooks_relay.erase_source_secrets(source_name text)
    returns void
    language plpgsql security definer set search_path = pg_catalog, pg_temp as $$
begin
    perform hooks_relay.set_recover_key(source_name, null);
    delete from hooks_relay.source_secrets secrets
    using hooks_relay.sources source_row
    where secrets.source = source_name
        and source_row.name = secrets.source
        and source_row.verifier is not null;
end
$$;
revoke execute on function hooks_relay.erase_source_secrets from public;
create or replace view hooks_relay.provider_heads as
select source, last_sequence, last_received_at,
    case when newest.is_sample then sequence_without_samples else last_sequence end
        as provider_sequence,
    case when newest.is_sample then received_at_without_samples else last_received_at end
        as provider_received_at
from hooks_relay.source_heads
cross join lateral (
    select last_sample_sequence is not null
        and hooks_relay.count_events(source, last_sample_sequence, last_sequence) = 0 as is_sample
) newest;
create or replace function hooks_relay.rejections_since(since timestamptz)
    returns table (source text, requests bigint, last_reason text)
    language sql stable as $$
    select rejections.source, rejections.total - first_minute.total_before,
        coalesce(rejections.newest_reason, rejections.last_reason)
    from hooks_relay.source_rejections rejections
    cross join lateral (
        select total_before
        from hooks_relay.rejection_minutes
        where source = rejections.source and minute >= date_trunc('minute', since)
        order by minute
        limit 1
    ) first_minute
$$;
create or replace function hooks_relay.has_lasted(
    since timestamptz, duration interval, until timestamptz
) returns bool
    language sql stable
    return since + duration <= until or since > now() + interval '1 minute';
create or replace view hooks_relay.rejection_streaks as
select distinct on (source) *
from (
    select source, true as is_from_provider, provider_requests as requests,
        provider_first_at as first_at, provider_last_at as last_at,
        provider_last_status as last_status, provider_last_reason as last_reason,
        provider_requests >= 3 and hooks_relay.has_lasted(provider_first_at, '5 minutes', case
            when provider_first_at > head.provider_received_at then now()
            else provider_last_at
        end)
            as is_persistent,
        (
            head.provider_received_at > provider_last_at
            and (
                provider_last_at <= now() - interval '30 seconds'
                or secret_changed_at between provider_last_at and head.provider_received_at
            )
        ) is true as is_over,
        case when requests >= 3 and first_at > head.provider_received_at then first_at end
            as outage_since
    from hooks_relay.source_rejections
    left join hooks_relay.provider_heads head using (source)
    where provider_last_at > now() - interval '1 hour'
    union all
    select source, false, requests, first_at, last_at, last_status, last_reason,
        requests >= 3 and hooks_relay.has_lasted(first_at, '5 minutes', now())
            and head.provider_received_at > 'epoch',
        false, null
    from hooks_relay.source_rejections
    join hooks_relay.provider_heads head using (source)
    where classified_total is distinct from total
        and head.provider_received_at < first_at
        and last_at > now() - interval '1 day'
        and (requests >= 3 or head.provider_received_at = 'epoch')
) streak
order by source, is_over, is_persistent desc, is_from_provider desc;
create or replace view hooks_relay.rejecting_sources as
select source, last_reason
from hooks_relay.rejection_streaks
where last_reason <> 'needs_secret' and not is_over;
create or replace view hooks_relay.recent_unknown_sources as
select name, requests
from hooks_relay.unknown_sources unknown_source
where last_at > now() - interval '1 hour'
    and not exists (
        select from hooks_relay.source_heads head
        where head.source = unknown_source.name and head.last_received_at > unknown_source.last_at)
order by requests desc, last_at desc
limit 5;
create or replace view hooks_relay.unverified_users as
select account.id
from hooks_relay.users account
where account.verified_until <= now()
    or coalesce(account.oidc_issuer, '') <> (select required_issuer from hooks_relay.oidc_policy);
create or replace view hooks_relay.token_rights as
select
    token.id, token.secret_hash, token.kind, token.last_used_at, rights.is_admin,
    case
        when rights.is_admin then null
        when token.kind = 'publish' then '{}'
        when token.kind = 'pat' and account.id is not null and 'account' = any(token.scopes)
            then case when not rights.is_trusted then account.scopes end
        else array(
            select scope
            from unnest(token.scopes) scope
            where scope not in ('admin', 'operator', 'account', 'credentials')
                and (rights.is_trusted or scope = any(account.scopes))
        )
    end as reads,
    case
        when token.kind = 'publish' and rights.is_trusted then token.scopes
        else '{}'
    end as publishes,
    rights.is_trusted and token.scopes && '{admin,credentials}' as reads_credentials,
    rights.is_admin
        or token.kind = 'pat'
            and case
                when rights.is_trusted then 'operator' = any(token.scopes)
                else account.role = 'operator' and token.scopes && '{operator,account}'
            end as is_operator,
    case when rights.is_trusted then token.id else account.id end as client_id
from hooks_relay.tokens token
left join hooks_relay.users account on account.id = token.owner_id
cross join lateral (select account.id is null or account.role = 'admin' as is_trusted) owner_rights
cross join lateral (
    select is_trusted, is_trusted and 'admin' = any(token.scopes) as is_admin
) rights
where token.revoked_at is null
    and (token.expires_at is null or token.expires_at > now())
    and account.deactivated_at is null
    and not exists (
        select from hooks_relay.unverified_users unverified where unverified.id = token.owner_id
    );
create or replace function hooks_relay.publish_scopes(hash bytea)
    returns text[]
    language plpgsql security definer set search_path = pg_catalog, pg_temp as $$
declare
    found hooks_relay.token_rights;
begin
    select * into found from hooks_relay.token_rights where secret_hash = hash and kind = 'publish';
    if found.last_used_at > now() - interval '1 minute' is not true then
        update hooks_relay.tokens set last_used_at = now() where id = found.id;
    end if;
    return found.publishes;
end
$$;
revoke execute on function hooks_relay.publish_scopes from public;
create or replace function hooks_relay.invite_has_ended(invite hooks_relay.invites)
    returns bool
    language sql stable as $$
    select invite.expires_at <= now()
        or exists (
            select from hooks_relay.users
            where id = invite.created_by and (role <> 'admin' or deactivated_at is not null)
        )
        or exists (select from hooks_relay.unverified_users where id = invite.created_by)
        or invite.created_by_token is not null
            and not exists (
                select from hooks_relay.token_rights where id = invite.created_by_token and is_admin
            )
$$;
create or replace function hooks_relay.duration_text(duration interval)
    returns text
    language sql stable
    return (extract(epoch from duration) * 1000)::bigint::text || 'ms';
create or replace view hooks_relay.subscription_settings as
select
    subscription.id, subscription.source,
    to_jsonb(subscription) - '{secret, previous_secret, encrypted_settings, filter}'::text[]
        || jsonb_build_object('latest_only', hooks_relay.duration_text(subscription.latest_only))
        || jsonb_build_object('timeout', hooks_relay.duration_text(subscription.timeout))
        as settings,
    subscription.secret,
    case
        when subscription.previous_secret_until > statement_timestamp()
            then subscription.previous_secret
    end as previous_secret,
    coalesce(source_row.credentials, '{}') as credentials,
    coalesce(source_row.scheme_headers, '{}') as scheme_headers,
    coalesce(source_row.renew_after, '{}') as renew_after,
    case when not rotation.is_pending then secrets.for_renewal end as for_renewal,
    case when secrets.for_renewal is not null then secrets.configured_at end as configured_at,
    greatest(subscription.updated_at, secrets.rotated_at) as updated_at,
    statement_timestamp() as read_at,
    concat(
        subscription.xmin,
        ' ',
        source_row.xmin,
        ' ',
        secrets.xmin,
        ' ',
        subscription.previous_secret_until > statement_timestamp(),
        rotation.is_pending
    ) as version,
    subscription.max_in_flight, subscription.ordered, subscription.rate,
    subscription.encrypted_settings, subscription.encrypted_names, source_row.secrets_revoked_at,
    coalesce(cardinality(secrets.signing) = 1, false) as has_first_secret,
    hooks_relay.has_keys(subscription.ordering_key, subscription.latest_only) as has_key,
    subscription.latest_only is not null as is_latest_only
from hooks_relay.push_subscriptions subscription
left join hooks_relay.sources source_row on source_row.name = subscription.source
left join hooks_relay.source_secrets secrets on secrets.source = subscription.source
cross join lateral (
    select coalesce(
        secrets.rotated_at
            > greatest(secrets.configured_at, statement_timestamp() - interval '30 seconds'),
        false
    ) as is_pending
) rotation;
create or replace view hooks_relay.renewing_subscriptions as
select subscription.id, subscription.source, secrets.for_renewal is not null as has_secrets
from hooks_relay.push_subscriptions subscription
join hooks_relay.sources source_row
    on source_row.name = subscription.source and source_row.renew_after <> '{}'
left join hooks_relay.source_secrets secrets on secrets.source = subscription.source
where subscription.resign and subscription.signing = 'hooks' and subscription.deleted_at is null;
create or replace function hooks_relay.waits_for_period(
    next_attempt_at timestamptz, period_ends_at timestamptz
)
    returns bool
    language sql stable
    return (next_attempt_at = period_ends_at and period_ends_at > now()) is true;
create or replace view hooks_relay.deliveries_with_cause as
select
    delivery.id, delivery.subscription_id, delivery.source, delivery.sequence, delivery.received_at,
    delivery.state, delivery.next_attempt_at, delivery.claim_expires_at, delivery.from_other_source,
    delivery.matched_filter_id,
    case
        when not failing.has_cause then null
        when delivery.failure in ('expired', 'lost_claims') then delivery.failure
        when delivery.unsent_reason is not null then 'not_sent'
        else (
            select coalesce(attempt.status::text, attempt.error_kind, attempt.outcome)
            from hooks_relay.attempts attempt
            where attempt.delivery_id = delivery.id and attempt.number = delivery.attempts
        )
    end as cause,
    delivery.period_ends_at, delivery.key_hash,
    delivery.cycle_attempts + delivery.unsent > 0 as is_tried_in_cycle,
    case
        when not failing.has_cause then null
        when delivery.failure in ('expired', 'lost_claims') then null
        when delivery.unsent_reason is not null then null
        else (
            select attempt.error_key
            from hooks_relay.attempts attempt
            where attempt.delivery_id = delivery.id and attempt.number = delivery.attempts
                and attempt.status is not null
        )
    end as error_key
from hooks_relay.deliveries delivery
cross join lateral (
    select not delivery.from_other_source
        and (
            delivery.state = 'failed'
            or delivery.state = 'pending' and delivery.cycle_attempts + delivery.unsent > 0
        )
) failing (has_cause);
create or replace view hooks_relay.next_due_deliveries as
with recursive first_due (subscription_id, due) as (
    (
        select
            delivery.subscription_id,
            coalesce(delivery.claim_expires_at, delivery.next_attempt_at)
        from hooks_relay.deliveries delivery
        where delivery.state in ('pending', 'processing')
        order by 1, 2
        limit 1
    )
    union all
    select successor.*
    from first_due previous
    cross join lateral (
        select
            delivery.subscription_id,
            coalesce(delivery.claim_expires_at, delivery.next_attempt_at)
        from hooks_relay.deliveries delivery
        where delivery.state in ('pending', 'processing')
            and delivery.subscription_id > previous.subscription_id
        order by 1, 2
        limit 1
    ) successor
)
select subscription_id, due
from first_due;
create or replace function hooks_relay.oldest_open_delivery(subscription text)
    returns setof hooks_relay.deliveries
    language sql stable as $$
    (
        select *
        from hooks_relay.deliveries delivery
        where delivery.subscription_id = subscription and delivery.state = 'pending'
        order by delivery.received_at, delivery.sequence
        limit 1
    )
    union all
    (
        select *
        from hooks_relay.deliveries delivery
        where delivery.subscription_id = subscription and delivery.state = 'processing'
        order by delivery.claim_expires_at
    )
    order by received_at, sequence
    limit 1
$$;
create or replace function hooks_relay.rate_allowance(
    rate real, rate_left real, rate_at timestamptz
) returns float8
    language sql volatile
    return case
        when rate is not null then least(
            greatest(rate, 1),
            100000,
            rate_left + abs(extract(epoch from clock_timestamp() - rate_at))::float8 * rate
        )
    end;
create or replace view hooks_relay.subscription_capacity as
select
    cursor_row.subscription_id, cursor_row.source, cursor_row.cursor, subscription.ordered,
    claims.in_flight,
    greatest(
        0,
        least(
            case
                when cursor_row.backoff_until > statement_timestamp() then 0
                when cursor_row.held_until > statement_timestamp() then 0
                else send_window.size - claims.in_flight
            end,
            floor(hooks_relay.rate_allowance(
                subscription.rate, cursor_row.rate_left, cursor_row.rate_at
            ))::int
        )
    )::int as capacity,
    send_window.size as window_size,
    claims.retrying,
    case
        when cursor_row.failing_since is not null
            and (
                cursor_row.recovered_at is null
                or cursor_row.failing_since < statement_timestamp() - interval '1 minute'
            ) then (
                select (
                    extract(epoch from statement_timestamp() - cursor_row.last_new_at)
                        not between -60 and 0.1
                )::int
                from (
                    select delivery.cycle_attempts + delivery.unsent as tries
                    from hooks_relay.deliveries delivery
                    where delivery.subscription_id = cursor_row.subscription_id
                        and delivery.state in ('pending', 'processing')
                        and coalesce(delivery.claim_expires_at, delivery.next_attempt_at)
                            is not null
                    order by coalesce(delivery.claim_expires_at, delivery.next_attempt_at) desc
                    limit 3000
                ) latest
                where tries > 0
                offset 999
                limit 1
            )
    end as capacity_for_new,
    cursor_row.last_new_at >= cursor_row.last_claimed_at and cursor_row.backoff_seconds = 0
        as is_retry_next
from hooks_relay.subscription_cursors cursor_row
join hooks_relay.push_subscriptions subscription on subscription.id = cursor_row.subscription_id
cross join lateral (
    select
        case
            when subscription.ordered then 1
            else least(subscription.max_in_flight, cursor_row.window_size)
        end as size
) send_window
cross join lateral (
    select count(*)::int as in_flight, (count(*) filter (where tries > 0))::int as retrying
    from (
        select delivery.cycle_attempts + delivery.unsent as tries
        from hooks_relay.deliveries delivery
        where delivery.subscription_id = cursor_row.subscription_id
            and delivery.state = 'processing'
            and delivery.claim_expires_at > statement_timestamp()
        order by delivery.claim_expires_at
    ) leased
) claims;
create or replace function hooks_relay.change_filter()
    returns trigger
    language plpgsql security definer set search_path = pg_catalog, pg_temp as $$
begin
    update hooks_relay.subscription_cursors
    set
        filter_id = case
            when new.filter is not null or hooks_relay.has_keys(new.ordering_key, new.latest_only)
                then gen_random_uuid()
        end,
        caught_up_at = null,
        unmatched = 0
    where subscription_id = new.id;
    return null;
end
$$;
revoke execute on function hooks_relay.change_filter from public;
create or replace trigger change_filter
after update of filter, ordering_key, latest_only on hooks_relay.push_subscriptions
for each row
when (
    old.filter is distinct from new.filter
    or old.ordering_key is distinct from new.ordering_key
    or (old.latest_only is null) <> (new.latest_only is null)
) execute function hooks_relay.change_filter();
create or replace function hooks_relay.guard_encrypted_settings()
    returns trigger
    language plpgsql as $$
begin
    if new.deleted_at is not null then
        new.encrypted_settings := null;
        new.encrypted_names := '{}';
    elsif new.url <> old.url and new.encrypted_settings = old.encrypted_settings then
        raise 'subscription % has encrypted settings; change its URL through the inspector', new.id;
    end if;
    return new;
end
$$;
create or replace trigger guard_encrypted_settings
before update of url, deleted_at on hooks_relay.push_subscriptions
for each row when (old.encrypted_settings is not null)
execute function hooks_relay.guard_encrypted_settings();
create or replace function hooks_relay.with_unsent_try(
    history jsonb, number int, at timestamptz, reason text
) returns jsonb
    language sql stable
    return (coalesce(history, '[]') - (-20)) || jsonb_build_object(
        'number', number, 'at', at, 'reason', coalesce(reason, 'unknown reason')
    );
create or replace function hooks_relay.disable_subscription(id text, reason text)
    returns void
    language plpgsql security definer set search_path = pg_catalog, pg_temp as $$
declare
    disabled hooks_relay.subscription_cursors;
begin
    update hooks_relay.subscription_cursors
    set
        state = 'disabled',
        state_reason = reason,
        state_by = 'push-worker',
        state_at = clock_timestamp()
    where subscription_id = id and state in ('active', 'paused')
    returning * into disabled;
    if found and disabled.source <> 'hooks.system' then
        perform hooks_relay.count_notice(
            id,
            'subscription.disabled',
            jsonb_build_object('source', disabled.source, 'reason', reason),
            1
        );
    end if;
end
$$;
revoke execute on function hooks_relay.disable_subscription from public;
create or replace function hooks_relay.stop_ordered_subscription(id text)
    returns void
    language sql as $$
    select hooks_relay.disable_subscription(
        subscription.id, 'a delivery failed and order must be kept'
    )
    from hooks_relay.push_subscriptions subscription
    where subscription.id = $1
        and (
            subscription.ordered
            or hooks_relay.has_keys(subscription.ordering_key, subscription.latest_only)
        )
        and subscription.on_failure = 'stop'
$$;
create or replace function hooks_relay.after_failure()
    returns trigger
    language plpgsql security definer set search_path = pg_catalog, pg_temp as $$
begin
    if old.state = 'processing' and new.source <> 'hooks.system' then
        perform hooks_relay.count_notice(
            new.subscription_id,
            'delivery.failed',
            jsonb_build_object(
                'delivery_id', new.id,
                'source', new.source,
                'sequence', new.sequence,
                'reason', new.failure
            ),
            1
        );
    end if;
    if new.failure = 'gone' then
        perform hooks_relay.disable_subscription(new.subscription_id, 'gone');
    else
        perform hooks_relay.stop_ordered_subscription(new.subscription_id);
    end if;
    return null;
end
$$;
revoke execute on function hooks_relay.after_failure from public;
create or replace trigger after_failure
after update of state on hooks_relay.deliveries
for each row when (new.state = 'failed' and old.state <> 'failed')
execute function hooks_relay.after_failure();
create or replace function hooks_relay.delete_attempts() returns trigger language plpgsql as $$
begin
    delete from hooks_relay.attempts where delivery_id = old.id;
    return null;
end
$$;
create or replace trigger delete_attempts
after delete on hooks_relay.deliveries
for each row
execute function hooks_relay.delete_attempts();
create or replace function hooks_relay.subscriptions_reached_by(source_name text)
    returns table (subscription_id text)
    language sql stable as $$
    select cursor_row.subscription_id
    from hooks_relay.subscription_cursors cursor_row
    where cursor_row.source = source_name
    union
    select delivery.subscription_id
    from hooks_relay.deliveries delivery
    where delivery.source = source_name and delivery.from_other_source
$$;
create or replace function hooks_relay.open_deliveries(
    source_name text, low timestamptz, high timestamptz
) returns table (subscription_id text, sequence bigint)
    language sql stable as $$
    select subscription.subscription_id, delivery.sequence
    from hooks_relay.subscriptions_reached_by(source_name) subscription
    cross join lateral (
        (
            select delivery.sequence
            from hooks_relay.deliveries delivery
            where delivery.subscription_id = subscription.subscription_id
                and delivery.state = 'pending'
                and delivery.received_at >= low
                and delivery.received_at < high
            order by delivery.received_at
        )
        union all
        (
            select delivery.sequence
            from hooks_relay.deliveries delivery
            where delivery.subscription_id = subscription.subscription_id
                and delivery.state = 'processing'
                and delivery.received_at >= low
                and delivery.received_at < high
            order by delivery.claim_expires_at
        )
    ) delivery
$$;
create or replace function hooks_relay.new_delivery_id() returns text language sql volatile as $$
    select 'dlv_' || string_agg(
        substr('0123456789abcdefghjkmnpqrstvwxyz', 1 + digit, 1), '' order by ordinal
    )
    from (select (extract(epoch from clock_timestamp()) * 1000)::bigint as millis) now
    cross join lateral (
        select
            ordinal,
            case
                when ordinal < 10 then (millis >> (45 - 5 * ordinal)) & 31
                else floor(random() * 32)
            end::int as digit
        from generate_series(0, 25) ordinal
    ) digits
$$;
create or replace function hooks_relay.record_duplicate(
    source_name text, event_sequence bigint, provider text
) returns bool
    language plpgsql security definer set search_path = pg_catalog, pg_temp as $$
declare
    first_day date;
    event_at timestamptz;
    recorded_at timestamptz;
    duplicate hooks_relay.duplicates;
    actor text := 'provider ' || left(provider, 64);
    pushed bigint;
    number bigint;
    is_erased bool;
begin
    select event_day.day
    into first_day
    from hooks_relay.event_days event_day
    where event_day.source = source_name and event_day.first_sequence <= event_sequence
    order by event_day.first_sequence desc
    limit 1;
    execute 'select received_at from hooks_relay.events
        where source = $1 and sequence = $2 and received_at >= $3 and received_at < $4'
    into event_at
    using source_name, event_sequence, first_day::timestamp at time zone 'UTC',
        (first_day + 1)::timestamp at time zone 'UTC';
    if event_at is null then
        return false;
    end if;
    insert into hooks_relay.duplicates as stored_duplicate (
        source, sequence, received_at, count, latest
    )
    values (source_name, event_sequence, event_at, 1, array[clock_timestamp()])
    on conflict (source, sequence) do update
    set
        count = stored_duplicate.count + 1,
        latest = (clock_timestamp() || stored_duplicate.latest)[1:20]
    returning * into duplicate;
    recorded_at := clock_timestamp();
    if provider is null
        or event_at > recorded_at - interval '10 seconds'
        or duplicate.redelivered_at[1] > recorded_at - interval '1 minute'
        or duplicate.redelivered_at[10] > recorded_at - interval '1 day'
    then
        return false;
    end if;
    perform from hooks_relay.subscription_cursors cursor_row
    where cursor_row.source = source_name and cursor_row.state <> 'deleted'
    order by cursor_row.subscription_id
    for no key update;
    execute 'select erased_at is not null from hooks_relay.events
        where source = $1 and sequence = $2 and received_at = $3'
    into is_erased
    using source_name, event_sequence, event_at;
    if is_erased then
        return false;
    end if;
    update hooks_relay.duplicates stored_duplicate
    set redelivered_at = (recorded_at || stored_duplicate.redelivered_at)[1:10]
    where stored_duplicate.source = source_name and stored_duplicate.sequence = event_sequence;
    insert into hooks_relay.deliveries as delivery (
        id, subscription_id, source, sequence, received_at, state, next_attempt_at, due_reason,
        replayed
    )
    select
        hooks_relay.new_delivery_id(),
        cursor_row.subscription_id, source_name, event_sequence, event_at, 'pending', recorded_at,
        'replay', true
    from hooks_relay.subscription_cursors cursor_row
    where cursor_row.source = source_name
        and cursor_row.state <> 'deleted'
        and (
            cursor_row.filter_id is null and cursor_row.cursor >= event_sequence
            or exists (
                select from hooks_relay.deliveries earlier_delivery
                where earlier_delivery.subscription_id = cursor_row.subscription_id
                    and earlier_delivery.source = source_name
                    and earlier_delivery.sequence = event_sequence
                    and (
                        earlier_delivery.matched_filter_id = cursor_row.filter_id
                        or (
                            select subscription.filter is null
                            from hooks_relay.push_subscriptions subscription
                            where subscription.id = cursor_row.subscription_id
                        )
                    )
            )
        )
    order by cursor_row.subscription_id
    on conflict (subscription_id, source, sequence) do update
    set
        state = 'pending',
        cycle_attempts = case
            when delivery.state = 'pending' then delivery.cycle_attempts
            else 0
        end,
        unsent = case when delivery.state = 'pending' then delivery.unsent else 0 end,
        unsent_reason = null,
        next_attempt_at = recorded_at,
        due_reason = 'replay',
        completed_at = null,
        failure = null,
        lost_claims = 0,
        replayed = delivery.state <> 'pending' or delivery.period_ends_at is null
    where delivery.state <> 'processing' and delivery.replaced_by is null;
    get diagnostics pushed = row_count;
    update hooks_relay.replay_head
    set last_number = last_number + 1
    returning last_number into number;
    insert into hooks_relay.replay_requests (number, source, sequence, received_at, requested_by)
    values (number, source_name, event_sequence, event_at, actor);
    insert into hooks_relay.audit (actor, action, subject, affected, details)
    values (
        actor,
        'event.redeliver',
        source_name || '/' || event_sequence,
        1 + pushed,
        jsonb_build_object('deliveries', pushed)
    );
    return true;
end
$$;
revoke execute on function hooks_relay.record_duplicate from public;
create or replace function hooks_relay.note_key_once(of_id text, of_key uuid)
    returns void
    language plpgsql set enable_seqscan = off set enable_bitmapscan = off as $$
begin
    insert into hooks_relay.changed_keys (subscription_id, key_hash)
    select of_id, of_key
    where not exists (
        select from hooks_relay.changed_keys where subscription_id = of_id and key_hash = of_key
    );
end
$$;
create or replace function hooks_relay.replace_older(
    of_id text, of_key uuid, newer_sequence bigint,
    out total int, out due timestamptz, out retry_after timestamptz,
    out failures int, out failing_since timestamptz
)
    language plpgsql set enable_seqscan = off set enable_bitmapscan = off
    set plan_cache_mode = force_generic_plan as $$
declare
    older record;
begin
    total := 0;
    failures := 0;
    for older in
        select locked.*
        from (
            select id, sequence, replayed, claim_token
            from hooks_relay.deliveries
            where key_hash = of_key
                and completed_at is null
                and case when next_attempt_at is null then sequence else 0 end = 0
            union all
            select id, sequence, replayed, claim_token from hooks_relay.last_waiting(of_key)
        ) candidate
        cross join lateral (
            select * from hooks_relay.deliveries where id = candidate.id
            for no key update skip locked
        ) locked
        where candidate.sequence < newer_sequence
            and not candidate.replayed
            and candidate.claim_token is null
    loop
        continue when older.state <> 'pending';
        update hooks_relay.deliveries
        set state = 'cancelled', completed_at = clock_timestamp(), replaced_by = newer_sequence
        where id = older.id;
        total := total + 1;
        due := least(due, coalesce(older.next_attempt_at, older.period_ends_at));
        retry_after := greatest(retry_after, older.retry_after_until);
        failures := failures + coalesce(older.key_failures, 0) + older.cycle_attempts + older.unsent;
        failing_since := least(failing_since, older.key_failing_since);
        if older.attempts + older.unsent_total > 0 then
            select least(failing_since, since)
            into failing_since
            from hooks_relay.first_failure(older.id, older.unsent_history);
        end if;
    end loop;
    if total > 0 then
        perform hooks_relay.note_key_once(of_id, of_key);
    end if;
end
$$;
create or replace function hooks_relay.replace_by_newest(of_key uuid)
    returns int
    language plpgsql set enable_seqscan = off set enable_bitmapscan = off as $$
declare
    newest record;
    replaced record;
begin
    select id, subscription_id, sequence
    into newest
    from hooks_relay.last_waiting(of_key)
    where period_ends_at is not null
    order by sequence desc
    limit 1;
    if not found then
        return 0;
    end if;
    perform from hooks_relay.deliveries
    where key_hash = of_key
        and completed_at is null
        and case when next_attempt_at is null then sequence else 0 end = 0
        and claim_token is null
    for no key update;
    replaced := hooks_relay.replace_older(newest.subscription_id, of_key, newest.sequence);
    if replaced.total > 0 then
        update hooks_relay.deliveries
        set
            period_ends_at = least(period_ends_at, replaced.due),
            retry_after_until = greatest(retry_after_until, replaced.retry_after),
            due_reason = case when replaced.retry_after > now() then 'retry_after' else due_reason end,
            key_failures = coalesce(key_failures, 0) + replaced.failures,
            key_failing_since = least(key_failing_since, replaced.failing_since)
        where id = newest.id;
    end if;
    return replaced.total;
end
$$;
create or replace function hooks_relay.key_backoff(of_id text, failures int, wait_ms float8)
    returns interval
    language plpgsql stable set enable_seqscan = off as $$
begin
    return (
        select interval '1 second' * least(
            extract(epoch from latest_only)::float8,
            greatest(wait_ms / 1000, 1) * 2 ^ least(failures, 12))
        from hooks_relay.push_subscriptions
        where id = of_id and latest_only is not null
    );
end
$$;
create or replace function hooks_relay.exempt_replay() returns trigger language plpgsql as $$
begin
    new.period_ends_at := null;
    new.retry_after_until := null;
    new.replaced_by := null;
    if old.completed_at is not null then
        new.key_failing_since := null;
    end if;
    return new;
end
$$;
create or replace trigger exempt_replay
before update of replayed on hooks_relay.deliveries
for each row when (new.replayed)
execute function hooks_relay.exempt_replay();
create or replace function hooks_relay.await_replacement()
    returns trigger
    language plpgsql set enable_seqscan = off set enable_bitmapscan = off as $$
declare
    newer_due timestamptz;
begin
    select min(period_ends_at)
    into newer_due
    from hooks_relay.last_waiting(new.key_hash)
    where sequence > new.sequence;
    if newer_due is not null then
        new.state := 'pending';
        new.next_attempt_at := greatest(newer_due, new.retry_after_until);
        new.completed_at := null;
        new.failure := null;
    end if;
    return new;
end
$$;
create or replace trigger await_replacement
before update of failure on hooks_relay.deliveries
for each row
when (new.failure = 'exhausted' and new.key_hash is not null and not new.replayed)
execute function hooks_relay.await_replacement();
create or replace function hooks_relay.lock_keyed_deliveries(of_id text)
    returns setof text
    language sql set enable_seqscan = off as $$
    select id
    from hooks_relay.deliveries
    where id = any(array(
        select id
        from hooks_relay.deliveries
        where subscription_id = of_id
            and state in ('pending', 'processing')
            and key_hash is not null
    ))
    order by id
    for no key update
$$;
create or replace function hooks_relay.end_periods()
    returns trigger
    language plpgsql security definer set search_path = pg_catalog, pg_temp
    set enable_seqscan = off as $$
begin
    update hooks_relay.deliveries
    set
        period_ends_at = null,
        next_attempt_at = case
            when next_attempt_at = period_ends_at
                then greatest(least(next_attempt_at, now()), retry_after_until)
            else next_attempt_at
        end
    where id = any(array(select hooks_relay.lock_keyed_deliveries(new.id)));
    return null;
end
$$;
revoke execute on function hooks_relay.end_periods from public;
create or replace trigger end_periods
after update of latest_only, ordering_key on hooks_relay.push_subscriptions
for each row
when (
    old.latest_only is not null
    and (new.latest_only is null or new.ordering_key is distinct from old.ordering_key)
) execute function hooks_relay.end_periods();
create or replace function hooks_relay.wait_for_turn()
    returns trigger
    language plpgsql set enable_seqscan = off set enable_bitmapscan = off
    set plan_cache_mode = force_generic_plan as $$
declare
    replaced record;
begin
    if tg_op = 'INSERT' then
        perform from hooks_relay.erased_events
        where source = new.source and sequence = new.sequence;
    elsif old.completed_at is not null then
        perform from hooks_relay.push_subscriptions
        where id = new.subscription_id and not hooks_relay.has_keys(ordering_key, latest_only);
    end if;
    if found or new.from_other_source then
        new.key_hash := null;
        return new;
    end if;
    if new.completed_at is not null then
        return new;
    end if;
    if tg_op = 'INSERT' and new.period_ends_at is not null then
        replaced := hooks_relay.replace_older(new.subscription_id, new.key_hash, new.sequence);
        new.replaced_count := replaced.total;
        new.key_failing_since := replaced.failing_since;
        new.period_ends_at := least(new.period_ends_at, replaced.due);
        new.key_failures := replaced.failures;
        new.retry_after_until := replaced.retry_after;
        new.next_attempt_at := greatest(new.period_ends_at, replaced.retry_after);
        if replaced.retry_after > now() then
            new.due_reason := 'retry_after';
        end if;
    end if;
    perform from hooks_relay.deliveries
    where key_hash = new.key_hash
        and completed_at is null
        and case when next_attempt_at is null then sequence else 0 end < new.sequence
    order by case when next_attempt_at is null then sequence else 0 end
    limit 1;
    if found then
        new.next_attempt_at := null;
        if new.replayed then
            insert into hooks_relay.changed_keys (subscription_id, key_hash)
            values (new.subscription_id, new.key_hash);
        end if;
        if tg_op = 'INSERT' and new.period_ends_at is not null then
            perform hooks_relay.note_key_once(new.subscription_id, new.key_hash);
        end if;
    end if;
    return new;
end
$$;
create or replace trigger wait_for_turn
before insert on hooks_relay.deliveries
for each row
when (new.key_hash is not null and (new.completed_at is null or new.replaced_by is not null))
execute function hooks_relay.wait_for_turn();
create or replace trigger wait_for_turn_again
before update of next_attempt_at on hooks_relay.deliveries
for each row
when (
    new.key_hash is not null
    and new.completed_at is null
    and new.next_attempt_at is not null
    and (
        old.completed_at is not null
        or old.next_attempt_at is null
        or old.key_hash is distinct from new.key_hash
    )
) execute function hooks_relay.wait_for_turn();
create or replace function hooks_relay.note_key() returns trigger language plpgsql as $$
begin
    insert into hooks_relay.changed_keys (subscription_id, key_hash)
    values (old.subscription_id, old.key_hash);
    return new;
end
$$;
create or replace trigger note_key
before update on hooks_relay.deliveries
for each row
when (
    old.key_hash is not null
    and old.completed_at is null
    and old.next_attempt_at is not null
    and new.state <> 'processing'
    and new.replaced_by is null
    and (
        new.state <> old.state
        or new.next_attempt_at is null
        or new.key_hash is distinct from old.key_hash
    )
) execute function hooks_relay.note_key();
create or replace function hooks_relay.remove_keys()
    returns trigger
    language plpgsql security definer set search_path = pg_catalog, pg_temp
    set enable_seqscan = off as $$
begin
    update hooks_relay.deliveries
    set
        key_hash = null,
        next_attempt_at = coalesce(
            next_attempt_at,
            retry_after_until,
            least(now(), case when not replayed then received_at end)
        )
    where id = any(array(select hooks_relay.lock_keyed_deliveries(new.id)));
    delete from hooks_relay.changed_keys where subscription_id = new.id;
    return null;
end
$$;
revoke execute on function hooks_relay.remove_keys from public;
create or replace trigger remove_keys
after update of ordering_key, latest_only, deleted_at on hooks_relay.push_subscriptions
for each row
when (
    hooks_relay.has_keys(old.ordering_key, old.latest_only)
    and (not hooks_relay.has_keys(new.ordering_key, new.latest_only) or new.deleted_at is not null)
) execute function hooks_relay.remove_keys();
create or replace function hooks_relay.waiting_for_turn(of_key uuid, max_rows int)
    returns setof hooks_relay.deliveries
    language sql stable as $$
    select *
    from hooks_relay.deliveries
    where key_hash = of_key
        and completed_at is null
        and case when next_attempt_at is null then sequence else 0 end > 0
    order by case when next_attempt_at is null then sequence else 0 end
    limit max_rows
$$;
create or replace function hooks_relay.last_waiting(of_key uuid)
    returns setof hooks_relay.deliveries
    language sql stable as $$
    select *
    from hooks_relay.deliveries
    where key_hash = of_key
        and completed_at is null
        and case when next_attempt_at is null then sequence else 0 end > 0
    order by case when next_attempt_at is null then sequence else 0 end desc
    limit 20
$$;
create or replace function hooks_relay.first_failure(of_id text, unsent_history jsonb)
    returns table (since timestamptz)
    language sql stable as $$
    select min(tried.at)
    from (
        select attempt.started_at
        from hooks_relay.attempts attempt
        where attempt.delivery_id = of_id
        union all
        select (try->>'at')::timestamptz
        from jsonb_array_elements(unsent_history) try
    ) tried (at)
    where tried.at > all(
        select attempt.started_at
        from hooks_relay.attempts attempt
        where attempt.delivery_id = of_id and attempt.outcome = 'succeeded'
    )
$$;
create or replace function hooks_relay.turns(of_id text)
    returns table (
        delivery_id text, source text, sequence bigint, received_at timestamptz, key_hash uuid,
        tries int, failing_since timestamptz
    )
    language sql stable as $$
    select
        delivery.id, delivery.source, delivery.sequence, delivery.received_at, delivery.key_hash,
        delivery.attempts + delivery.unsent_total,
        case
            when delivery.key_failing_since is not null then delivery.key_failing_since
            when delivery.attempts + delivery.unsent_total > 0 then (
                select since from hooks_relay.first_failure(delivery.id, delivery.unsent_history)
            )
        end
    from (
        select *
        from hooks_relay.deliveries delivery
        where delivery.subscription_id = of_id
            and delivery.state in ('pending', 'processing')
            and coalesce(delivery.claim_expires_at, delivery.next_attempt_at) is not null
        order by coalesce(delivery.claim_expires_at, delivery.next_attempt_at) desc
        limit 3000
    ) delivery
    where delivery.key_hash is not null
$$;
create or replace function hooks_relay.latest_only_subscriptions()
    returns setof text
    language plpgsql stable rows 10 set enable_seqscan = off set enable_bitmapscan = off as $$
begin
    return query
    select id from hooks_relay.push_subscriptions
    where latest_only is not null and deleted_at is null;
end
$$;
create or replace function hooks_relay.overdue_deliveries(of_id text)
    returns setof hooks_relay.deliveries
    language plpgsql stable rows 20 set enable_seqscan = off set enable_bitmapscan = off
    set jit = off as $$
begin
    return query
    select distinct on (id) *
    from (
        (
            select *
            from hooks_relay.deliveries
            where subscription_id = of_id and state in ('pending', 'processing')
            order by coalesce(claim_expires_at, next_attempt_at)
            limit 10000
        )
        union all
        (
            select *
            from hooks_relay.deliveries
            where subscription_id = of_id
                and state in ('pending', 'processing')
                and coalesce(claim_expires_at, next_attempt_at) is not null
            order by coalesce(claim_expires_at, next_attempt_at) desc
            limit 3000
        )
        union all
        select * from hooks_relay.oldest_open_delivery(of_id)
    ) delivery
    where period_ends_at is null
        or least(period_ends_at, next_attempt_at) <= now()
        or attempts + unsent_total > 0
        or key_failing_since is not null;
end
$$;
create or replace function hooks_relay.blocked_latest_keys(of_id text)
    returns table (
        delivery_id text, source text, sequence bigint, received_at timestamptz, key_hash uuid,
        tries int, failing_since timestamptz
    )
    language sql stable as $$
    select distinct on (delivery.key_hash)
        delivery.id, delivery.source, delivery.sequence, delivery.received_at, delivery.key_hash,
        delivery.attempts + delivery.unsent_total,
        coalesce(
            delivery.key_failing_since,
            (select since from hooks_relay.first_failure(delivery.id, delivery.unsent_history))
        ) as failing_since
    from hooks_relay.overdue_deliveries(of_id) delivery
    where delivery.key_hash is not null
        and (
            delivery.key_failing_since is not null
            or delivery.attempts + delivery.unsent_total > 0
                and delivery.next_attempt_at is not null
                and exists (select from hooks_relay.waiting_for_turn(delivery.key_hash, 1))
        )
    order by delivery.key_hash, failing_since
$$;
create or replace function hooks_relay.blocked_keys(of_id text)
    returns table (
        delivery_id text, source text, sequence bigint, received_at timestamptz, tries int,
        since timestamptz, waiting bigint
    )
    language plpgsql stable rows 20 set enable_seqscan = off set enable_bitmapscan = off
    set jit = off as $$
declare
    is_latest_only bool;
begin
    select latest_only is not null
    into is_latest_only
    from hooks_relay.push_subscriptions
    where id = of_id and hooks_relay.has_keys(ordering_key, latest_only);
    if not found then
        return;
    end if;
    return query
    select
        blocker.delivery_id, blocker.source, blocker.sequence, blocker.received_at, blocker.tries,
        blocker.failing_since,
        (select count(*) from hooks_relay.waiting_for_turn(blocker.key_hash, 1000))
    from (
        select turn.*
        from hooks_relay.turns(of_id) turn, hooks_relay.waiting_for_turn(turn.key_hash, 1)
        where not is_latest_only and turn.tries > 0
        union all
        select * from hooks_relay.blocked_latest_keys(of_id) where is_latest_only
        order by failing_since, sequence
        limit 20
    ) blocker
    where blocker.failing_since is not null
    order by blocker.failing_since, blocker.sequence;
end
$$;
create or replace function hooks_relay.waiting_for_turn_since(of_id text)
    returns timestamptz
    language plpgsql stable set enable_seqscan = off set enable_bitmapscan = off set jit = off as $$
begin
    return (
        with old_turns as (
            select *
            from hooks_relay.turns(of_id) any_turn
            where any_turn.received_at <= now() - interval '5 minutes'
        )
        select min(coalesce(waiter.period_ends_at, waiter.received_at))
        from (
            select key_hash
            from old_turns
            union
            (
                select key_hash
                from hooks_relay.changed_keys
                where subscription_id = of_id
                order by key_hash
                limit 1000
            )
            except
            select key_hash
            from old_turns
            where failing_since <= now() - interval '5 minutes'
        ) moving_key,
            hooks_relay.waiting_for_turn(moving_key.key_hash, 1) waiter
        where not waiter.replayed and waiter.attempts = 0
    );
end
$$;
create or replace function hooks_relay.first_arrival_after(source_name text, after bigint)
    returns timestamptz
    language plpgsql stable as $$
declare
    first_day date;
    stored_day date;
    arrival timestamptz;
    day_end timestamptz;
    is_past bool;
    usual_timeout text := current_setting('lock_timeout');
begin
    select event_day.day
    into first_day
    from hooks_relay.event_days event_day
    where event_day.source = source_name and event_day.first_sequence <= after + 1
    order by event_day.first_sequence desc
    limit 1;
    for stored_day in
        select event_day.day
        from hooks_relay.event_days event_day
        where event_day.source = source_name and event_day.day >= coalesce(first_day, '-infinity')
        order by event_day.day
    loop
        day_end := (stored_day + 1)::timestamp at time zone 'UTC';
        is_past := day_end < now() - interval '15 minutes';
        if is_past then
            perform set_config('lock_timeout', '1ms', true);
        end if;
        execute 'select received_at from hooks_relay.events
            where source = $1 and sequence > $2 and received_at >= $3 and received_at < $4
                and erased_at is null
            order by sequence limit 1'
        into arrival
        using source_name, after, stored_day::timestamp at time zone 'UTC', day_end;
        perform set_config('lock_timeout', usual_timeout, true);
        exit when arrival is not null;
    end loop;
    return arrival;
exception when lock_not_available then
    if is_past then
        return day_end;
    end if;
    raise;
end
$$;
create or replace function hooks_relay.subscription_lag(
    of_id text default null, of_source text default null
) returns table (
        subscription_id text, state text, behind bigint, open bigint, events bigint,
        is_upper_bound bool, oldest_at timestamptz, untried_since timestamptz, should_send bool,
        lagging_since timestamptz, limited_by text, claimable bigint
    )
    language sql stable as $$
    select
        cursor_row.subscription_id, cursor_row.state, backlog.behind, backlog.open,
        greatest(
            backlog.behind + backlog.open,
            case
                when backlog.open > 10000 then (
                    select hooks_relay.count_after(cursor_row.source, delivery.sequence - 1)
                    from hooks_relay.oldest_open_delivery(cursor_row.subscription_id) delivery
                    where delivery.source = cursor_row.source
                )
            end
        ),
        backlog.open > 10000 or backlog.behind > 0 and cursor_row.filter_id is not null,
        least(
            log.first_at,
            case
                when cursor_row.filter_id is not null
                    and cursor_row.subscription_id in (
                        select hooks_relay.latest_only_subscriptions()
                    )
                    then (
                        select min(least(
                            coalesce(delivery.period_ends_at, delivery.received_at),
                            delivery.key_failing_since,
                            now()
                        ))
                        from hooks_relay.overdue_deliveries(cursor_row.subscription_id) delivery
                    )
                else (
                    select delivery.received_at
                    from hooks_relay.oldest_open_delivery(cursor_row.subscription_id) delivery
                )
            end
        ),
        backlog.untried_since, backlog.should_send, lagging.since,
        case
            when lagging.since is not null then (
                select
                    case
                        when not exists (
                            select from hooks_relay.service_instances
                            where service = 'push-worker'
                                and seen_at > now() - interval '30 seconds'
                        ) then 'workers'
                        when cursor_row.backoff_until > now() - interval '5 seconds' then 'receiver'
                        when cursor_row.rate_left < 1
                            and extract(epoch from now() - cursor_row.rate_at)
                                < 1 + 1 / subscription.rate
                            and response_time.seconds * subscription.rate < limits.window_size
                            then 'rate'
                        when subscription.ordered
                            and 'transform' = any(subscription.encrypted_names)
                            and cursor_row.last_attempt_succeeded
                            and response_time.seconds < 0.02
                            then 'script'
                        when limits.in_flight >= limits.window_size
                            or extract(epoch from now() - cursor_row.window_full_at)
                                < 5 + response_time.seconds
                            or cursor_row.failing_since is not null
                                and (subscription.ordered or limits.capacity_for_new is not null)
                            then case when subscription.ordered then 'order' else 'receiver' end
                        when hooks_relay.has_keys(
                                subscription.ordering_key, subscription.latest_only
                            )
                            and (
                                select delivery.next_attempt_at is null
                                    or delivery.next_attempt_at > now() - interval '5 seconds'
                                from hooks_relay.deliveries delivery
                                where delivery.subscription_id = cursor_row.subscription_id
                                    and delivery.state = 'pending'
                                    and delivery.cycle_attempts + delivery.unsent = 0
                                order by delivery.next_attempt_at
                                limit 1
                            )
                            and backlog.due < limits.window_size
                            and (
                                subscription.latest_only is null
                                or hooks_relay.waiting_for_turn_since(subscription.id) <= now()
                            )
                            then 'order'
                        when 'transform' = any(subscription.encrypted_names) then 'script'
                        else 'workers'
                    end
                from hooks_relay.push_subscriptions subscription,
                    hooks_relay.subscription_capacity limits,
                    (
                        select coalesce(
                            avg((
                                select attempt.duration_ms
                                from hooks_relay.attempts attempt
                                where attempt.delivery_id = recent.id
                                order by attempt.number desc
                                limit 1
                            )),
                            0
                        ) / 1000 as seconds
                        from (
                            select delivery.id
                            from hooks_relay.deliveries delivery
                            where delivery.subscription_id = cursor_row.subscription_id
                                and delivery.source = cursor_row.source
                                and delivery.sequence <= coalesce(
                                    (
                                        select claim.sequence
                                        from hooks_relay.deliveries claim
                                        where claim.subscription_id = cursor_row.subscription_id
                                            and claim.state = 'processing'
                                        order by claim.claim_expires_at
                                        limit 1
                                    ),
                                    cursor_row.cursor
                                )
                            order by delivery.sequence desc
                            limit 10
                        ) recent
                    ) response_time
                where subscription.id = cursor_row.subscription_id
                    and limits.subscription_id = cursor_row.subscription_id
            )
        end,
        case
            when backlog.should_send and (backlog.behind > 0 or backlog.due > 0)
                then (
                    select least(
                        limits.capacity,
                        backlog.due + case
                            when limits.ordered and backlog.open > 0 then 0
                            else least(backlog.behind, limits.capacity_for_new)
                        end
                    )
                    from hooks_relay.subscription_capacity limits
                    where limits.subscription_id = cursor_row.subscription_id
                )
            else 0
        end
    from (
        select
            (cursor_row).source,
            (cursor_row).cursor,
            head.last_sequence as newest,
            array_agg(cursor_row) as cursors,
            (cursor_row).cursor < head.last_sequence
                and (
                    (cursor_row).filter_id is not null
                    and (cursor_row).caught_up_at
                        between now() - interval '5 seconds' and now() + interval '5 seconds'
                ) is not true as is_behind
        from (
            select cursor_row
            from hooks_relay.subscription_cursors cursor_row
            where cursor_row.subscription_id = of_id
            union all
            select cursor_row
            from hooks_relay.subscription_cursors cursor_row
            where cursor_row.source = of_source
            union all
            select cursor_row
            from hooks_relay.subscription_cursors cursor_row
            left join hooks_relay.source_heads head on head.source = cursor_row.source
            where of_id is null
                and of_source is null
                and (
                    cursor_row.cursor < head.last_sequence
                    or cursor_row.subscription_id in (
                        select next_due.subscription_id
                        from hooks_relay.next_due_deliveries next_due
                    )
                )
        ) selected_cursors
        left join hooks_relay.source_heads head on head.source = (cursor_row).source
        where (cursor_row).state <> 'deleted'
        group by 1, 2, 3, 5
    ) cursor_group
    cross join lateral (
        select
            cursor_group.cursors,
            case
                when cursor_group.is_behind
                    then hooks_relay.count_after(cursor_group.source, cursor_group.cursor)
                else 0
            end as events,
            case
                when cursor_group.is_behind
                    then hooks_relay.first_arrival_after(cursor_group.source, cursor_group.cursor)
            end as first_at
        offset 0
    ) log
    cross join unnest(log.cursors) cursor_row
    cross join lateral (
        select
            case
                when log.events > 0 then log.events - (
                    select count(*)
                    from hooks_relay.deliveries delivery
                    where delivery.subscription_id = cursor_row.subscription_id
                        and delivery.source = cursor_row.source
                        and not delivery.erased
                        and delivery.sequence between cursor_row.cursor + 1 and cursor_group.newest
                )
                else 0
            end as behind,
            (
                select count(*)
                from (
                    (
                        select from hooks_relay.deliveries delivery
                        where delivery.subscription_id = cursor_row.subscription_id
                            and delivery.state = 'pending'
                        order by delivery.received_at
                        limit (select 10001)
                    )
                    union all
                    select from hooks_relay.deliveries delivery
                    where delivery.subscription_id = cursor_row.subscription_id
                        and delivery.state = 'processing'
                    limit 10001
                ) open_delivery
            ) as open,
            (
                select count(*)
                from (
                    select from hooks_relay.deliveries delivery
                    where delivery.subscription_id = cursor_row.subscription_id
                        and delivery.state in ('pending', 'processing')
                        and coalesce(delivery.claim_expires_at, delivery.next_attempt_at) <= now()
                    order by coalesce(delivery.claim_expires_at, delivery.next_attempt_at)
                    limit cursor_row.window_size
                ) due_delivery
            ) as due,
            least(
                log.first_at,
                (
                    select
                        case
                            when delivery.replayed or delivery.attempts > 0
                                then delivery.next_attempt_at
                            else coalesce(delivery.period_ends_at, delivery.received_at)
                        end
                    from hooks_relay.deliveries delivery
                    where delivery.subscription_id = cursor_row.subscription_id
                        and delivery.state = 'pending'
                        and delivery.cycle_attempts + delivery.unsent = 0
                        and delivery.next_attempt_at is not null
                    order by delivery.next_attempt_at
                    limit 1
                ),
                case
                    when cursor_row.filter_id is not null
                        and (
                            select delivery.next_attempt_at is null
                            from hooks_relay.deliveries delivery
                            where delivery.subscription_id = cursor_row.subscription_id
                                and delivery.state = 'pending'
                                and delivery.cycle_attempts + delivery.unsent = 0
                            order by delivery.next_attempt_at desc
                            limit 1
                        ) then hooks_relay.waiting_for_turn_since(cursor_row.subscription_id)
                end
            ) as untried_since,
            cursor_row.state = 'active'
                and (cursor_row.failing_since <= now() - interval '5 minutes') is not true
                and cursor_row.source not in (
                    select source_row.name
                    from hooks_relay.sources source_row
                    where source_row.paused
                ) as should_send
        offset 0
    ) backlog
    cross join lateral (
        select
            case
                when backlog.should_send and backlog.untried_since <= now() - interval '5 minutes'
                    then coalesce(
                        (
                            select incident.since
                            from hooks_relay.incidents incident
                            where incident.kind = 'subscription.lagging'
                                and incident.subject = cursor_row.subscription_id collate "default"
                                and incident.closed_at is null
                        ),
                        (
                            select since
                            from greatest(
                                backlog.untried_since,
                                cursor_row.state_at,
                                cursor_row.outage_ended_at,
                                (
                                    select coalesce(
                                        incident.closed_at,
                                        case
                                            when not exists (
                                                select from hooks_relay.blocked_keys(
                                                    cursor_row.subscription_id
                                                ) blocked_key
                                                where blocked_key.since
                                                    <= now() - interval '15 minutes'
                                            ) then now()
                                        end
                                    )
                                    from hooks_relay.incidents incident
                                    where incident.kind = 'subscription.blocked'
                                        and incident.subject
                                            = cursor_row.subscription_id collate "default"
                                ),
                                (
                                    select source_row.resumed_at
                                    from hooks_relay.sources source_row
                                    where source_row.name = cursor_row.source
                                )
                            ) since
                            where since <= now() - interval '15 minutes'
                        )
                    )
            end as since
        offset 0
    ) lagging
$$;
create or replace function hooks_relay.note_resumed_source() returns trigger language plpgsql as $$
begin
    new.resumed_at := now();
    return new;
end
$$;
create or replace trigger note_resumed_source
before update of paused on hooks_relay.sources
for each row when (old.paused and not new.paused)
execute function hooks_relay.note_resumed_source();
create or replace function hooks_relay.lock_subscriptions_of(source_names text[])
    returns text[]
    language sql as $$
    select array(
        select cursor_row.subscription_id
        from hooks_relay.subscription_cursors cursor_row
        where cursor_row.subscription_id = any(array(
            select reached.subscription_id
            from unnest(source_names) as name, hooks_relay.subscriptions_reached_by(name) reached
        ))
        order by cursor_row.subscription_id
        for no key update
    )
$$;
revoke execute on function hooks_relay.lock_subscriptions_of from public;
create or replace function hooks_relay.clear_erased_keys() returns void language plpgsql as $$
declare
    part record;
begin
    perform from hooks_relay.erasure_revision for no key update skip locked;
    if not found then
        return;
    end if;
    for part in
        select day, to_regclass('hooks_relay.events_' || to_char(day, 'YYYYMMDD')) as partition
        from hooks_relay.erased_events
        where key_needed_until < now()
        group by day
    loop
        continue when part.partition is null;
        execute format($clear$
            with due as (
                update hooks_relay.erased_events set key_needed_until = null
                where day = $1 and key_needed_until < now()
                returning source, sequence)
            update %s event set dedupe_key = sha256(convert_to(event.event_id, 'UTF8'))
            from due
            where event.source = due.source and event.sequence = due.sequence$clear$,
            part.partition)
        using part.day;
    end loop;
end
$$;
revoke execute on function hooks_relay.clear_erased_keys from public;
create or replace function hooks_relay.erase_events(
    source_names text[], sequences bigint[], out events bigint, out cancelled bigint
)
    language plpgsql security definer set search_path = pg_catalog, pg_temp as $$
declare
    sources text[] := array(select distinct unnest(source_names));
    subscription_ids text[];
    delivery_ids text[];
    relieved text[];
    part record;
    changed bigint;
begin
    update hooks_relay.erasure_revision set change_id = gen_random_uuid();
    perform hooks_relay.lock_subscriptions_of(sources);
    lock table hooks_relay.push_subscriptions in share mode;
    subscription_ids := hooks_relay.lock_subscriptions_of(sources);
    delivery_ids := array(
        select delivery.id
        from hooks_relay.deliveries delivery
        where delivery.id = any(array(
            select event_delivery.id
            from (
                select source, array_agg(sequence) as numbers
                from unnest(source_names, sequences) as given (source, sequence)
                group by source
            ) requested
            cross join unnest(subscription_ids) as subscription (id)
            cross join lateral (
                select id
                from hooks_relay.deliveries
                where subscription_id = subscription.id collate "C"
                    and source = requested.source
                    and sequence = any(requested.numbers)
                offset 0
            ) event_delivery
        ))
        order by delivery.id
        for no key update
    );
    select count(*), array_agg(distinct delivery.subscription_id)
    into cancelled, relieved
    from hooks_relay.deliveries delivery
    where delivery.id = any(delivery_ids) and delivery.state in ('pending', 'processing', 'failed');
    update hooks_relay.deliveries delivery
    set
        erased = true,
        state = case when delivery.state = 'delivered' then delivery.state else 'cancelled' end,
        completed_at = coalesce(delivery.completed_at, clock_timestamp()),
        failure = null,
        unsent_reason = null,
        unsent_history = null,
        claim_token = null,
        claim_expires_at = null,
        lost_claims = 0,
        key_hash = null
    where delivery.id = any(delivery_ids);
    delete from hooks_relay.changed_keys changed_key
    where changed_key.subscription_id = any(subscription_ids)
        and not exists (select from hooks_relay.waiting_for_turn(changed_key.key_hash, 1));
    update hooks_relay.attempts attempt
    set response = null, error = null, error_key = null
    where attempt.delivery_id = any(delivery_ids)
        and num_nonnulls(attempt.response, attempt.error, attempt.error_key) > 0;
    events := 0;
    for part in
        select
            requested.source, event_day.day,
            to_regclass('hooks_relay.events_' || to_char(event_day.day, 'YYYYMMDD')) as partition,
            array_agg(requested.sequence) as numbers
        from unnest(source_names, sequences) as requested (source, sequence)
        cross join lateral (
            select day
            from hooks_relay.event_days
            where source = requested.source and first_sequence <= requested.sequence
            order by first_sequence desc
            limit 1
        ) event_day
        group by requested.source, event_day.day
    loop
        continue when part.partition is null;
        execute format($erase$
            with cleared as (
                update %s
                set erased_at = clock_timestamp(), body = '', body_sha256 = '', headers = '',
                    target = '', remote_addr = null, verified_scheme = null
                where source = $1 and sequence = any($2) and erased_at is null
                returning source, sequence, received_at)
            insert into hooks_relay.erased_events (source, sequence, day, key_needed_until)
            select source, sequence, $3, received_at + interval '72 hours' from cleared$erase$,
            part.partition)
        using part.source, part.numbers, part.day;
        get diagnostics changed = row_count;
        events := events + changed;
    end loop;
    perform hooks_relay.clear_erased_keys();
    update hooks_relay.subscription_cursors cursor_row
    set failing_since = null
    where cursor_row.subscription_id = any(relieved)
        and cursor_row.failing_since is not null
        and (
            select delivery.id
            from hooks_relay.deliveries delivery
            where delivery.subscription_id = cursor_row.subscription_id
                and delivery.state in ('pending', 'processing')
            order by coalesce(delivery.claim_expires_at, delivery.next_attempt_at)
            limit 1
        ) is null;
    delete from hooks_relay.replay_requests replay
    using unnest(source_names, sequences) as requested (source, sequence)
    where replay.source = requested.source and replay.sequence = requested.sequence;
    delete from hooks_relay.forward_requests request
    using unnest(source_names, sequences) as requested (source, sequence)
    where request.source = requested.source and request.sequence = requested.sequence;
    lock table hooks_relay.forward_results in share row exclusive mode;
    delete from hooks_relay.forward_results result
    using unnest(source_names, sequences) as requested (source, sequence)
    where result.source = requested.source and result.sequence = requested.sequence;
    perform pg_notify('hooks', '!push');
end
$$;
revoke execute on function hooks_relay.erase_events from public;
create or replace function hooks_relay.record_forward_results(
    token uuid, source_name text, target_origin text, results jsonb
)
    returns void
    language plpgsql security definer
    set search_path = pg_catalog, pg_temp set lock_timeout = '1s' as $$
declare
    client uuid;
    part record;
    found_sequences bigint[];
    stored_sequences bigint[] := '{}';
begin
    select client_id into client
    from hooks_relay.token_rights
    where id = token and (reads is null or source_name = any(reads));
    if not found then
        return;
    end if;
    lock table hooks_relay.forward_results in row exclusive mode;
    for part in
        select
            to_regclass('hooks_relay.events_' || to_char(event_day.day, 'YYYYMMDD')) as partition,
            array_agg(result.sequence) as numbers
        from jsonb_to_recordset(results) as result (sequence bigint)
        cross join lateral (
            select day
            from hooks_relay.event_days
            where source = source_name and first_sequence <= result.sequence
            order by first_sequence desc
            limit 1
        ) event_day
        group by event_day.day
    loop
        continue when part.partition is null;
        execute format(
            'select array_agg(sequence) from %s
             where source = $1 and sequence = any($2) and erased_at is null',
            part.partition)
        into found_sequences
        using source_name, part.numbers;
        stored_sequences := stored_sequences || found_sequences;
    end loop;
    insert into hooks_relay.forward_results (
        source, sequence, token_id, client_id, target, is_replay, is_signed, duration_ms, status,
        error, response)
    select source_name, sequence, token, client, target_origin, is_replay, is_signed, duration_ms,
        status, error, response
    from jsonb_to_recordset(results) as result (
        sequence bigint, is_replay bool, is_signed bool, duration_ms int, status int, error text,
        response text)
    where sequence = any(stored_sequences);
    delete from hooks_relay.forward_results
    where id = any(array(
        select id
        from hooks_relay.forward_results
        where source = source_name and client_id = client
            and id <= (
                select id
                from hooks_relay.forward_results
                where source = source_name and client_id = client
                order by id desc
                offset 1000 limit 1)
        for update skip locked));
end
$$;
revoke execute on function hooks_relay.record_forward_results from public;
create or replace function hooks_relay.pluralize(n bigint, singular text, plural text)
    returns text
    language sql immutable
    return n || ' ' || case n when 1 then singular else plural end;
create or replace function hooks_relay.pluralize_up_to(
    n bigint, max_counted bigint, singular text, plural text
) returns text
    language sql immutable
    return case when n >= max_counted then 'at least ' else '' end
        || hooks_relay.pluralize(nullif(n, 0), singular, plural);
create or replace function hooks_relay.span_text(span interval)
    returns text
    language sql immutable as $$
    select
        case
            when minutes < 120
                then hooks_relay.pluralize(greatest(minutes, 1), 'minute', 'minutes')
            when minutes < 2880 then minutes / 60 || ' hours'
            else minutes / 1440 || ' days'
        end
    from cast(floor(extract(epoch from span) / 60) as bigint) as minutes
$$;
create or replace function hooks_relay.time_text(at timestamptz)
    returns text
    language sql stable
    return to_char(at at time zone 'UTC', 'Mon FMDD, HH24:MI');
create or replace function hooks_relay.name_or_id(name text, id text)
    returns text
    language sql immutable
    return case when name ~ '^[A-Za-z0-9_.][A-Za-z0-9_.-]*$' then name else id end;
create or replace function hooks_relay.period_text(data jsonb)
    returns text
    language sql stable as $$
    select format(
        'The problem lasted %s, from %s to %s UTC.',
        hooks_relay.span_text(until - since),
        case
            when is_today then to_char(since at time zone 'UTC', 'HH24:MI')
            else hooks_relay.time_text(since)
        end,
        case
            when is_today then to_char(until at time zone 'UTC', 'HH24:MI')
            else hooks_relay.time_text(until)
        end
    )
    from jsonb_to_record(data) as period(since timestamptz, until timestamptz),
        lateral (select since >= date_trunc('day', now(), 'UTC') as is_today) today
    where since is not null and until is not null
$$;
create or replace function hooks_relay.stuck_text(data jsonb)
    returns text
    language sql stable as $$
    select nullif(
        concat_ws(
            ', and ',
            hooks_relay.pluralize_up_to(blocked_keys, 20, 'key is', 'keys are') || ' still blocked',
            hooks_relay.pluralize_up_to(retrying, 1000, 'delivery is', 'deliveries are')
                || ' still retrying',
            hooks_relay.pluralize_up_to(failed, 1000, 'delivery has', 'deliveries have')
                || ' been given up'
        ),
        ''
    )
    from jsonb_to_record(data) as stuck(blocked_keys bigint, retrying bigint, failed bigint)
$$;
create or replace function hooks_relay.outage_text(data jsonb)
    returns text
    language sql stable as $$
    select concat_ws(
        ' ',
        format(
            case
                when outage.partial
                    then
                        'An ingest process could not store some webhooks for %s, '
                        'while it stored others.'
                else 'An ingest process could not store events for %s: %s.'
            end,
            case
                when seconds < 120 then hooks_relay.pluralize(seconds, 'second', 'seconds')
                when seconds < 7200 then seconds / 60 || ' minutes'
                else seconds / 3600 || ' hours'
            end,
            data->>'error'
        ),
        case
            when stored > 0 then format(
                'It held and then stored %s.', hooks_relay.pluralize(stored, 'webhook', 'webhooks')
            )
        end,
        case
            when set_aside > 0 then format(
                'It still holds %s that the database fails to store, although it stores others. '
                'Check the database''s log and memory.',
                hooks_relay.pluralize(set_aside, 'webhook', 'webhooks')
            )
        end,
        case
            when dropped + not_held = 0 and set_aside > 0 then null
            when dropped + not_held = 0 then 'This process lost no webhook.'
            else format(
                'It dropped %s and could not hold %s. '
                'They were sent to %s%s between %s and %s UTC. '
                'Unless the provider retries, resend them from its delivery log.',
                hooks_relay.pluralize(dropped, 'webhook', 'webhooks'),
                not_held,
                (
                    select string_agg(format('%s (%s)', loss->>'source', loss->>'count'), ', ')
                    from jsonb_array_elements(lost) loss
                ),
                ' and ' || nullif(lost_sources - jsonb_array_length(lost), 0) || ' more',
                to_char(lost_since at time zone 'UTC', 'YYYY-MM-DD HH24:MI:SS'),
                to_char(
                    (lost_until + interval '0.999999 seconds') at time zone 'UTC',
                    'YYYY-MM-DD HH24:MI:SS'
                )
            )
        end
    )
    from jsonb_to_record(data) as outage(
        seconds bigint, stored bigint, dropped bigint, not_held bigint, lost jsonb, partial bool,
        set_aside bigint, lost_sources int, lost_since timestamptz, lost_until timestamptz
    )
$$;
create or replace function hooks_relay.subjects_text(occurrences int, data jsonb)
    returns text
    language sql stable as $$
    select
        case
            when data ? 'subjects' then (
                select concat(
                    string_agg(name #>> '{}', ', '),
                    ' and ' || nullif(occurrences - count(*), 0) || ' more'
                )
                from jsonb_path_query(data, '$.subjects[0 to 9].subject') name
            )
            else concat_ws(' ', nullif(data->>'subject_kind', 'relay'), data->>'subject')
        end
$$;
create or replace function hooks_relay.problem_text(occurrences int, data jsonb)
    returns text
    language sql stable as $$
    select format(
        case data->>'reason'
            when 'repaired' then 'The problem of %s is over. The alert was: %s'
            when 'cancelled' then
                'The alert about %s is closed without a repair, because deliveries were '
                'cancelled. Replay their events if you still need them. The alert was: %s'
            when 'failed' then
                'The alert about %s is closed without a repair, because deliveries were '
                'given up. Retry them once you have fixed the receiver. The alert was: %s'
            when 'expired' then
                'The alert about %s has expired, but hooks has seen no repair, so check that '
                'yourself. The alert was: %s'
            when 'deleted' then
                'The alert about %s is closed, because that was deleted. The alert was: %s'
            else 'There is a problem with %s: %s Run `hooksctl doctor` to see what to do.'
        end,
        hooks_relay.subjects_text(occurrences, data),
        data->>'summary'
    )
$$;
create or replace function hooks_relay.system_event_text(
    type text, name text, occurrences int, data jsonb
) returns text
    language sql stable as $$
    select
        case text_type
            when 'problem.opened' then hooks_relay.problem_text(occurrences, data)
            when 'problem.ended' then hooks_relay.problem_text(occurrences, data)
            when 'problem.reminder' then format(
                '%s still open: %s%s. Run `hooksctl doctor` to see what to do.',
                hooks_relay.pluralize(occurrences, 'alert is', 'alerts are'),
                (
                    select string_agg(format('%s (%s)', subject, replace(kind, '_', ' ')), ', ')
                    from jsonb_to_recordset(data->'incidents') as named(kind text, subject text)
                ),
                ' and ' || nullif(occurrences - jsonb_array_length(data->'incidents'), 0) || ' more'
            )
            when 'evaluation.stopped' then format(
                'No inspector has checked for problems for %s, so you get no alert if a receiver '
                'fails, a source rejects webhooks or ingest stops. Start the inspector, or read '
                'its log if it is running.',
                span
            )
            when 'subscription.failing' then format(
                'Subscription %s has been failing for %s: %s. %s in the backlog. '
                'hooks keeps retrying, '
                'so %s.',
                name,
                span,
                coalesce(error, 'no request succeeds'),
                waiting,
                case
                    when data->>'status' like '3%' then
                        'exempt the webhook''s path from signing in, or change the URL to the '
                        'target of the redirect'
                    when data->>'pending' = '1' then 'read the receiver''s log for the cause'
                    else 'check that the receiver is running, and read its log'
                end
            )
            when 'subscription.lagging' then format(
                'Subscription %s has been lagging for %s, because %s. %s waiting. %s.',
                name,
                span,
                case data->>'limited_by'
                    when 'receiver' then 'the receiver does not keep up'
                    when 'rate' then 'its rate limit is too low'
                    when 'order' then 'it sends events in order'
                    when 'script' then 'its script is too slow'
                    else 'too few push-workers are running'
                end,
                waiting,
                case data->>'limited_by'
                    when 'receiver' then 'Make the receiver faster, or give it more capacity'
                    when 'rate' then 'Raise the limit if the receiver can take more'
                    when 'order' then 'Make the receiver faster, or order fewer events together'
                    when 'script' then 'Make the script faster, or start more push-workers'
                    else 'Start more push-workers'
                end
            )
            when 'subscription.caught_up' then format('Subscription %s has caught up.', name)
            when 'subscription.blocked' then format(
                case
                    when data ? 'latest_only' and data->'blocked_keys' = '1' then
                        'Subscription %s has %s: requests for the key of %s/%s have been failing '
                        'for %s, although newer events have arrived.'
                    when data ? 'latest_only' then
                        'Subscription %s has %s. Requests for the key of %s/%s have been failing '
                        'longest, for %s. This alert stays open while any key remains stuck.'
                    when data->'blocked_keys' = '1' then
                        'Subscription %s has %s: %s/%s has been failing for %s. '
                        '%s%s waiting for it.'
                    else
                        'Subscription %s has %s. %s/%s has been failing longest, for %s. '
                        '%s%s waiting for it. This alert stays open while any key remains stuck.'
                end,
                name,
                hooks_relay.pluralize_up_to(
                    (data->>'blocked_keys')::bigint, 20, 'blocked key', 'blocked keys'
                ),
                data->>'source',
                data->>'sequence',
                span,
                case when data->'pending' = '1000' then 'At least ' end,
                waiting
            ) || ' Find that event in the receiver''s log, fix the cause, and retry it.'
            when 'subscription.unblocked' then format(
                case
                    when hooks_relay.stuck_text(data) is null then
                        'Subscription %s is no longer blocked.'
                    else 'The longest-blocked keys of subscription %s are free, but %s.'
                end,
                name,
                hooks_relay.stuck_text(data)
            )
            when 'subscription.recovered' then format(
                'Subscription %s is delivering again%s.',
                name,
                ', but ' || hooks_relay.stuck_text(data)
            )
            when 'subscription.disabled' then format(
                'Subscription %s was disabled, because %s. Its events wait until you run '
                '`hooksctl push resume %4$s`, so fix the receiver first.%3$s',
                name,
                case data->>'reason'
                    when 'gone' then 'the receiver responded with 410 Gone'
                    when 'failing' then 'no request has succeeded for too long'
                    else data->>'reason'
                end,
                case when data->>'reason' = 'gone' then
                    ' If it responds with 410 only to events that it doesn''t want, you can add '
                    '410 to `--success-statuses`, but those events then count as delivered.'
                end,
                hooks_relay.name_or_id(name, data->>'subscription_id')
            )
            when 'delivery.failed' then format(
                'hooks has given up on %s to subscription %s: %s.%s',
                hooks_relay.pluralize(occurrences, 'delivery', 'deliveries'),
                name,
                coalesce(
                    error,
                    case data->>'reason'
                        when 'expired' then 'the event is no longer stored'
                        when 'gone' then 'the receiver responded with 410 Gone'
                        when 'exhausted' then 'all attempts failed'
                        else 'workers stopped while they were sending it'
                    end
                ),
                case data->>'reason'
                    when 'expired' then ' If you still need it, resend it from the provider.'
                    else format(
                        ' hooks won''t try again by itself. Once you have fixed the receiver, run '
                        '`hooksctl deliveries retry --subscription %s`.',
                        hooks_relay.name_or_id(name, data->>'subscription_id')
                    )
                end
            )
            when 'backlog.expired' then format(
                '%s expired before subscription %s received them, so they won''t be sent. Get the '
                'subscription working again, and resend what you need from the provider.',
                hooks_relay.pluralize(occurrences, 'event', 'events'),
                name
            )
            when 'source.rejecting' then format(
                case
                    when data->'from_provider' = 'true' then
                        'Source %s has rejected %s requests in %s, apparently from its provider. '
                    else 'Source %s has rejected %s requests and accepted none for %s. '
                end || 'The last one got %s (%s). Run `hooksctl sources explain %1$s` to see why, '
                    'because these webhooks are lost unless the provider sends them again.',
                name,
                data->>'rejected',
                span,
                data->>'status',
                replace(error, '_', ' ')
            )
            when 'source.silent' then format(
                'Source %s has received no event for %s, which is longer than you expect. Check '
                'that its webhook is still active at the provider, and has the right URL.',
                name,
                span
            )
            when 'source.recovered' then format(
                case
                    when data->'setting_changed' = 'true'
                        then 'Source %s no longer counts as silent, because its settings changed.'
                    when data->>'after' = 'source.rejecting' then
                        'Source %s accepts its provider''s webhooks again. Unless the provider '
                        'retries, resend those that were rejected.'
                    else 'Source %s receives events again.'
                end,
                name
            )
            when 'outbox.stalled' then format(
                'Outbox %s has been stalled for %s: %s. Its events wait there until you fix that.',
                name,
                span,
                error
            )
            when 'outbox.recovered' then format('Outbox %s works again.', name)
            when 'recovery.failed' then format(
                'Missed events of source %s cannot be recovered: %s. New webhooks are not '
                'affected. If this lasts, fix the cause and run `hooksctl sources recover %1$s`.',
                name,
                data->>'problem'
            )
            when 'recovery.skipped' then format(
                'Source %s has missed %s that hooks could not recover by itself. '
                'Run `hooksctl sources recover %1$s` to ask the provider again.',
                name,
                hooks_relay.pluralize(
                    (data->>'rejected')::bigint + (data->>'expired')::bigint
                        + (data->>'abandoned')::bigint,
                    'event',
                    'events'
                )
            )
            when 'ingest.recovered' then hooks_relay.outage_text(data)
            else format('%s: %s', type, name)
        end
    from rtrim(data->>'error', '.') as error,
        coalesce(
            case when data ? 'after' and data->>'reason' <> 'repaired' then 'problem.ended' end, type
        ) as text_type,
        concat(
            case when data->'is_upper_bound' = 'true' then 'At most ' end,
            hooks_relay.pluralize((data->>'pending')::bigint, 'event is', 'events are')
        ) as waiting,
        hooks_relay.span_text(now() - (data->>'since')::timestamptz) as span
$$;
create or replace function hooks_relay.dated_text(
    type text, name text, occurrences int, data jsonb, stored_at timestamptz
) returns text
    language sql stable as $$
    select translate(
        concat_ws(
            ' ',
            case data->>'repeat_reason'
                when 'new_outage' then 'There is a new outage.'
                when 'grown' then 'This is getting worse.'
            end,
            coalesce(data->>'text', hooks_relay.system_event_text(type, name, occurrences, data)),
            case when data->>'reason' = 'repaired' then hooks_relay.period_text(data) end,
            format('(%s UTC)', hooks_relay.time_text(stored_at))
        ),
        '<>',
        '()'
    )
$$;
create or replace function hooks_relay.store_system_event(
    subject text, type text, event_id text, data jsonb, occurrences int, public_url text
) returns bigint
    language plpgsql as $$
declare
    subscription hooks_relay.push_subscriptions;
    head hooks_relay.source_heads;
    stored_at timestamptz;
    content bytea;
begin
    if (select database_id <> hooks_relay.current_database_id() from hooks_relay.log_state) then
        perform hooks_relay.raise_heads();
    end if;
    if hooks_relay.must_raise_heads() then
        return null;
    end if;
    select *
    into subscription
    from hooks_relay.push_subscriptions
    where id = subject and type !~ '^(source|outbox|recovery)\.';
    select *
    into strict head
    from hooks_relay.source_heads
    where source = 'hooks.system'
    for no key update;
    stored_at := greatest(head.last_received_at, clock_timestamp());
    select convert_to(
        (
            jsonb_strip_nulls(jsonb_build_object(
                'type', type,
                'text',
                    concat_ws(
                        ' ',
                        hooks_relay.dated_text(
                            type,
                            coalesce(subscription.name, subject),
                            occurrences,
                            data || jsonb_build_object('subscription_id', subscription.id),
                            stored_at
                        ),
                        link
                    ),
                'link', link,
                'subject', coalesce(
                    case when type = 'ingest.recovered' then 'ingest' end,
                    subscription.id, data->>'source', data->>'subject', nullif(subject, ''), 'relay'
                ),
                'subscription_id', subscription.id,
                'subscription', subscription.name,
                'source', coalesce(subscription.source, data->>'source'),
                'outbox', data->>'outbox',
                'count', occurrences,
                'at', to_char(stored_at at time zone 'UTC', 'YYYY-MM-DD"T"HH24:MI:SS.US"Z"')
            )) || jsonb_build_object('data', data - 'text')
        )::text,
        'UTF8'
    )
    into content
    from (
        select public_url || coalesce(
            '/push/' || subscription.id, '/sources/' || (data->>'source'), '/'
        ) as link
    ) page;
    insert into hooks_relay.events (
        source, sequence, received_at, event_id, dedupe_key, event_type, method, target, headers,
        exact, body, body_sha256
    )
    values (
        'hooks.system',
        head.last_sequence + 1,
        stored_at,
        store_system_event.event_id,
        sha256(convert_to(store_system_event.event_id, 'UTF8')),
        type,
        'POST',
        '/hooks.system',
        convert_to('Content-Type:application/json' || E'\n', 'UTF8'),
        true,
        content,
        sha256(content)
    );
    update hooks_relay.source_heads
    set last_sequence = head.last_sequence + 1, last_received_at = stored_at
    where source = 'hooks.system';
    if not exists (
        select from hooks_relay.event_days event_day
        where event_day.source = 'hooks.system'
            and event_day.day = (stored_at at time zone 'UTC')::date
    ) then
        update hooks_relay.event_days event_day
        set last_sequence = greatest(head.last_sequence, event_day.first_sequence)
        where event_day.source = 'hooks.system' and event_day.last_sequence is null;
        insert into hooks_relay.event_days (source, day, first_sequence)
        values ('hooks.system', (stored_at at time zone 'UTC')::date, head.last_sequence + 1);
    end if;
    return head.last_sequence + 1;
end
$$;
revoke execute on function hooks_relay.store_system_event from public;
create or replace function hooks_relay.notice_interval(kind text)
    returns interval
    language sql immutable
    return case kind when 'delivery.failed' then interval '1 hour' else interval '1 minute' end;
create or replace function hooks_relay.is_due(due_at timestamptz, period interval)
    returns bool
    language sql
    return due_at <= clock_timestamp() or isfinite(due_at) and due_at > clock_timestamp() + period;
create or replace function hooks_relay.is_notice_due(kind text, announced_at timestamptz)
    returns bool
    language sql
    return hooks_relay.is_due(
        announced_at + hooks_relay.notice_interval(kind), hooks_relay.notice_interval(kind));
create or replace function hooks_relay.count_notice(
    subject text, kind text, details jsonb, occurrences int
) returns void
    language sql security definer set search_path = pg_catalog, pg_temp as $$
    insert into hooks_relay.system_notices as notice (subject, kind, details, suppressed, counted_at)
    values ($1, $2, $3, $4, clock_timestamp())
    on conflict (subject, kind) do update
    set suppressed = least(notice.suppressed::bigint + excluded.suppressed, 2147483647),
        details = excluded.details,
        counted_at = excluded.counted_at
$$;
revoke execute on function hooks_relay.count_notice from public;
create or replace function hooks_relay.append_system_event(
    subject text, kind text, event_id text, details jsonb, occurrences int default 1,
    public_url text default null
) returns bigint
    language plpgsql security definer set search_path = pg_catalog, pg_temp as $$
declare
    notice hooks_relay.system_notices;
    is_due bool;
    number bigint;
begin
    is_due := not exists (
        select from hooks_relay.system_notices recent
        where recent.subject = append_system_event.subject
            and recent.kind = append_system_event.kind
            and not hooks_relay.is_notice_due(recent.kind, recent.announced_at)
    );
    if is_due then
        perform from hooks_relay.source_heads where source = 'hooks.system' for no key update;
    end if;
    insert into hooks_relay.system_notices (subject, kind)
    values (append_system_event.subject, append_system_event.kind)
    on conflict do nothing;
    select *
    into strict notice
    from hooks_relay.system_notices stored_notice
    where stored_notice.subject = append_system_event.subject
        and stored_notice.kind = append_system_event.kind
    for update;
    notice.suppressed := notice.suppressed + occurrences;
    notice.details := coalesce(append_system_event.details, notice.details);
    if is_due
        and notice.suppressed > 0
        and hooks_relay.is_notice_due(notice.kind, notice.announced_at)
    then
        number := hooks_relay.store_system_event(
            subject, notice.kind, event_id, notice.details, notice.suppressed, public_url
        );
    end if;
    if number is not null then
        select clock_timestamp(), 0, null
        into notice.announced_at, notice.suppressed, notice.details;
    end if;
    update hooks_relay.system_notices stored_notice
    set announced_at = notice.announced_at, suppressed = notice.suppressed, details = notice.details
    where stored_notice.subject = append_system_event.subject and stored_notice.kind = notice.kind;
    return number;
end
$$;
revoke execute on function hooks_relay.append_system_event from public;
create or replace view hooks_relay.store_problems as
select split_part(application_name, ': ', 2) as problem, count(*) as processes
from pg_stat_activity
where datname = current_database()
    and application_name like 'hooks-ingest cannot store: %'
    and has_function_privilege(usesysid, 'hooks_relay.report_outage(text, jsonb, text)', 'execute')
group by problem;
create or replace function hooks_relay.report_outage(event_id text, data jsonb, public_url text)
    returns void
    language plpgsql security definer set search_path = pg_catalog, pg_temp as $$
begin
    perform from hooks_relay.source_heads where source = 'hooks.system' for no key update;
    if exists (select from hooks_relay.find_duplicates(
        '{hooks.system}', array[event_id], array[sha256(convert_to(event_id, 'UTF8'))], '{86400}'))
    then
        return;
    end if;
    if hooks_relay.store_system_event(
        data->>'instance', 'ingest.recovered', event_id, data, 1, public_url
    ) is null
    then
        raise 'the heads have not been raised since the promotion';
    end if;
end
$$;
revoke execute on function hooks_relay.report_outage from public;
create or replace view hooks_relay.basic_alerts (kind, subject_kind, type) as
values
    ('failing', 'subscription', 'subscription.failing'),
    ('lagging', 'subscription', 'subscription.lagging'),
    ('blocked', 'subscription', 'subscription.blocked'),
    ('rejecting', 'source', 'source.rejecting'),
    ('silent', 'source', 'source.silent'),
    ('outbox_stalled', 'relay', 'outbox.stalled');
create or replace view hooks_relay.failing_subscriptions as
select
    cursor_row.subscription_id, subscription.name, cursor_row.source, cursor_row.failing_since,
    cursor_row.last_failure_at, cursor_row.last_status, cursor_row.last_error
from hooks_relay.subscription_cursors cursor_row
join hooks_relay.push_subscriptions subscription on subscription.id = cursor_row.subscription_id
where cursor_row.state = 'active'
    and cursor_row.failing_since is not null
    and (
        cursor_row.last_failure_at
            > greatest(now(), cursor_row.failing_since + interval '10 minutes')
            - interval '5 minutes'
        or case
            when subscription.latest_only is null then
                exists (select from hooks_relay.oldest_open_delivery(cursor_row.subscription_id))
            else exists (select from hooks_relay.overdue_deliveries(cursor_row.subscription_id))
        end
    );
create or replace function hooks_relay.count_stuck(of_id text)
    returns jsonb
    language plpgsql stable set enable_seqscan = off set enable_bitmapscan = off set jit = off as $$
begin
    return jsonb_build_object(
        'blocked_keys', (select count(*) from hooks_relay.blocked_keys(of_id)),
        'retrying', (
            select least(count(*), 1000)
            from (
                select attempts + unsent_total as tries
                from hooks_relay.deliveries
                where subscription_id = of_id
                    and state in ('pending', 'processing')
                    and coalesce(claim_expires_at, next_attempt_at) is not null
                order by coalesce(claim_expires_at, next_attempt_at) desc
                limit 3000
            ) open_delivery
            where tries > 0
        ),
        'failed', (
            select count(*)
            from (
                select from hooks_relay.deliveries
                where subscription_id = of_id and state = 'failed'
                limit 1000
            ) failed_delivery
        )
    );
end
$$;
revoke execute on function hooks_relay.count_stuck from public;
create or replace function hooks_relay.end_of_problem(incidents jsonb)
    returns timestamptz
    language sql stable as $$
    select max(coalesce(
        (
            select completed_at
            from hooks_relay.deliveries
            where incident.kind = 'failing'
                and id = incident.delivery_id
                and completed_at > incident.since
        ),
        (
            select outage_ended_at
            from hooks_relay.subscription_cursors
            where incident.kind = 'failing'
                and subscription_id = incident.subject collate "C"
                and outage_ended_at > incident.since
        ),
        (
            select last_at
            from hooks_relay.source_rejections
            where incident.kind = 'rejecting'
                and source = incident.subject
                and last_at > incident.since
        ),
        incident.absent_since
    ))
    from jsonb_populate_recordset(null::hooks_relay.tracked_problems, incidents) incident
$$;
create or replace function hooks_relay.alert_details(type text, subject text, data jsonb)
    returns jsonb
    language plpgsql as $$
begin
    case type
        when 'subscription.failing' then return (
            select jsonb_build_object(
                'status', coalesce(to_jsonb(cursor_row.last_status), data->'status'),
                'error', cursor_row.last_error,
                'pending', lag.events, 'is_upper_bound', lag.is_upper_bound
            )
            from hooks_relay.subscription_lag(subject) lag
            join hooks_relay.subscription_cursors cursor_row on cursor_row.subscription_id = subject
        );
        when 'subscription.lagging' then return (
            select jsonb_build_object(
                'pending', events, 'is_upper_bound', is_upper_bound, 'limited_by', limited_by
            )
            from hooks_relay.subscription_lag(subject)
            where limited_by is not null
        );
        when 'subscription.blocked' then return (
            select jsonb_strip_nulls(jsonb_build_object(
                'delivery_id', delivery_id, 'source', source, 'sequence', sequence,
                'pending', waiting, 'blocked_keys', count(*) over (),
                'latest_only',
                    nullif(subject in (select hooks_relay.latest_only_subscriptions()), false)
            ))
            from hooks_relay.blocked_keys(subject)
            order by since, sequence
            limit 1
        );
        when 'subscription.recovered', 'subscription.unblocked' then
            return hooks_relay.count_stuck(subject);
        when 'source.silent' then return (
            select jsonb_build_object(
                'expect_every_seconds', extract(epoch from expect_every)::bigint
            )
            from hooks_relay.sources
            where name = subject
        );
        when 'source.rejecting' then return (
            select jsonb_build_object(
                'rejected', requests, 'status', last_status, 'error', last_reason,
                'from_provider', is_from_provider
            )
            from hooks_relay.rejection_streaks
            where source = subject
        );
        when 'source.recovered' then return coalesce(
            (
                select '{"setting_changed": true}'::jsonb
                from hooks_relay.provider_heads
                where source = subject
                    and data->>'after' = 'source.silent'
                    and provider_received_at <= (data->>'since')::timestamptz
            ),
            '{}'
        );
        when 'outbox.stalled' then return (
            select jsonb_build_object('outbox', name, 'error', problem)
            from hooks_relay.outbox_problems(array[subject])
            where name = subject and problem is not null
        );
        when 'outbox.recovered' then return jsonb_build_object('outbox', subject);
        else return '{}';
    end case;
end
$$;
revoke execute on function hooks_relay.alert_details from public;
create or replace function hooks_relay.change_incidents(saved jsonb, removed jsonb)
    returns void
    language plpgsql as $$
begin
    insert into hooks_relay.tracked_problems as tracked (
        kind, subject, subject_kind, severity, since, opened_at, absent_since, delivery_id,
        announced_at, size, grown_since, shrunk_since
    )
    select
        kind, subject, subject_kind, severity, since,
        case when basic.type is null then opened_at end, absent_since, delivery_id,
        announced_at, size, grown_since, shrunk_since
    from jsonb_populate_recordset(null::hooks_relay.tracked_problems, saved)
    left join hooks_relay.basic_alerts basic using (kind, subject_kind)
    on conflict (kind, subject) do update
    set severity = excluded.severity, since = excluded.since, opened_at = excluded.opened_at,
        absent_since = excluded.absent_since, delivery_id = excluded.delivery_id,
        announced_at = coalesce(excluded.announced_at, tracked.announced_at),
        size = coalesce(excluded.size, tracked.size),
        grown_since = excluded.grown_since, shrunk_since = excluded.shrunk_since;
    insert into hooks_relay.incidents (kind, subject, since, opened_at)
    select basic.type, subject, since, opened_at
    from jsonb_populate_recordset(null::hooks_relay.tracked_problems, saved)
    join hooks_relay.basic_alerts basic using (kind)
    where opened_at is not null
    on conflict (kind, subject) do update
    set since = excluded.since, opened_at = excluded.opened_at, closed_at = null;
    delete from hooks_relay.tracked_problems tracked
    using jsonb_to_recordset(removed) as ended(kind text, subject text)
    where tracked.kind = ended.kind and tracked.subject = ended.subject;
    update hooks_relay.incidents incident
    set closed_at = now()
    from jsonb_to_recordset(removed) as ended(kind text, subject text)
    join hooks_relay.basic_alerts basic using (kind)
    where incident.kind = basic.type
        and incident.subject = ended.subject
        and incident.closed_at is null;
end
$$;
revoke execute on function hooks_relay.change_incidents from public;
create or replace function hooks_relay.record_evaluation(
    read_version bigint, read_at timestamptz, reports jsonb, new_counts jsonb, public_url text
) returns setof text
    language plpgsql security definer set search_path = pg_catalog, pg_temp as $$
declare
    report record;
    details jsonb;
begin
    update hooks_relay.alert_evaluation
    set version = version + 1, started_at = read_at, evaluated_at = now(), counts = new_counts,
        missed_for = '0', missed_at = null, is_stop_announced = false
    where version = read_version and read_at > now() - interval '5 minutes';
    if not found then
        return;
    end if;
    for report in
        select item.saved, item.removed, event.*
        from jsonb_to_recordset(reports) as item(event jsonb, saved jsonb, removed jsonb),
            jsonb_to_record(coalesce(item.event, '{}'))
                as event(id text, event_type text, subject text, count int, data jsonb)
    loop
        if report.id is not null then
            details := hooks_relay.alert_details(report.event_type, report.subject, report.data);
            continue when details is null;
            if report.data ? 'reason' then
                details := details
                    || jsonb_build_object('until', hooks_relay.end_of_problem(report.removed));
            end if;
            continue when hooks_relay.store_system_event(
                report.subject, report.event_type, report.id, report.data || details, report.count,
                public_url
            ) is null;
            return next report.event_type || ' ' || report.subject;
        end if;
        perform hooks_relay.change_incidents(report.saved, report.removed);
        if report.event_type = 'problem.reminder' then
            update hooks_relay.alert_evaluation set reminded_at = now();
        end if;
    end loop;
    update hooks_relay.system_notices notice
    set announced_at = '-infinity',
        suppressed = case
            when notice.counted_at > read_at - interval '1 minute' then notice.suppressed
            else 0
        end
    where (notice.subject, notice.kind) in (
        select old_notice.subject, old_notice.kind
        from hooks_relay.system_notices old_notice,
            jsonb_array_elements(reports) item, jsonb_array_elements(item->'removed') ended
        where old_notice.kind = item#>>'{event,data,after}'
            and old_notice.subject = ended->>'subject'
        for update of old_notice skip locked
    );
end
$$;
revoke execute on function hooks_relay.record_evaluation from public;
create or replace function hooks_relay.report_incidents(event_ids text[], public_url text)
    returns setof text
    language plpgsql security definer set search_path = pg_catalog, pg_temp as $$
declare
    evaluation hooks_relay.alert_evaluation;
begin
    update hooks_relay.alert_evaluation
    set missed_for = missed_for
            + greatest(least(now() - coalesce(missed_at, evaluated_at, now()), '1 minute'), '0'),
        missed_at = now()
    where not is_stop_announced
        and hooks_relay.is_due(
            coalesce(missed_at, evaluated_at, '-infinity') + interval '55 seconds', '55 seconds')
    returning * into evaluation;
    if not found or evaluation.missed_for < interval '10 minutes' then
        return;
    end if;
    if hooks_relay.store_system_event(
        'inspector', 'evaluation.stopped', event_ids[1],
        jsonb_build_object(
            'since', coalesce(evaluation.evaluated_at, now() - evaluation.missed_for)
        ),
        1, public_url
    ) is not null then
        update hooks_relay.alert_evaluation set is_stop_announced = true;
        return next 'evaluation.stopped inspector';
    end if;
end
$$;
revoke execute on function hooks_relay.report_incidents from public;
create or replace function hooks_relay.commit_durably()
    returns trigger
    language plpgsql as $$
declare
    level text := pg_catalog.current_setting('synchronous_commit');
begin
    if level = 'off' then
        level := 'on';
    end if;
    level := pg_catalog.set_config('synchronous_commit', level, true);
    return null;
end
$$;
create or replace trigger commit_durably
before insert or update on hooks_relay.source_heads
execute function hooks_relay.commit_durably();
create or replace trigger commit_durably
before insert or update on hooks_relay.deliveries
execute function hooks_relay.commit_durably();
create or replace trigger commit_durably
before update on hooks_relay.erasure_revision
execute function hooks_relay.commit_durably();
create or replace trigger commit_durably
before update of revoked_at on hooks_relay.tokens
execute function hooks_relay.commit_durably();
create or replace trigger commit_durably
before delete on hooks_relay.sessions
execute function hooks_relay.commit_durably();
create or replace trigger commit_durably
before insert or update on hooks_relay.source_secrets
execute function hooks_relay.commit_durably();
create or replace trigger commit_durably
before update on hooks_relay.push_subscriptions
execute function hooks_relay.commit_durably();
create or replace trigger commit_durably
before insert on hooks_relay.audit
execute function hooks_relay.commit_durably();
grant usage
    on schema hooks_relay
    to PREFIX_ingest, PREFIX_subscribe, PREFIX_push_worker, PREFIX_inspector, PREFIX_reports;
grant select
    on hooks_relay.schema_versions, hooks_relay.source_heads, hooks_relay.event_days,
        hooks_relay.sequence_gaps, hooks_relay.sources, hooks_relay.managed_sources,
        hooks_relay.source_revision, hooks_relay.erasure_revision, hooks_relay.erased_events
    to PREFIX_ingest, PREFIX_subscribe, PREFIX_push_worker, PREFIX_inspector;
grant select, insert, update, delete on hooks_relay.service_instances
    to PREFIX_ingest, PREFIX_subscribe, PREFIX_push_worker, PREFIX_inspector;
grant insert (config_hash) on hooks_relay.config_files
    to PREFIX_ingest, PREFIX_subscribe, PREFIX_push_worker, PREFIX_inspector;
grant select, insert, update
    on hooks_relay.retention_settings
    to PREFIX_ingest, PREFIX_push_worker, PREFIX_inspector;
grant select, insert, update on hooks_relay.source_heads to PREFIX_ingest;
grant select, insert, update (last_sequence) on hooks_relay.event_days to PREFIX_ingest;
grant insert, update on hooks_relay.sources to PREFIX_ingest;
grant select
    on hooks_relay.log_state, hooks_relay.database_identity
    to PREFIX_ingest, PREFIX_subscribe, PREFIX_inspector;
grant select, insert on hooks_relay.events to PREFIX_ingest;
do $$
declare
    partition text;
begin
    for partition in
        select inhrelid::regclass
        from pg_inherits
        where inhparent = 'hooks_relay.events'::regclass
    loop
        execute format('grant select on %s to PREFIX_ingest, PREFIX_push_worker', partition);
    end loop;
end
$$;
grant select, insert, update, delete
    on hooks_relay.outboxes, hooks_relay.unknown_sources
    to PREFIX_ingest;
grant select, insert, delete
    on hooks_relay.handshakes, hooks_relay.rejected_requests, hooks_relay.rejection_minutes
    to PREFIX_ingest;
grant select, insert, update
    on hooks_relay.source_secrets, hooks_relay.captured_secrets, hooks_relay.source_rejections
    to PREFIX_ingest;
grant select, insert, update, delete on hooks_relay.signature_checks to PREFIX_ingest;
grant select on hooks_relay.provider_heads to PREFIX_ingest, PREFIX_inspector;
grant select on hooks_relay.renewing_subscriptions to PREFIX_ingest, PREFIX_inspector;
grant select, insert, update on hooks_relay.recoveries to PREFIX_ingest;
grant select, insert, update, delete on hooks_relay.redelivery_requests to PREFIX_ingest;
grant execute
    on function hooks_relay.ensure_events_partition, hooks_relay.raise_heads,
        hooks_relay.record_duplicate, hooks_relay.append_system_event, hooks_relay.report_outage,
        hooks_relay.publish_scopes, hooks_relay.must_raise_heads,
        hooks_relay.record_dropped_webhooks
    to PREFIX_ingest;
grant select
    on hooks_relay.events, hooks_relay.duplicates, hooks_relay.replay_requests,
        hooks_relay.replay_head
    to PREFIX_subscribe;
grant select (id, last_used_at), update (last_used_at) on hooks_relay.tokens to PREFIX_subscribe;
grant select on hooks_relay.token_rights to PREFIX_subscribe, PREFIX_inspector;
grant select, insert, update, delete on hooks_relay.listeners to PREFIX_subscribe;
grant select (number, source, sequence, received_at, listener_id)
    on hooks_relay.forward_requests
    to PREFIX_subscribe;
grant execute on function hooks_relay.record_forward_results to PREFIX_subscribe;
grant select on hooks_relay.events to PREFIX_push_worker;
grant select
    on hooks_relay.events, hooks_relay.duplicates, hooks_relay.listeners, hooks_relay.handshakes,
        hooks_relay.replay_requests
    to PREFIX_inspector;
grant select, delete on hooks_relay.rejected_requests to PREFIX_inspector;
grant select
    on hooks_relay.source_rejections, hooks_relay.rejection_minutes, hooks_relay.rejecting_sources,
        hooks_relay.rejection_streaks, hooks_relay.signature_checks
    to PREFIX_inspector;
grant select (source, captured_at, renewable_until)
    on hooks_relay.captured_secrets
    to PREFIX_inspector;
grant select on hooks_relay.outboxes, hooks_relay.store_problems to PREFIX_inspector;
grant select (
    source, ran_at, report, problem, request_id, requested_at, result_request_id, result_at, result
), update (request_id, requested_at, request_since, request_dry_run)
    on hooks_relay.recoveries
    to PREFIX_inspector;
grant select, update (dismissed_at)
    on hooks_relay.listed_missing_periods, hooks_relay.rejected_periods
    to PREFIX_inspector;
grant select on hooks_relay.recent_unknown_sources to PREFIX_ingest, PREFIX_inspector;
grant select on hooks_relay.last_maintenance to PREFIX_inspector;
grant update (renewable_until) on hooks_relay.captured_secrets to PREFIX_inspector;
grant update (handshake_opened_at) on hooks_relay.sources to PREFIX_inspector;
grant select, insert
    on hooks_relay.replay_requests, hooks_relay.forward_requests
    to PREFIX_inspector;
grant select on hooks_relay.forward_results to PREFIX_inspector;
grant select, update on hooks_relay.replay_head to PREFIX_inspector;
grant select, insert, update on hooks_relay.tokens to PREFIX_inspector;
grant execute on function hooks_relay.erase_events to PREFIX_inspector;
grant select on hooks_relay.tracked_problems, hooks_relay.basic_alerts to PREFIX_inspector;
grant select, update (next_at) on hooks_relay.alert_evaluation to PREFIX_inspector;
grant execute on function hooks_relay.record_evaluation to PREFIX_inspector;
grant insert (
    name, verifier, settings, created_at, deleted_at, retention, paused, expect_every,
    expected_since, credentials, scheme_headers, renew_after
), update (
    verifier, settings, created_at, deleted_at, retention, paused, expect_every, expected_since,
    credentials, scheme_headers, renew_after
) on hooks_relay.sources
    to PREFIX_inspector;
grant insert (source) on hooks_relay.source_heads to PREFIX_inspector;
grant execute
    on function hooks_relay.lock_sources, hooks_relay.add_source_secret,
        hooks_relay.set_verify_token, hooks_relay.set_recover_key, hooks_relay.erase_source_secrets,
        hooks_relay.source_secret_digest
    to PREFIX_inspector;
grant select
    on hooks_relay.claim_protocol, hooks_relay.push_subscriptions, hooks_relay.subscription_capacity
    to PREFIX_push_worker, PREFIX_inspector;
grant select
    on hooks_relay.next_due_deliveries, hooks_relay.incidents
    to PREFIX_push_worker, PREFIX_inspector;
grant select,
    update (
        cursor, last_claimed_at, last_new_at, rate_left, rate_at, caught_up_at,
        last_attempt_succeeded, window_full_at, outage_ended_at, unmatched, consecutive_failures,
        failing_since, last_failure_at, last_status, last_error, recovered_at, window_size,
        window_reason, window_version, baseline_seconds, baseline_failures, baseline_until,
        backoff_until, backoff_seconds, probe_at, probe_failed, set_aside_error,
        set_aside_expires_at
    )
    on hooks_relay.subscription_cursors
    to PREFIX_push_worker;
grant select, insert, update on hooks_relay.deliveries to PREFIX_push_worker, PREFIX_inspector;
grant select, insert on hooks_relay.changed_keys to PREFIX_push_worker, PREFIX_inspector;
grant delete on hooks_relay.changed_keys to PREFIX_push_worker;
grant select, insert on hooks_relay.attempts to PREFIX_push_worker;
grant select, insert, update
    on hooks_relay.attempt_totals, hooks_relay.counted_batches
    to PREFIX_push_worker;
grant select on hooks_relay.attempt_totals to PREFIX_inspector;
grant select on hooks_relay.system_notices, hooks_relay.last_maintenance to PREFIX_push_worker;
grant select
    on hooks_relay.subscription_settings, hooks_relay.failing_subscriptions
    to PREFIX_push_worker;
grant select, insert on hooks_relay.cancelled_backlogs to PREFIX_inspector;
grant select, update on hooks_relay.subscription_tests to PREFIX_push_worker;
grant select, insert on hooks_relay.subscription_tests to PREFIX_inspector;
grant execute
    on function hooks_relay.disable_subscription, hooks_relay.append_system_event,
        hooks_relay.count_notice, hooks_relay.report_incidents
    to PREFIX_push_worker;
grant select, insert, update
    on hooks_relay.push_subscriptions, hooks_relay.subscription_cursors
    to PREFIX_inspector;
grant select on hooks_relay.attempts, hooks_relay.deliveries_with_cause to PREFIX_inspector;
grant select on hooks_relay.deliveries to PREFIX_subscribe;
grant select (id, name, source) on hooks_relay.push_subscriptions to PREFIX_subscribe;
grant select, insert on hooks_relay.audit to PREFIX_inspector;
grant select, insert, update
    on hooks_relay.users, hooks_relay.invites, hooks_relay.pairings
    to PREFIX_inspector;
grant select, insert, update, delete
    on hooks_relay.sessions, hooks_relay.idempotency_keys, hooks_relay.rate_limits
    to PREFIX_inspector;
grant select, insert, update, delete on hooks_relay.known_browsers to PREFIX_inspector;
grant select, insert, delete on hooks_relay.oidc_requests to PREFIX_inspector;
grant select, update (required_issuer) on hooks_relay.oidc_policy to PREFIX_inspector;
grant select on hooks_relay.unverified_users to PREFIX_inspector;
grant select, insert, update (terms), delete on hooks_relay.search_terms to PREFIX_inspector;
grant select, insert on hooks_relay.samples, hooks_relay.first_visit to PREFIX_inspector;
grant select
    on hooks_relay.source_heads, hooks_relay.event_days, hooks_relay.samples
    to PREFIX_reports;
grant select (
    source, sequence, received_at, event_id, provider_id, event_type, provider_timestamp, method,
    remote_addr, erased_at
) on hooks_relay.events
    to PREFIX_reports;
grant select (source, at, verdict, status, body_bytes)
    on hooks_relay.rejected_requests
    to PREFIX_reports;
grant select (
    id, name, source, signing, max_in_flight, rate, ordered, latest_only, on_failure, created_at,
    deleted_at
) on hooks_relay.push_subscriptions
    to PREFIX_reports;
grant select (
    subscription_id, source, cursor, state, state_reason, state_by, state_at, last_claimed_at,
    failing_since, last_failure_at, last_status, recovered_at, consecutive_failures, window_size,
    window_reason, backoff_until
) on hooks_relay.subscription_cursors
    to PREFIX_reports;
grant select (
    id, subscription_id, source, sequence, received_at, state, attempts, next_attempt_at, replayed,
    failure, created_at, completed_at, erased, replaced_by
) on hooks_relay.deliveries
    to PREFIX_reports;
grant select (delivery_id, number, started_at, duration_ms, outcome, status, late)
    on hooks_relay.attempts
    to PREFIX_reports;
update hooks_relay.schema_versions set completed_at = now();
