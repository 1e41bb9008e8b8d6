-- Writes the windows of subscriptions, and returns the ids of the subscriptions whose window it has
-- written. Skips a window whose version has changed since the worker read it (invariant
-- "limits hold across workers").
with
-- The windows to write. Locks the cursor row of each.
new_window as materialized (
    select change.*
    from (
        select *
        from unnest(
            $subscription_ids::text[], $versions::bigint[], $new_versions::bigint[],
            $sizes::int[], $reasons::text[],
            $baseline_seconds::float8[], $baseline_failures::float8[],
            $baseline_seconds_left::float8[],
            $backoff_seconds::float8[], $backoff_seconds_left::float8[]
        ) as requested (
            id, version, new_version,
            size, reason,
            baseline_seconds, baseline_failures,
            baseline_seconds_left,
            backoff_seconds, backoff_seconds_left
        )
        -- lock_cursors.sql uses the same order, which prevents deadlocks.
        order by id collate "C"
    ) change
    cross join lateral (
        select from hooks_relay.subscription_cursors
        where subscription_id = change.id and window_version = change.version
        for no key update
    ) locked
    -- Commit without waiting for the disk, because claims need these rows. If a crash loses the
    -- change, the workers simply adapt the window again.
    where set_config('synchronous_commit', 'off', true) <> ''
)

update hooks_relay.subscription_cursors cursor_row
set window_version = new_window.new_version,
    window_size = new_window.size,
    window_reason = new_window.reason,
    baseline_seconds = new_window.baseline_seconds,
    baseline_failures = new_window.baseline_failures,
    baseline_until = clock_timestamp() + make_interval(secs => new_window.baseline_seconds_left),
    backoff_seconds = new_window.backoff_seconds,
    backoff_until = statement_timestamp() + make_interval(secs => new_window.backoff_seconds_left)
from new_window
where cursor_row.subscription_id = new_window.id
returning cursor_row.subscription_id
