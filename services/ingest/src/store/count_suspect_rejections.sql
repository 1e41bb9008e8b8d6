-- Adds $requests rejected requests that may have come from the provider, which excludes strays such
-- as those of scanners. $age_seconds, $status and $reason describe the last one.
-- $has_unknown_sender means that, for at least one of them, ingest couldn't tell whether the
-- provider sent it. `count_rejections.sql` has created the row.
update hooks_relay.source_rejections existing
set (requests, first_at, classified_total) = (
        select $requests::bigint + case when continues then existing.requests else 0 end,
            case when continues then existing.first_at else last_rejection.at end,
            -- `classified_total` equals `total`, unless the current series of rejections includes a
            -- request from an unknown sender.
            case
                when $has_unknown_sender::bool then null
                when continues then existing.classified_total
                else existing.total
            end
        from (
            -- The series starts again after an event, or after a day without such a request.
            select existing.last_at > now() - interval '1 day'
                and existing.first_at > (
                    select provider_received_at from hooks_relay.provider_heads
                    where source = existing.source
                ) as continues
        ) streak
    ),
    last_at = greatest(existing.last_at, last_rejection.at),
    last_status = $status,
    last_reason = $reason
from (select now() - make_interval(secs => $age_seconds) as at) last_rejection
where existing.source = $source
