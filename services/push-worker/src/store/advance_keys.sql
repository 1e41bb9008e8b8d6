-- Advances each ordering key in `changed_keys`, so that its earliest unfinished delivery becomes
-- the head of the key (invariant "one request per key"). The head is the only delivery of a key
-- that has a due time (`next_attempt_at`).
--
-- If the wrong delivery is the head, this statement only removes its due time. A trigger then marks
-- the key as changed again, so that the next run chooses the new head.
--
-- With `debounce`, the newest delivery of a key also replaces older ones (invariant
-- "the newest event wins"). Returns a row for each subscription with a key that needs another run,
-- because it has lost its head or has replaced deliveries, with the number of those deliveries.
--
-- The transaction must have locked the subscriptions' cursor rows in an earlier statement, so that
-- this statement sees all their deliveries. To prevent deadlocks, it locks deliveries in the same
-- order as the statements that record results.
with
-- Removes the changed keys of the subscriptions.
removed as (
    delete from hooks_relay.changed_keys
    where subscription_id = any($subscription_ids::text[])
        -- A worker that is too old for the database must do nothing.
        and exists (select from hooks_relay.claim_protocol where version <= $protocol)
    returning subscription_id, key_hash
),

-- For each key: how many deliveries its newest delivery has replaced, and which delivery must
-- become the head or stop being the head.
key_changes as materialized (
    select changed_key.subscription_id,
        case
            when cardinality(queue.ids) > 1
                and changed_key.subscription_id = any($debounced_ids::text[])
            then hooks_relay.replace_by_newest(changed_key.key_hash)
            else 0
        end as replaced,
        -- If the key has no head, its earliest delivery becomes the head. If the head is pending
        -- while an earlier event waits behind it, it stops being the head.
        case
            when queue.is_waiting[1]
                or queue.states[1] = 'pending' and queue.sequences[2] < queue.sequences[1]
            then queue.ids[1]
        end as delivery_id,
        not queue.is_waiting[1] as has_head
    from (select distinct subscription_id, key_hash from removed) changed_key
    cross join lateral (
        select array_agg(id) as ids, array_agg(state) as states, array_agg(sequence) as sequences,
            array_agg(next_attempt_at is null) as is_waiting
        from (
            select id, state, sequence, next_attempt_at
            from hooks_relay.deliveries
            where key_hash = changed_key.key_hash and completed_at is null
            -- The head comes first, followed by the others in the order of the log.
            order by case when next_attempt_at is null then sequence else 0 end
            limit 2
        ) first_two
    ) queue
),

-- Gives each new head a due time, and removes the due time of each former head. Skips keys in which
-- deliveries were replaced: replacing marks the key as changed, so the next run handles it.
changed_deliveries as (
    update hooks_relay.deliveries
    set next_attempt_at = case
        when next_attempt_at is null
        then greatest(statement_timestamp(), period_ends_at, retry_after_until)
    end
    where id = any(array(
        select id from hooks_relay.deliveries
        where id = any(array(select delivery_id from key_changes where replaced = 0))
        order by id
        for no key update))
)

select subscription_id,
    (select name from hooks_relay.subscriptions where id = subscription_id),
    sum(replaced) as replaced
from key_changes
where replaced > 0 or has_head and delivery_id is not null
group by subscription_id
