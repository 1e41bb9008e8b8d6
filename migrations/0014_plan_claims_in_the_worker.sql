-- Workers now decide by themselves how much a claim may take.

insert into hooks_relay.schema_versions (version, oldest_build) values (14, 14);

update hooks_relay.claim_protocol set version = 2;

-- The view returns without the columns that only claims have read.
drop view if exists hooks_relay.subscription_capacity;
drop function if exists hooks_relay.rate_allowance;
delete from hooks_relay.repeatable_files where path = 'repeatable/push.sql';
