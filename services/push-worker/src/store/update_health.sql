-- Updates the health of receivers after a batch of tries. lock_cursors.sql must run before, in the same transaction. Returns the
-- subscriptions that have `recovered` after failing for five minutes (as in `incident_changes`), and the active ones that have
-- only failed for $6 seconds.
--
-- $1 subscriptions. $2 whether any attempt succeeded. $3 failed tries after the last success, $4 the status and $5 the error of
-- the last one, $7 whether it shows that the receiver is down, and $8 the seconds of `Retry-After`.
with assessed as (
    select a.*, a.succeeded and c.failing_since <= clock_timestamp() - interval '5 minutes' as recovered,
        c.state = 'active' and not a.succeeded
            and c.failing_since < clock_timestamp() - $6::float8 * interval '1 second' as too_long,
        not a.succeeded and c.failing_since is not null and c.probe_at is not null as is_probed
    from unnest($1::text[], $2::bool[], $3::int[], $4::int[], $5::text[], $7::bool[], $8::float8[])
        as a (id, succeeded, failures, status, error, is_down, retry_after)
    join hooks_relay.subscription_cursors c on c.subscription_id = a.id
),
updated as (
    update hooks_relay.subscription_cursors c
    set consecutive_failures = least(1e9, j.failures + case when j.succeeded then 0 else c.consecutive_failures end),
        last_attempt_succeeded = j.failures = 0,
        failing_since = case when j.failures > 0
            then coalesce(case when not j.succeeded then c.failing_since end, clock_timestamp()) end,
        last_failure_at = case when j.failures > 0 then clock_timestamp() end, last_status = j.status, last_error = j.error,
        outage_ended_at = case when j.recovered then statement_timestamp() else c.outage_ended_at end,
        recovered_at = case when j.succeeded then statement_timestamp() else c.recovered_at end,
        probe_at = case when j.is_down then greatest(
            case when j.is_probed then c.probe_at else clock_timestamp() + interval '30 seconds' end,
            clock_timestamp() + make_interval(secs => j.retry_after)) end,
        probe_failed = j.is_probed and c.probe_failed
    from assessed j
    where c.subscription_id = j.id
    returning c.subscription_id, j.recovered, j.too_long
)
select subscription_id, recovered is true as recovered from updated where recovered or too_long
