-- What subscriptions have to send before the next batch of a replay
-- (docs/design/delivery.md#bulk-replay): untried deliveries, and the events of $source up to
-- $newest. Reads a limited number of rows, and takes no lock.
select subscription.id, subscription.name, subscription.state, subscription.is_failing,
    (
        -- Untried deliveries that wait neither behind the head of their key nor for `debounce`.
        with due as materialized (
            select key_hash from (
                select key_hash, next_attempt_at, period_ends_at from hooks_relay.deliveries
                where subscription_id = subscription.id and state = 'pending'
                    and hooks_relay.retry_budget_used(deliveries) = 0
                    and next_attempt_at is not null
                order by next_attempt_at
                limit 1000
            ) earliest
            where not hooks_relay.waits_for_period(next_attempt_at, period_ends_at)
        ),
        -- The ordering keys that may have more deliveries waiting behind their head.
        keys as (
            select key_hash from due
            union (
                select key_hash from hooks_relay.deliveries
                where subscription_id = subscription.id and state = 'processing'
                order by claim_expires_at)
            -- Between a result and the next claim, no delivery of a key is due or being sent.
            union (
                select key_hash from hooks_relay.changed_keys
                where subscription_id = subscription.id
                order by key_hash
                limit 1000)
        ),
        -- The keys that are not blocked, because their head has not failed.
        moving_keys as materialized (
            select key_hash from keys
            where key_hash is not null and (
                select hooks_relay.retry_budget_used(deliveries) = 0 from hooks_relay.deliveries
                where key_hash = keys.key_hash and completed_at is null
                order by case when next_attempt_at is null then sequence else 0 end
                limit 1)
        )
        select count(*) from (
            select 1 from due
            union all
            select 1 from moving_keys, hooks_relay.waiting_behind_head(moving_keys.key_hash, 1000)
            limit 1000
        ) waiting
    ) as untried,
    case when subscription.source = $source
        then hooks_relay.count_events($source, subscription.cursor, $newest)
        else 0
    end as new_events
from unnest($subscription_ids::text[]) as requested (id)
cross join lateral (
    select definition.id, definition.name, cursor_row.state, cursor_row.source, cursor_row.cursor,
        cursor_row.failing_since is not null as is_failing
    from hooks_relay.subscriptions definition
    join hooks_relay.subscription_cursors cursor_row on cursor_row.subscription_id = definition.id
    where definition.id = requested.id
    offset 0
) subscription
