-- Schema 118: no table changes. Workers need the functions and the view that repeatable/claim.sql
-- and repeatable/push.sql have for claims.

insert into hooks_relay.schema_versions (version, oldest_build) values (118, 107);
