-- Adds `latest_only`, the totals of attempts, cancelled backlogs, and what retention and `doctor`
-- record. 1.0.0-rc.2 keeps working.

insert into hooks_relay.schema_versions (version, oldest_build) values (6, 5);

-- The retention settings of hooks.yaml that belong to no source, as the services last used them.
-- Maintenance compares its own file with them (ADR 44).
create table hooks_relay.retention_settings (
    -- The key in hooks.yaml, such as `push.history`.
    name text primary key,
    -- Null means forever.
    retention interval
);

-- Every hooks.yaml with which a service has run. The all-in-one image uses its built-in file only
-- if there has been no other (ADR 49).
create table hooks_relay.config_files (
    config_hash text primary key,
    -- Whether it is the built-in file of any release of that image.
    is_built_in bool not null default false
);

-- The events that a subscription has skipped because somebody cancelled its backlog. They have no
-- deliveries. Rows expire with `push.history`, as cancelled deliveries do.
create table hooks_relay.cancelled_backlogs (
    subscription_id text collate "C" not null,
    -- The range excludes `after_sequence` and includes `last_sequence`.
    after_sequence bigint not null,
    last_sequence bigint not null check (last_sequence > after_sequence),
    cancelled_at timestamptz not null default now(),
    primary key (subscription_id, last_sequence)
);

-- How much of a past day's partition is in use. Retention deletes the row before it deletes events
-- of that day.
create table hooks_relay.partition_usage (
    day date primary key,
    -- An estimate, with indexes.
    live_bytes bigint not null,
    -- The file that was measured. `vacuum full` replaces it.
    filenode oid not null,
    -- When `vacuum full` last reached its time limit.
    timed_out_at timestamptz
);

-- The attempts that ended in a period: one bar of a plot (ADR 41). Idle periods have no row.
create table hooks_relay.attempt_totals (
    -- The source of the events. Empty for the sum of all sources.
    source text collate "C" not null,
    -- Empty for the sum of all subscriptions.
    subscription_id text collate "C" not null,
    -- The length of the period.
    minutes int not null,
    starts_at timestamptz not null,
    succeeded bigint not null,
    failed bigint not null,
    -- Tries that failed before a request was sent.
    unsent bigint not null,
    -- The total duration of the succeeded and failed attempts.
    seconds double precision not null,
    -- The bounds of the attempts' events and deliveries. A bar links to that part of a list.
    first_received_at timestamptz not null,
    last_received_at timestamptz not null,
    last_sequence bigint not null,
    last_delivery_id text collate "C" not null,
    primary key (source, subscription_id, minutes, starts_at)
) with (fillfactor = 70);

-- The last batch that each worker has added to `attempt_totals`, so that none is added twice.
create table hooks_relay.counted_batches (
    -- The name of the process, as in `deliveries.claimed_by`.
    worker text primary key,
    -- Each process numbers its batches from 1.
    number bigint not null,
    added_at timestamptz not null
);

-- Locks all tables together, because a claim that waited for one would keep the others locked.
-- Nothing below rewrites a table, and only `push_subscriptions` is scanned.
select hooks_relay.lock_for_migration(
    'hooks_relay.deliveries', 'hooks_relay.push_subscriptions', 'hooks_relay.source_secrets',
    'hooks_relay.last_maintenance', 'hooks_relay.service_instances'
);

-- What an operator must do after the last run of maintenance, in sentences.
alter table hooks_relay.last_maintenance add column warnings text[] not null default '{}';

-- The role as which the process connects. Null if it started before this migration.
-- The default is set separately, so that existing rows do not get the migrating user's role.
alter table hooks_relay.service_instances add column role text;
alter table hooks_relay.service_instances alter column role set default session_user;

-- When a managed source last got a new secret with an overlap. Push-workers wait until ingest has
-- handed it over.
alter table hooks_relay.source_secrets add column rotated_at timestamptz;

-- How long a delivery waits for a newer event with the same key, which replaces it (L22, ADR 51).
-- Null if every event is sent.
alter table hooks_relay.push_subscriptions
    add column latest_only interval check (latest_only between '1 second' and '1 hour'),
    add constraint latest_only_is_not_ordered check (latest_only is null or not ordered);
create index push_subscriptions_latest_only on hooks_relay.push_subscriptions (id)
    where latest_only is not null and deleted_at is null;

alter table hooks_relay.deliveries
    -- When the wait for newer events ends. Null without `latest_only` or a key, and for a replay.
    add column period_ends_at timestamptz,
    -- The sequence of the newer event for which this delivery was cancelled.
    add column replaced_by bigint,
    -- How many deliveries this one replaced when it was created. A trigger sets it, so that the
    -- insert can return it for the worker's metric. Later replacements are not added.
    add column replaced_count int,
    -- The earliest failure in the chain of deliveries that this one has replaced.
    add column key_failing_since timestamptz;
