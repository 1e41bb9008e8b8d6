-- Schema 110.

insert into hooks_relay.schema_versions (version, oldest_build) values (110, 107);
