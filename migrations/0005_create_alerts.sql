-- Alerts: the events that the relay publishes about itself on the source `hooks.system`.

insert into hooks_relay.schema_versions (version, oldest_build) values (5, 5);

-- Limits system events to one per `notice_interval()` for each subject and kind.
create table hooks_relay.system_notices (
    -- The id of a subscription, or the name of a source.
    subject text not null,
    kind text not null,
    announced_at timestamptz not null default '-infinity',
    -- The occurrences since then, which the next event reports.
    suppressed int not null default 0,
    details jsonb,
    primary key (subject, kind)
);

-- The newest incident of each kind and subject (a subscription's id, a source or an outbox).
create table hooks_relay.incidents (
    kind text not null,
    subject text not null,
    -- When the problem began.
    since timestamptz not null,
    opened_at timestamptz not null,
    closed_at timestamptz,
    primary key (kind, subject)
);
