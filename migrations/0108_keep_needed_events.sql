-- What maintenance needs to keep events past their retention, and to outlast a leap of the clock.

insert into hooks_relay.schema_versions (version, oldest_build) values (108, 107);

-- What is left of a source's `day` that has wholly expired: the `events` that subscriptions still
-- need, and their size in `bytes`. Retention deletes the row before it deletes more of them.
create table hooks_relay.kept_days (
    source text not null,
    day date not null,
    events bigint not null,
    bytes bigint not null,
    primary key (source, day),
    foreign key (source, day) references hooks_relay.event_days on update cascade on delete cascade
);

-- The time by which maintenance judges what has expired. It follows the clock, but not its leaps
-- (ADR 44).
create table hooks_relay.retention_clock (
    singleton bool primary key default true check (singleton),
    -- Maintenance last set its own time to `own_time` when the database's clock said `set_at`.
    own_time timestamptz not null default now(),
    set_at timestamptz not null default now()
);
insert into hooks_relay.retention_clock default values;

-- Space that maintenance sets aside while it keeps expired events. On a full disk it empties this
-- table, to have room for copying the events that remain of a day. The `filler` means nothing. It is
-- too short for a TOAST table, whose index `truncate` would need space to rebuild.
create unlogged table hooks_relay.spare_space (
    filler varchar(400) not null
);

select hooks_relay.lock_for_migration('hooks_relay.last_maintenance');
alter table hooks_relay.last_maintenance
    -- The run has left `kept_events` past their retention, which take `kept_bytes`.
    add column kept_events bigint not null default 0,
    add column kept_bytes bigint not null default 0,
    -- The ids of the subscriptions that need those events.
    add column kept_for text[] not null default '{}';
