-- Updates the health of receivers after a batch of results. lock_cursors.sql must run first, in the
-- same transaction. Returns the subscriptions whose outage has ended, and the active subscriptions
-- that have been failing for so long that the caller must disable them.
with
-- Compares each subscription's results with its stored health. `failures` counts the failures after
-- the batch's last success. `status`, `error` and `is_down` describe the last of those failures.
health as (
    select results.*,
        -- The start of the outage that a success has ended, if it lasted at least a minute. The
        -- caller then retries the waiting deliveries early. After a shorter outage, their first
        -- retries come soon anyway.
        case
            when results.succeeded
                and stored.failing_since <= clock_timestamp() - interval '1 minute'
            then stored.failing_since
        end as outage_since,
        -- Whether a success ends a long outage. Five minutes is also when an outage raises an
        -- alert, and when the subscription stops counting as lagging.
        results.succeeded
            and stored.failing_since <= clock_timestamp() - interval '5 minutes' as recovered,
        stored.state = 'active'
            and not results.succeeded
            and stored.failing_since
                < clock_timestamp() - $disable_after_seconds::float8 * interval '1 second'
            as has_failed_too_long,
        not results.succeeded
            and stored.failing_since is not null
            and stored.probe_at is not null as is_probed
    from unnest(
        $subscription_ids::text[], $succeeded::bool[], $failures::int[], $statuses::int[],
        $errors::text[], $is_down::bool[], $retry_after_seconds::float8[]
    ) as results (id, succeeded, failures, status, error, is_down, retry_after)
    join hooks_relay.subscription_cursors stored on stored.subscription_id = results.id
),

-- Stores the new health, and schedules a probe if the receiver is down.
updated_subscriptions as (
    update hooks_relay.subscription_cursors cursor_row
    set consecutive_failures = least(
            1e9,
            health.failures
                + case when health.succeeded then 0 else cursor_row.consecutive_failures end),
        last_attempt_succeeded = health.failures = 0,
        failing_since = case when health.failures > 0 then coalesce(
            case when not health.succeeded then cursor_row.failing_since end,
            clock_timestamp()
        ) end,
        last_failure_at = case when health.failures > 0 then clock_timestamp() end,
        last_status = health.status,
        last_error = health.error,
        outage_ended_at = case
            when health.recovered then statement_timestamp()
            else cursor_row.outage_ended_at
        end,
        recovered_at = case
            when health.succeeded then statement_timestamp()
            else cursor_row.recovered_at
        end,
        probe_at = case when health.is_down then greatest(
            case
                when health.is_probed then cursor_row.probe_at
                else clock_timestamp() + interval '30 seconds'
            end,
            clock_timestamp() + make_interval(secs => health.retry_after)
        ) end,
        probe_failed = health.is_probed and cursor_row.probe_failed
    from health
    where cursor_row.subscription_id = health.id
    returning cursor_row.subscription_id, health.outage_since, health.recovered,
        health.has_failed_too_long
)

select subscription_id, outage_since, recovered is true as is_long_outage
from updated_subscriptions
where outage_since is not null or has_failed_too_long
