-- Counts the events that are left of a source's expired period, and their bytes, as
-- measure_usage.sql does. Also lists the subscriptions that need them, apart from the $released.
--
-- A forgotten subscription can keep whole days, so a day that is in `kept_days` is not read again.
with
recorded as materialized (
    select events, bytes from hooks_relay.kept_days
    where $is_whole_day and source = $source and day = $day
),

measured as (
    select count(*) as events, coalesce(
        sum(400 + pg_column_size(body) + pg_column_size(headers) + pg_column_size(target)), 0
    )::bigint as bytes
    from hooks_relay.events
    where source = $source and received_at >= $received_from and received_at < $received_before
        and erased_at is null
        and not exists (select from recorded)
)

select coalesce(recorded.events, measured.events) as events,
    coalesce(recorded.bytes, measured.bytes) as bytes,
    recorded.events is not null as is_recorded,
    array(
        (select subscription_id from hooks_relay.subscription_cursors
         where source = $source and state <> 'deleted' and cursor < $last_sequence::bigint
         union
         select subscription_id from hooks_relay.needed_events(
             $source, $received_from, $received_before, $first_sequence, $last_sequence))
        except
        select unnest($released::text[])
    ) as subscription_ids
from measured
left join recorded on true
