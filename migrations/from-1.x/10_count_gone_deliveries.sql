-- Adds what counts responses with 410 Gone, and what reports a wrong encryption key.

alter table hooks_relay.service_instances add column has_wrong_keys bool not null default false;

create table hooks_relay.gone_deliveries (
    subscription_id text collate "C" not null
        references hooks_relay.subscription_cursors on delete cascade,
    delivery_id text collate "C" not null,
    primary key (subscription_id, delivery_id)
);
