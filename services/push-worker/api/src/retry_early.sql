-- Makes retries due before their time, a microsecond apart, so that they keep their order.
-- Requires the lock on the cursor row. Locks the deliveries in the same order as the recorders.
update hooks_relay.deliveries delivery
set next_attempt_at = greatest(
        statement_timestamp()
            - (cardinality($delivery_ids) - locked.place) * interval '1 microsecond',
        delivery.retry_after_until),
    -- The early try is an extra one. Otherwise a receiver that comes and goes would use up the
    -- schedule in minutes.
    cycle_attempts = delivery.cycle_attempts - (not locked.was_unsent)::int,
    unsent = delivery.unsent - locked.was_unsent::int
from (
    select id, place, unsent > 0 and (unsent_reason is not null or cycle_attempts = 0) as was_unsent
    from unnest($delivery_ids::text[]) with ordinality as requested (id, place)
    join hooks_relay.deliveries using (id)
    where state = 'pending'
        and hooks_relay.retry_budget_used(deliveries) > 0
        and due_reason <> 'retry_after'
        -- This also leaves out those that wait for their turn, which have no due time.
        and next_attempt_at > greatest(statement_timestamp(), retry_after_until)
    order by id collate "C"
    for no key update of deliveries
) locked
where delivery.id = locked.id
