-- Adds a worker's batch of counts to `attempt_totals`, the table behind the console's plots
-- (docs/design/search-and-reports.md#attempt-totals). Batches are numbered, so sending the same
-- batch again changes nothing.
--
-- Locks the worker's row of `counted_batches`, and then the totals. Claiming and recording lock
-- neither, so they never wait for this statement.
with
-- Returns a row only if the batch has not been added before. If an earlier call with this batch is
-- still running, this waits for its outcome.
new_batch as (
    insert into hooks_relay.counted_batches as previous (worker, number, added_at)
    values ($worker, $number, now())
    on conflict (worker) do update set number = excluded.number, added_at = excluded.added_at
    where previous.number < excluded.number
    returning 1
)

insert into hooks_relay.attempt_totals as total (
    source, subscription_id, minutes, starts_at, succeeded, failed, unsent, seconds,
    first_received_at, last_received_at)
select subject.source, subject.subscription_id, bar.minutes, period.starts_at,
    sum(counted.succeeded), sum(counted.failed), sum(counted.unsent), sum(counted.seconds),
    min(counted.first_received_at), max(counted.last_received_at)
from unnest(
    $sources::text[], $subscription_ids::text[], $unix_minutes::bigint[],
    $succeeded::bigint[], $failed::bigint[], $unsent::bigint[], $seconds::float8[],
    $first_received_at::timestamptz[], $last_received_at::timestamptz[]
) as counted (
    source, subscription_id, unix_minute,
    succeeded, failed, unsent, seconds,
    first_received_at, last_received_at
)
-- Each count is added to three totals: for its subscription, its source and the whole relay.
cross join lateral (
    values (counted.source, counted.subscription_id), (counted.source, ''), ('', '')
) as subject (source, subscription_id)
-- The width of a bar, in minutes, in the plots of an hour, a day and a week.
cross join (values (2), (60), (360)) as bar (minutes)
cross join lateral to_timestamp(counted.unix_minute / bar.minutes * bar.minutes * 60)
    as period (starts_at)
where exists (select from new_batch)
group by subject.source, subject.subscription_id, bar.minutes, period.starts_at
-- All workers lock in this order, so they never deadlock. The relay's totals come last, because
-- every worker needs those rows.
order by subject.subscription_id desc, subject.source desc, bar.minutes, period.starts_at
on conflict (source, subscription_id, minutes, starts_at) do update
set succeeded = total.succeeded + excluded.succeeded,
    failed = total.failed + excluded.failed,
    unsent = total.unsent + excluded.unsent,
    seconds = total.seconds + excluded.seconds,
    first_received_at = least(total.first_received_at, excluded.first_received_at),
    last_received_at = greatest(total.last_received_at, excluded.last_received_at)
