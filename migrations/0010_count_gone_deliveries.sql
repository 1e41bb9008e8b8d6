-- The first migration of 2.0.0. Services of 1.x don't work with it, so stop them before you migrate.
-- Counts responses with 410 Gone, and records the processes that have a wrong encryption key.

insert into hooks_relay.schema_versions (version, oldest_build) values (10, 10);

select hooks_relay.lock_for_migration(
    'hooks_relay.service_instances', 'hooks_relay.subscription_cursors'
);

-- Whether the process can decrypt none of the stored secrets that it needs.
alter table hooks_relay.service_instances add column has_wrong_keys bool not null default false;

-- The deliveries that have got 410 Gone since their subscription's last success. Five disable it.
-- They are not counted in the cursor row, because recording a success must not lock that row.
create table hooks_relay.gone_deliveries (
    subscription_id text collate "C" not null
        references hooks_relay.subscription_cursors on delete cascade,
    delivery_id text collate "C" not null,
    primary key (subscription_id, delivery_id)
);
