-- Like remember_sources.sql, but for managed sources: records the settings that other services
-- need, from the JSON list $rules. For an invalid source, it records only the `problem`, so that
-- the source keeps its last retention. It skips a row that was edited since this process read it.
-- `keeps_problem` preserves a problem that another process has recorded. Locks only rows that
-- change, in the order of their names, so that two processes never deadlock.
with new_rules as (
    -- What each row should contain. An invalid source keeps its existing rules.
    select existing.name, input.problem, input.keeps_problem,
        case when input.problem is null then make_interval(secs => input.seconds)
            else existing.retention end as retention,
        coalesce(input.has_own_retention, existing.has_own_retention) as has_own_retention,
        case when input.problem is null then input.ambiguous_retention
            else existing.ambiguous_retention end as ambiguous_retention,
        coalesce(input.paused, existing.paused) as paused,
        coalesce(input.credentials, '{}') as credentials,
        coalesce(input.scheme_headers, '{}') as scheme_headers,
        coalesce(input.renew_after, existing.renew_after) as renew_after,
        case when input.problem is null then make_interval(secs => input.expect_every)
            else existing.expect_every end as expect_every,
        coalesce(input.configured_body_limit, existing.configured_body_limit)
            as configured_body_limit,
        coalesce(input.body_limit, existing.body_limit) as body_limit,
        input.version
    from jsonb_to_recordset($rules) as input (
        name text, version uuid, problem text, seconds float8, paused bool, credentials text[],
        scheme_headers text[], renew_after jsonb, expect_every float8, keeps_problem bool,
        configured_body_limit bigint, body_limit bigint, has_own_retention bool,
        ambiguous_retention text)
    join hooks_relay.sources existing on existing.name = input.name
),
changes as (
    -- Locks the rows that differ, and that still have the version that this process has read.
    select new_rules.*
    from new_rules
    join hooks_relay.sources existing
        on existing.name = new_rules.name and existing.version = new_rules.version
    where (
            existing.problem,
            existing.retention, existing.paused, existing.renew_after, existing.expect_every
        ) is distinct from (
            case when new_rules.keeps_problem then existing.problem else new_rules.problem end,
            new_rules.retention, new_rules.paused, new_rules.renew_after, new_rules.expect_every
        )
        or (existing.has_own_retention, existing.ambiguous_retention)
            is distinct from (new_rules.has_own_retention, new_rules.ambiguous_retention)
        or (existing.configured_body_limit, existing.body_limit)
            is distinct from (new_rules.configured_body_limit, new_rules.body_limit)
        or not existing.credentials @> new_rules.credentials
        or not existing.scheme_headers @> new_rules.scheme_headers
    order by existing.name
    for no key update of existing
)
update hooks_relay.sources existing
set problem = case when changes.keeps_problem then existing.problem else changes.problem end,
    retention = changes.retention,
    has_own_retention = changes.has_own_retention,
    ambiguous_retention = changes.ambiguous_retention,
    paused = changes.paused,
    credentials = array(
        select distinct unnest(existing.credentials || changes.credentials) order by 1),
    scheme_headers = array(
        select distinct unnest(existing.scheme_headers || changes.scheme_headers) order by 1),
    renew_after = changes.renew_after,
    configured_body_limit = changes.configured_body_limit,
    body_limit = changes.body_limit,
    expect_every = changes.expect_every,
    expected_since =
        case when existing.expect_every is null then now() else existing.expected_since end
from changes
where existing.name = changes.name
