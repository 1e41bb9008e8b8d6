-- The state of some deliveries, with their first success and their first failure. Returns nothing
-- that a receiver or a script has written. Takes no locks.
--
-- A delivery remembers the times of only its newest 20 failures without a request, and of none once
-- it is erased. The others are taken to precede all its requests.
select requested.number::int - 1 as index, delivery.state, delivery.attempts,
    delivery.replaced_by is not null as is_replaced,
    (delivery.script_cancelled_at = delivery.completed_at) is true as is_skipped,
    coalesce(
        request.succeeded_at, case when delivery.state = 'delivered' then delivery.completed_at end
    ) as succeeded_at,
    request.failed_at, request.cause,
    case
        when delivery.unsent_total > coalesce(jsonb_array_length(delivery.unsent_history), 0)
            then delivery.received_at
        else (delivery.unsent_history -> 0 ->> 'at')::timestamptz
    end as unsent_at
from unnest($subscription_ids::text[], $sources::text[], $sequences::bigint[])
    with ordinality as requested (subscription_id, source, sequence, number)
cross join lateral (
    select id, received_at, state, attempts, completed_at, replaced_by, script_cancelled_at,
        unsent_total, unsent_history
    from hooks_relay.deliveries
    where subscription_id = requested.subscription_id and source = requested.source
        and sequence = requested.sequence
    offset 0
) delivery
cross join lateral (
    select min(ended_at) filter (where has_succeeded) as succeeded_at,
        min(ended_at) filter (where not has_succeeded) as failed_at,
        (array_agg(cause) filter (where not has_succeeded))[1] as cause
    from (
        select started_at + duration_ms * interval '1 millisecond' as ended_at,
            outcome = 'succeeded' as has_succeeded,
            coalesce(status::text, error_kind, outcome) as cause
        from hooks_relay.attempts
        where delivery.attempts > 0 and delivery_id = delivery.id
        order by number
    ) attempt
) request
