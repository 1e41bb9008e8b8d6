-- What the services record about themselves, and the versions of the schema.
--
-- Before this file runs, `hooksctl migrate` has created the schema `hooks_relay` and the two tables
-- in which it remembers what it has applied. README.md describes those, and the columns that many
-- tables have.

-- One row for each migration. A build is ready if its own schema version is at most the newest
-- completed version, and at least the newest `oldest_build`.
create table hooks_relay.schema_versions (
    -- The number of the migration's file.
    version int primary key,
    -- The schema version of the oldest build that still works after this migration.
    oldest_build int not null check (oldest_build <= version),
    -- `completed_at` is when `hooksctl migrate` had also applied the repeatable files and the
    -- grants. It is null from `applied_at` until then.
    applied_at timestamptz not null default now(),
    completed_at timestamptz
);
insert into hooks_relay.schema_versions (version, oldest_build) values (101, 101);

-- The running processes, for the overview and `hooksctl doctor`. Each process updates its own row
-- every ten seconds, which is its *heartbeat*, and deletes the row when it stops.
create table hooks_relay.service_instances (
    id uuid primary key,
    -- The `service`, such as `ingest`, and the `version` of its program.
    service text not null,
    version text not null,
    -- The hash of the process's hooks.yaml.
    config_hash text not null,
    -- `started_at` is the first heartbeat, and `seen_at` the last one.
    started_at timestamptz not null,
    seen_at timestamptz not null,
    -- The revision of the managed sources that the process serves. Null until it has loaded them.
    revision bigint,
    -- The process connects as this database `role`, with at most `max_connections`.
    role text default session_user,
    max_connections bigint,
    -- Whether the process can decrypt none of the stored secrets that it needs.
    has_wrong_keys bool not null default false
);

-- The `config_hash` of every hooks.yaml with which a service has run. The all-in-one image uses its
-- built-in file only if there has been no other (ADR 49).
create table hooks_relay.config_files (
    config_hash text primary key,
    -- Whether it is the built-in file of any release of that image.
    is_built_in bool not null default false
);

-- The retention settings of hooks.yaml that belong to no source, as the services last used them.
-- Maintenance compares its own file with them before it deletes anything (ADR 44).
create table hooks_relay.retention_settings (
    -- The key in hooks.yaml, such as `push.history`.
    name text primary key,
    -- Null means forever.
    retention interval
);

-- The last run of maintenance that did all its work, and ended at `completed_at`. There is no row
-- before the first such run.
create table hooks_relay.last_maintenance (
    singleton bool primary key default true check (singleton),
    completed_at timestamptz not null,
    -- From this time on, the next run counts as overdue, which is a problem.
    late_at timestamptz not null,
    -- What an operator must do after this run, in sentences.
    warnings text[] not null default '{}'
);
