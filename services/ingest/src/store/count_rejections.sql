-- Adds $requests rejected requests, whoever sent them, to a source's total. $age_seconds and
-- $reason describe the last one. The row's other counts start empty, and are updated by
-- count_suspect_rejections.sql and count_provider_rejections.sql. The lock on the source's row
-- serialises concurrent processes.
with counted as (
    insert into hooks_relay.source_rejections as existing (
        source, total, classified_total, newest_reason,
        requests, first_at, last_at, last_status, last_reason
    )
    values ($source, $requests::bigint, $requests::bigint, $reason, 0, 'epoch', 'epoch', 0, '')
    on conflict (source) do update
    set total = existing.total + excluded.total,
        classified_total = existing.classified_total + excluded.total,
        newest_reason = excluded.newest_reason
    returning source, total
)
-- Records the source's total at the start of this minute.
insert into hooks_relay.rejection_minutes (source, minute, total_before)
select source, date_trunc('minute', now() - make_interval(secs => $age_seconds)),
    total - $requests::bigint
from counted
on conflict do nothing
