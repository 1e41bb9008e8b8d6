-- Schema 108.

insert into hooks_relay.schema_versions (version, oldest_build) values (108, 107);
