-- Adds $requests rejected requests that look like the provider's. $age_seconds, $status and $reason
-- describe the last one. `count_rejections.sql` has created the row.
update hooks_relay.source_rejections existing
set (provider_requests, provider_first_at, provider_longest_pause) = (
        select $requests::bigint + case when continues then existing.provider_requests else 0 end,
            case when continues then existing.provider_first_at else last_rejection.at end,
            case when continues then greatest(
                existing.provider_longest_pause, last_rejection.at - existing.provider_last_at)
            end
        from (
            -- The count restarts after an hour without such a rejection. If no event has arrived
            -- since the last rejection, it restarts only after a day, so that a provider which
            -- rarely sends can still reach the three rejections that an alert needs.
            select existing.provider_last_at > now() - interval '1 hour'
                or existing.provider_last_at > (
                    select greatest(provider_received_at, now() - interval '1 day')
                    from hooks_relay.provider_heads
                    where source = existing.source
                ) as continues
        ) streak
    ),
    provider_last_at = greatest(existing.provider_last_at, last_rejection.at),
    provider_last_status = $status,
    provider_last_reason = $reason
from (select now() - make_interval(secs => $age_seconds) as at) last_rejection
where existing.source = $source
