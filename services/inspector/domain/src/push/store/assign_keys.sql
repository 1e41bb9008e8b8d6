-- Gives open deliveries their keys, in a subscription that had none. Requires the lock on its
-- cursor row. Locks deliveries in the same order as the recorders.
with
locked as materialized (
    select id, state, sequence,
        ($key_hashes::uuid[])[array_position($ids::text[], id)] as key_hash
    from hooks_relay.deliveries
    where id = any($ids) and completed_at is null
    order by id
    for no key update
),

-- An open request has its key's turn, or else the earliest event (invariant "one request per key").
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

-- A second open request of a key cannot wait, so it gets no key.
update hooks_relay.deliveries delivery
set key_hash = queued.key_hash, next_attempt_at = null
from queued
where delivery.id = queued.id and not queued.is_head and queued.state = 'pending'
