-- Schema 111.

insert into hooks_relay.schema_versions (version, oldest_build) values (111, 107);
