-- Assigns ordering keys to the open deliveries of a subscription that had none so far. Requires the
-- lock on its cursor row. Locks deliveries in id order, as the workers' recorders do, to avoid
-- deadlocks.
with
locked as materialized (
    select id, state, sequence,
        ($key_hashes::uuid[])[array_position($ids::text[], id)] as key_hash
    from hooks_relay.deliveries
    where id = any($ids) and completed_at is null
    order by id
    for no key update
),

-- The head of each key is the delivery that is being sent, or otherwise the earliest event
-- (invariant "one request per key").
queued as materialized (
    select id, state, key_hash,
        row_number() over (partition by key_hash order by state = 'pending', sequence) = 1
            as is_head
    from locked
    where key_hash is not null
),

heads as (
    update hooks_relay.deliveries delivery
    set key_hash = queued.key_hash
    from queued
    where delivery.id = queued.id and queued.is_head
)

-- The other pending deliveries wait behind their head. If a second delivery of a key is already
-- being sent, it is too late for it to wait, so it gets no key.
update hooks_relay.deliveries delivery
set key_hash = queued.key_hash, next_attempt_at = null
from queued
where delivery.id = queued.id and not queued.is_head and queued.state = 'pending'
