-- Creates, restores or changes a managed source. The transaction must have called lock_sources().
--
-- Also writes the columns that workers read, so that workers never depend on a running ingest.
-- Locations of credentials are only ever added, because older events still have their credentials
-- in the old locations.
insert into hooks_relay.sources as existing (
    name, verifier, settings, created_at, retention, paused,
    expect_every, expected_since, credentials, scheme_headers, has_own_retention,
    ambiguous_retention)
values (
    $name, $verifier, $settings, now(), make_interval(secs => $retention_seconds), $paused,
    make_interval(secs => $expect_every_seconds), now(), $credentials, $scheme_headers,
    $has_own_retention, $ambiguous_retention)
on conflict (name) do update
set verifier = excluded.verifier,
    settings = excluded.settings,
    created_at = coalesce(existing.created_at, now()),
    deleted_at = null,
    retention = excluded.retention,
    has_own_retention = excluded.has_own_retention,
    ambiguous_retention = excluded.ambiguous_retention,
    paused = excluded.paused,
    expect_every = excluded.expect_every,
    expected_since =
        case when existing.expect_every is null then now() else existing.expected_since end,
    credentials = array(
        select distinct unnest(existing.credentials || excluded.credentials) order by 1),
    scheme_headers = array(
        select distinct unnest(existing.scheme_headers || excluded.scheme_headers) order by 1)
