-- Schema 109.

insert into hooks_relay.schema_versions (version, oldest_build) values (109, 107);
