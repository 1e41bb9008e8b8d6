-- Records the settings that other services need for the sources of hooks.yaml, from the JSON list
-- $rules. `credentials` and `scheme_headers` only ever grow, because older events may still use the
-- earlier locations. The rows are sorted, so that two processes never deadlock. Writes only rows
-- that change.
insert into hooks_relay.sources as existing (
    name, retention, paused, credentials, scheme_headers, renew_after, expect_every, expected_since,
    configured_body_limit, body_limit, has_own_retention, ambiguous_retention)
select name, make_interval(secs => seconds), paused, credentials, scheme_headers, renew_after,
    make_interval(secs => expect_every), now(), configured_body_limit, body_limit,
    has_own_retention, ambiguous_retention
from jsonb_to_recordset($rules) as input (
    name text, seconds float8, paused bool, credentials text[], scheme_headers text[],
    renew_after jsonb, expect_every float8, configured_body_limit bigint, body_limit bigint,
    has_own_retention bool, ambiguous_retention text)
order by name
on conflict (name) do update
set retention = excluded.retention,
    has_own_retention = excluded.has_own_retention,
    ambiguous_retention = excluded.ambiguous_retention,
    paused = excluded.paused,
    credentials = array(
        select distinct unnest(existing.credentials || excluded.credentials) order by 1),
    scheme_headers = array(
        select distinct unnest(existing.scheme_headers || excluded.scheme_headers) order by 1),
    renew_after = excluded.renew_after,
    configured_body_limit = excluded.configured_body_limit,
    body_limit = excluded.body_limit,
    expect_every = excluded.expect_every,
    expected_since =
        case when existing.expect_every is null then now() else existing.expected_since end
where (existing.retention, existing.paused, existing.renew_after, existing.expect_every)
        is distinct from
        (excluded.retention, excluded.paused, excluded.renew_after, excluded.expect_every)
    or (existing.has_own_retention, existing.ambiguous_retention)
        is distinct from (excluded.has_own_retention, excluded.ambiguous_retention)
    or (existing.configured_body_limit, existing.body_limit)
        is distinct from (excluded.configured_body_limit, excluded.body_limit)
    or not existing.credentials @> excluded.credentials
    or not existing.scheme_headers @> excluded.scheme_headers
