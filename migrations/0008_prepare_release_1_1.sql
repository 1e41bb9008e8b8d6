-- Keeps stray requests out of a source's series of rejections. 1.0.0 keeps working.

insert into hooks_relay.schema_versions (version, oldest_build) values (8, 7);

select hooks_relay.lock_for_migration('hooks_relay.source_rejections');

alter table hooks_relay.source_rejections
    -- Why the newest request of any sender was rejected. `last_reason` leaves out strays.
    add column newest_reason text;
