-- Subscriptions as operators see them: all, those of one source ($1), or one by id ($2). Deleted ones are found only by
-- id. In the list of all, a subscription with nothing pending or failed costs no look-up.
with recursive with_failed (id) as (
    select min(subscription_id) from hooks_relay.deliveries where state = 'failed'
    union all
    select (select min(subscription_id) from hooks_relay.deliveries where state = 'failed' and subscription_id > f.id)
    from with_failed f where f.id is not null
),
lag as materialized (
    select subscription_id, behind, open, events, is_upper_bound, oldest_at, limited_by
    from hooks_relay.subscription_lag($2::text, $1::text)
)
select s.id, s.source,
    to_jsonb(s) - '{secret, previous_secret, encrypted_settings, filter}'::text[]
        || jsonb_build_object('where', s.filter) as settings,
    s.encrypted_names,
    s.created_at, s.created_by, s.declared, s.updated_at, '{}'::text[] as notes,
    case when s.previous_secret_until > clock_timestamp() then s.previous_secret_until end as previous_secret_until,
    c.state, c.state_reason, c.state_by, c.state_at, c.paused_by_admin,
    c.cursor, coalesce(l.behind, 0) as behind, coalesce(l.open, 0) as open, coalesce(l.events, 0) as events,
    l.is_upper_bound is true as is_upper_bound, extract(epoch from clock_timestamp() - l.oldest_at)::float8 as oldest_seconds,
    l.limited_by, c.consecutive_failures, c.unmatched,
    s.source in (select name from hooks_relay.sources where paused) as source_paused,
    case when coalesce($1::text, $2::text) is not null or s.id in (select id from with_failed) then (
        select count(*) from (
            select from hooks_relay.deliveries d
            where d.subscription_id = s.id and d.state = 'failed' order by d.id limit 1001) f) else 0 end as failed,
    case when s.ordered then 1 else least(c.window_size, s.max_in_flight) end as window,
    case when not s.ordered then c.window_reason end as window_reason,
    case when c.backoff_until > clock_timestamp() then c.backoff_until end as backoff_until,
    c.failing_since, case when c.failing_since is not null then c.last_status end as last_status,
    case when c.failing_since is not null then c.last_error end as last_error,
    case when r.id is not null then r.has_secrets or s.updated_at > now() - interval '10 seconds' end as renews_signatures
from hooks_relay.push_subscriptions s
join hooks_relay.subscription_cursors c on c.subscription_id = s.id
left join hooks_relay.renewing_subscriptions r on r.id = s.id
left join lag l on l.subscription_id = s.id
where ($1::text is null or c.source = $1) and (s.id = $2 or ($2::text is null and s.deleted_at is null))
order by s.name, s.id
