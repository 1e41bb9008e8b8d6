-- Adds the locations of credentials $3 to source $1 of hooks.yaml, before its first event is stored: readers mask only
-- what the row names (ADR 29). remember_sources.sql writes the other rules. Locks the row only if it changes.
-- $2 whether the source is paused
insert into hooks_relay.sources as s (name, paused, credentials)
select $1::text, $2::bool, $3::text[]
where not exists (select from hooks_relay.sources where name = $1 and credentials @> $3)
on conflict (name) do update
set credentials = array(select distinct unnest(s.credentials || excluded.credentials) order by 1)
