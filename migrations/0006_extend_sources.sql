-- What 1.0.0-rc.3 records about sources. 1.0.0-rc.2 keeps working.

insert into hooks_relay.schema_versions (version, oldest_build) values (6, 5);
