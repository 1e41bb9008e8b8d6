-- Makes retries due ahead of schedule, a microsecond apart so that they keep their order. Requires
-- the lock on the cursor row. Locks the deliveries in the same order as the workers' recorders do,
-- to avoid deadlocks.
update hooks_relay.deliveries delivery
set next_attempt_at = greatest(
        statement_timestamp()
            - (cardinality($delivery_ids) - locked.ordinal) * interval '1 microsecond',
        delivery.retry_after_until),
    -- Refund the last failure, so that the early attempt doesn't count against the retry schedule.
    -- Otherwise a receiver that keeps going down and up would use up the schedule in minutes.
    cycle_attempts = delivery.cycle_attempts - (not locked.was_unsent)::int,
    unsent = delivery.unsent - locked.was_unsent::int
from (
    select id, ordinal,
        unsent > 0 and (unsent_reason is not null or cycle_attempts = 0) as was_unsent
    from unnest($delivery_ids::text[]) with ordinality as requested (id, ordinal)
    join hooks_relay.deliveries using (id)
    where state = 'pending'
        and hooks_relay.retry_budget_used(deliveries) > 0
        and due_reason <> 'retry_after'
        -- This also excludes deliveries that wait behind the head of their key, because they have
        -- no due time.
        and next_attempt_at > greatest(statement_timestamp(), retry_after_until)
    order by id collate "C"
    for no key update of deliveries
) locked
where delivery.id = locked.id
