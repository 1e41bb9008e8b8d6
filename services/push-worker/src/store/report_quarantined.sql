-- Stores the error of each quarantined subscription, or clears it if the given error is null. Only
-- the inspector's list of problems reads these reports.
--
-- A report expires unless the worker renews it. So it disappears if the worker dies, and skipping a
-- locked row does no lasting harm. A report lasts longer than two statement timeouts, because the
-- worker cannot renew it while it waits for a statement.
with locked as materialized (
    select cursor_row.subscription_id, report.error
    from unnest($subscription_ids::text[], $errors::text[]) as report (subscription_id, error)
    cross join lateral (
        select stored.subscription_id
        from hooks_relay.subscription_cursors stored
        where stored.subscription_id = report.subscription_id
            and (stored.quarantine_error is distinct from report.error
                or stored.quarantine_expires_at < now() + interval '12 seconds')
        for no key update skip locked
    ) cursor_row
)
update hooks_relay.subscription_cursors cursor_row
set quarantine_error = locked.error,
    quarantine_expires_at = case when locked.error is not null then now() + interval '15 seconds' end
from locked
where cursor_row.subscription_id = locked.subscription_id
