-- Records where the requests of a source in hooks.yaml carry credentials, such as in which header.
-- This must precede the source's first event, because other services mask only the locations that
-- the row lists (docs/design/verification.md#masked-credentials). remember_sources.sql writes the
-- other settings. Locks the row only if it changes.
insert into hooks_relay.sources as existing (name, paused, credentials)
select $source::text, $paused::bool, $credentials::text[]
where not exists (
    select from hooks_relay.sources where name = $source and credentials @> $credentials)
on conflict (name) do update
set credentials = array(
    select distinct unnest(existing.credentials || excluded.credentials) order by 1)
