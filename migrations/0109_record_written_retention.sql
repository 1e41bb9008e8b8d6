-- Records how a retention was written, so that neither a missing key nor an ambiguous period such
-- as `6m` deletes data (ADR 44).

insert into hooks_relay.schema_versions (version, oldest_build) values (109, 107);

select hooks_relay.lock_for_migration('hooks_relay.sources', 'hooks_relay.retention_settings');

alter table hooks_relay.sources
    -- Whether the retention is the source's own, and not the top-level one. An own retention stays
    -- when its key is missing.
    add column has_own_retention bool not null default false,
    -- The source's own setting, if it can mean months or minutes. No event expires while it is set.
    add column ambiguous_retention text;

alter table hooks_relay.retention_settings
    -- The setting, if it can mean months or minutes. Nothing is deleted by it while this is set.
    add column ambiguous_retention text;

update hooks_relay.sources source_row
set has_own_retention = true
where settings ? 'retention'
    or not exists (
        select from hooks_relay.retention_settings top_level
        where top_level.name = 'retention'
            and top_level.retention is not distinct from source_row.retention);

-- Managed sources have the text of their setting.
update hooks_relay.sources
set retention = null, ambiguous_retention = settings ->> 'retention'
where settings ->> 'retention' ~ '[1-9][0-9]*m([^s]|$)';

-- Of hooks.yaml, only the length was recorded. Minutes that make no whole hour were probably
-- written with `m`. The services replace this guess with what their file says, so it lasts only for
-- sources that have been removed.
update hooks_relay.sources
set retention = null, ambiguous_retention = extract(epoch from retention)::bigint / 60 || 'm'
where not settings ? 'retention'
    and extract(epoch from retention) % 60 = 0 and extract(epoch from retention) % 3600 <> 0;

update hooks_relay.retention_settings
set retention = null, ambiguous_retention = extract(epoch from retention)::bigint / 60 || 'm'
where extract(epoch from retention) % 60 = 0 and extract(epoch from retention) % 3600 <> 0;
