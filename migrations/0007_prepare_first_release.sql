-- Lets hooks notice a restored dump, and adds the body limits of sources, and what push needs to
-- keep its order and its waits. 1.0.0-rc.3 keeps working.

insert into hooks_relay.schema_versions (version, oldest_build) values (7, 6);

-- A random id that a dump does not contain, because restoring computes a materialized view again.
-- Whatever copies or rewrites the files keeps it, such as a standby or `vacuum full` (ADR 17).
create materialized view hooks_relay.database_identity as
select gen_random_uuid() as id;

-- The periods in which webhooks may be missing (ADR 47).
create table hooks_relay.missing_periods (
    -- Random, because a restore can take a number back.
    id uuid primary key default gen_random_uuid(),
    -- `promotion`, `restore`, `declared` (with `hooksctl doctor`), `dropped` or `vanished`.
    cause text not null,
    -- Identifies the occurrence: the log's version, or the id of the outage's event or the process.
    evidence text not null,
    since timestamptz not null,
    -- Null until an ingest process reports again.
    until timestamptz,
    -- The list of problems shows it for a day from this time.
    listed_from timestamptz not null default now(),
    dismissed_at timestamptz,
    unique (cause, evidence)
);

select hooks_relay.lock_for_migration(
    'hooks_relay.subscription_cursors', 'hooks_relay.deliveries', 'hooks_relay.sources',
    'hooks_relay.log_state', 'hooks_relay.source_rejections', 'hooks_relay.system_notices'
);

alter table hooks_relay.log_state
    -- The id of the database in which sequence numbers were last assigned.
    add column database_id uuid,
    -- When a restored dump was noticed. `hooksctl doctor --after-restore` clears it.
    add column restore_noticed_at timestamptz;

update hooks_relay.log_state set database_id = (select id from hooks_relay.database_identity);

alter table hooks_relay.sources
    -- The largest body that the source's settings or its preset allow, in bytes.
    add column configured_body_limit bigint,
    -- The largest body that ingest accepts for the source, in bytes. Its memory can make that less.
    add column body_limit bigint;

alter table hooks_relay.source_rejections
    -- The latest series of rejected requests that look like the provider's. Events do not end it.
    add column provider_requests bigint,
    add column provider_first_at timestamptz,
    add column provider_last_at timestamptz,
    add column provider_last_status int,
    add column provider_last_reason text,
    -- Equals `total` if ingest could tell whether the last requests were the provider's. An older
    -- ingest raises only `total`.
    add column classified_total bigint;

alter table hooks_relay.system_notices
    -- When `count_notice()` last added to `suppressed`.
    add column counted_at timestamptz not null default '-infinity';

alter table hooks_relay.deliveries
    -- When the `Retry-After` of its last attempt ends, or that of a delivery which it has replaced.
    add column retry_after_until timestamptz,
    -- The failed tries of the deliveries that this one has replaced (ADR 51).
    add column key_failures int;

alter table hooks_relay.subscription_cursors
    -- No request starts before this time, because a bulk action is between two transactions.
    add column held_until timestamptz,
    -- The random ids of those actions.
    add column held_by uuid[],
    -- The database's error for which a worker has set the subscription aside.
    add column set_aside_error text,
    -- When that report ends, unless a worker renews it.
    add column set_aside_expires_at timestamptz,
    -- When an operator last cancelled deliveries or skipped events. That is no repair (ADR 54).
    add column cancelled_at timestamptz;

-- The problems that the inspector has announced, or that wait for their delay (ADR 54).
create table hooks_relay.tracked_problems (
    kind text not null,
    -- The id of a subscription, or the name of anything else.
    subject text not null,
    subject_kind text not null,
    severity text not null,
    -- When the problem began, or else when it was first seen.
    since timestamptz not null,
    -- When it was announced. The six basic kinds have that in `incidents` instead.
    opened_at timestamptz,
    absent_since timestamptz,
    -- The delivery that has last shown the problem.
    delivery_id text collate "C",
    primary key (kind, subject)
);

-- The schedule and the result of the inspectors' evaluations. It has one row.
create table hooks_relay.alert_evaluation (
    only_row bool primary key default true check (only_row),
    next_at timestamptz not null default '-infinity',
    -- Rises whenever incidents may have changed.
    version bigint not null default 0,
    started_at timestamptz,
    evaluated_at timestamptz,
    -- The numbers of problems, by kind and severity.
    counts jsonb not null default '{}',
    reminded_at timestamptz,
    -- For how long workers have seen no evaluation, and when one last added to that.
    missed_for interval not null default '0',
    missed_at timestamptz,
    -- Whether the workers raise the basic alerts.
    uses_fallback bool not null default true
);

insert into hooks_relay.alert_evaluation default values;
