-- Problems that last, and the alerts about them, which are events of the source `hooks.system`.

insert into hooks_relay.schema_versions (version, oldest_build) values (106, 106);

-- When the inspectors evaluate problems, and what they last found (ADR 54).
create table hooks_relay.alert_evaluation (
    singleton bool primary key default true check (singleton),
    -- The last evaluation read its facts at `started_at`, and was stored at `evaluated_at`.
    -- The next one is due at `next_at`.
    started_at timestamptz,
    evaluated_at timestamptz,
    next_at timestamptz not null default '-infinity',
    -- Increases whenever incidents may have changed, so that an outdated evaluation is discarded.
    version bigint not null default 0,
    -- The numbers of problems, by kind and severity.
    counts jsonb not null default '{}',
    -- When the last reminder of open incidents was sent.
    reminded_at timestamptz,
    -- Push-workers have seen no evaluation for `missed_for`, and last added to that at `missed_at`.
    missed_for interval not null default '0',
    missed_at timestamptz,
    -- Whether `evaluation.stopped` was sent since the last evaluation.
    is_stop_announced bool not null default false
);
insert into hooks_relay.alert_evaluation default values;

-- The problems that have been announced, or that wait for their delay.
create table hooks_relay.incidents (
    -- The problem's `kind`, such as `failing`, and its `severity`.
    kind text not null,
    severity text not null,
    -- The `subject` is a subscription's id, or the name of whatever else `subject_kind` says.
    subject text not null,
    subject_kind text not null,
    -- The delivery that has last shown the problem.
    delivery_id text collate "C",
    -- When the problem began, or else when it was first seen.
    since timestamptz not null,
    -- It was first announced at `opened_at`, and last at `announced_at`.
    opened_at timestamptz,
    announced_at timestamptz,
    -- The problem has been gone since `absent_since`, and the incident ended at `closed_at`. The
    -- row then stays for a day, unless the problem returns.
    absent_since timestamptz,
    closed_at timestamptz,
    -- `size` is the number of events or requests with which its growth is compared. It has been
    -- much larger since `grown_since`, or much smaller since `shrunk_since`.
    size bigint,
    grown_since timestamptz,
    shrunk_since timestamptz,
    -- `cause` is the status or the kind of error that was last announced. There has been another
    -- one since `other_cause_since`.
    cause text,
    other_cause_since timestamptz,
    primary key (kind, subject)
);

-- Limits system events to one in each `notice_interval()` for each `subject` and `kind`. The
-- subject is a subscription's id or a source's name, and the kind is the type of the event.
create table hooks_relay.system_notices (
    subject text not null,
    kind text not null,
    -- When the last such event was stored.
    announced_at timestamptz not null default '-infinity',
    -- The next event reports the `suppressed` occurrences since then, with the `details` of the
    -- last one, which was counted at `counted_at`.
    suppressed int not null default 0,
    details jsonb,
    counted_at timestamptz not null default '-infinity',
    primary key (subject, kind)
);

-- The periods in which webhooks may be missing (ADR 47). They are kept for 30 days.
create table hooks_relay.missing_periods (
    -- Random, because a restore could take a counter back.
    id uuid primary key default gen_random_uuid(),
    -- `promotion`, `restore`, `declared`, `dropped`, `vanished`, `stopped` or `rejected`.
    -- repeatable/missing.sql records them.
    cause text not null,
    -- Identifies the occurrence, such as by a process's id, so that it is recorded only once.
    evidence text not null,
    -- The period lasted from `since` to `until`, which is null while ingest isn't back.
    since timestamptz not null,
    until timestamptz,
    -- Only for `rejected`: the `source`, and how many of its provider's `requests` it rejected.
    source text,
    requests bigint,
    -- It is a problem for a day from `listed_from`, unless it was dismissed at `dismissed_at`.
    listed_from timestamptz not null default now(),
    dismissed_at timestamptz,
    unique (cause, evidence)
);
