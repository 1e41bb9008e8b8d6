-- Lag: how many events a subscription still has to get, and the age of the oldest
-- (docs/design/delivery.md#lag). Metrics, alerts, pages and `hooksctl doctor` all read
-- `subscription_lag()`. A subscription's *cursor* is its position in its source's events. The
-- *head* of an ordering key is the delivery whose turn it is (ordering.sql).

-- When the first event after a sequence arrived, or null if there is none. Erased events do not
-- count. If the partition of a past day is locked, for example by `vacuum full`, this returns the
-- end of that day instead of waiting, because the event is at least that old.
create or replace function hooks_relay.first_arrival_after(source_name text, after bigint)
    returns timestamptz
    language plpgsql stable as $$
declare
    first_day date;
    stored_day date;
    arrival timestamptz;
    day_end timestamptz;
    is_past bool;
    usual_timeout text := current_setting('lock_timeout');
begin
    select event_day.day
    into first_day
    from hooks_relay.event_days event_day
    where event_day.source = source_name and event_day.first_sequence <= after + 1
    order by event_day.first_sequence desc
    limit 1;

    for stored_day in
        select event_day.day
        from hooks_relay.event_days event_day
        where event_day.source = source_name and event_day.day >= coalesce(first_day, '-infinity')
        order by event_day.day
    loop
        -- Give up on a locked partition only if its day ended over 15 minutes ago, because a later
        -- time would hide that a subscription is lagging. The timeout is the shortest possible,
        -- because one statement can call this function for thousands of cursors.
        day_end := (stored_day + 1)::timestamp at time zone 'UTC';
        is_past := day_end < now() - interval '15 minutes';
        if is_past then
            perform set_config('lock_timeout', '1ms', true);
        end if;

        -- The statement is planned with the day's bounds, so that only one partition is locked
        -- (docs/design/storage.md#time-bounds).
        execute 'select received_at from hooks_relay.events
            where source = $1 and sequence > $2 and received_at >= $3 and received_at < $4
                and erased_at is null
            order by sequence limit 1'
        into arrival
        using source_name, after, stored_day::timestamp at time zone 'UTC', day_end;

        perform set_config('lock_timeout', usual_timeout, true);
        exit when arrival is not null;
    end loop;

    return arrival;
exception when lock_not_available then
    if is_past then
        return day_end;
    end if;
    raise;
end
$$;

-- When a failing delivery last stopped blocking an ordering key of the subscription, which then
-- gets time to catch up before it counts as lagging. That is when its `retrying` incident (a
-- problem that the inspector tracks) ended or, while the incident is still open, when the failing
-- delivery that the incident refers to was completed.
create or replace function hooks_relay.keys_freed_at(of_id text)
    returns timestamptz
    language sql stable as $$
    select coalesce(
        incident.closed_at,
        incident.absent_since,
        (
            select completed_at
            from hooks_relay.deliveries
            where id = incident.delivery_id and replaced_by is null
        )
    )
    from hooks_relay.incidents incident
    join hooks_relay.subscriptions subscription on subscription.id = of_id
    where incident.kind = 'retrying'
        and incident.subject = of_id collate "default"
        and hooks_relay.has_keys(subscription.ordering_key, subscription.debounce)
$$;

-- The lag of one subscription, of the subscriptions of one source, or of all subscriptions.
-- Subscriptions without lag may be left out, which saves their look-ups. PostgreSQL inlines this
-- function, so columns that a statement does not use cost nothing.
--
-- - `behind`: how many events after the cursor have no delivery.
-- - `open`: how many deliveries are unfinished. 10,001 means more than 10,000.
-- - `events`: the sum of `behind` and `open`.
-- - `is_upper_bound`: `events` may be too high, because a filter has yet to be applied, or because
--   there were too many open deliveries to count.
-- - `oldest_at`: when the oldest of these events arrived. With `debounce`, it is when the event's
--   debounce period ended or its ordering key began to fail, and null if all events are still
--   within their period.
-- - `untried_since`: like `oldest_at`, but only for events that wait for their first attempt. A
--   replay counts from when it was requested. Waiting behind a failing head of a key doesn't count.
-- - `should_send`: the subscription is active, its source is not paused, and it has not been
--   failing for five minutes.
-- - `lagging_since` and `limited_by`: since when the subscription is lagging and why, or else null.
-- - `claimable`: how many deliveries are waiting only for a worker.
create or replace function hooks_relay.subscription_lag(
    of_id text default null, of_source text default null
) returns table (
        subscription_id text, state text, behind bigint, open bigint, events bigint,
        is_upper_bound bool, oldest_at timestamptz, untried_since timestamptz, should_send bool,
        lagging_since timestamptz, limited_by text, claimable bigint
    )
    language sql stable as $$
    select
        cursor_row.subscription_id, cursor_row.state, backlog.behind, backlog.open,
        -- `events`. A million deliveries take too long to count, so above 10,000 open deliveries
        -- this counts the events from the oldest open delivery on.
        greatest(
            backlog.behind + backlog.open,
            case
                when backlog.open > 10000 then (
                    select hooks_relay.count_after(cursor_row.source, delivery.sequence - 1)
                    from hooks_relay.oldest_open_delivery(cursor_row.subscription_id) delivery
                    where delivery.source = cursor_row.source
                )
            end
        ),
        -- `is_upper_bound`
        backlog.open > 10000 or backlog.behind > 0 and cursor_row.filter_id is not null,
        -- `oldest_at`
        least(
            log.first_at,
            case
                when cursor_row.filter_id is not null
                    and cursor_row.subscription_id in (
                        select hooks_relay.debounced_subscriptions()
                    )
                    then (
                        -- A delivery can be sent before its debounce period ends.
                        select min(least(
                            coalesce(delivery.period_ends_at, delivery.received_at),
                            delivery.key_failing_since,
                            now()
                        ))
                        from hooks_relay.overdue_deliveries(cursor_row.subscription_id) delivery
                    )
                else (
                    select delivery.received_at
                    from hooks_relay.oldest_open_delivery(cursor_row.subscription_id) delivery
                )
            end
        ),
        backlog.untried_since, backlog.should_send, lagging.since,
        -- `limited_by`: the first cause that applies.
        case
            when lagging.since is not null then (
                select
                    case
                        when not exists (
                            select from hooks_relay.service_instances
                            where service = 'push-worker'
                                and seen_at > now() - interval '30 seconds'
                        ) then 'workers'
                        when cursor_row.backoff_until > now() - interval '5 seconds' then 'receiver'
                        when cursor_row.rate_left < 1
                            and extract(epoch from now() - cursor_row.rate_at)
                                < 1 + 1 / subscription.rate
                            and response_time.seconds * subscription.rate < limits.window_size
                            then 'rate'
                        when subscription.ordered
                            and 'transform' = any(subscription.encrypted_names)
                            and cursor_row.last_attempt_succeeded
                            and response_time.seconds < 0.02
                            then 'script'
                        -- The window is full, or was a moment ago: between a result and the next
                        -- claim, even a busy window has room.
                        when limits.in_flight >= limits.window_size
                            or extract(epoch from now() - cursor_row.window_full_at)
                                < 5 + response_time.seconds
                            or cursor_row.failing_since is not null
                                and (subscription.ordered or throttle.is_likely)
                            then case when subscription.ordered then 'order' else 'receiver' end
                        -- Deliveries are waiting behind the heads of their keys, while workers
                        -- claim the due deliveries promptly.
                        when hooks_relay.has_keys(
                                subscription.ordering_key, subscription.debounce
                            )
                            and (
                                select delivery.next_attempt_at is null
                                    or delivery.next_attempt_at > now() - interval '5 seconds'
                                from hooks_relay.deliveries delivery
                                where delivery.subscription_id = cursor_row.subscription_id
                                    and delivery.state = 'pending'
                                    and hooks_relay.retry_budget_used(delivery) = 0
                                order by delivery.next_attempt_at
                                limit 1
                            )
                            and backlog.due < limits.window_size
                            -- Waiting for the `debounce` period does not count.
                            and (
                                subscription.debounce is null
                                or hooks_relay.waiting_behind_head_since(subscription.id) <= now()
                            )
                            then 'order'
                        when 'transform' = any(subscription.encrypted_names) then 'script'
                        else 'workers'
                    end
                from hooks_relay.subscriptions subscription,
                    hooks_relay.subscription_capacity limits,
                    (
                        -- How long the receiver took for ten recent events.
                        select coalesce(
                            avg((
                                select attempt.duration_ms
                                from hooks_relay.attempts attempt
                                where attempt.delivery_id = recent.id
                                order by attempt.number desc
                                limit 1
                            )),
                            0
                        ) / 1000 as seconds
                        from (
                            select delivery.id
                            from hooks_relay.deliveries delivery
                            where delivery.subscription_id = cursor_row.subscription_id
                                and delivery.source = cursor_row.source
                                and delivery.sequence <= coalesce(
                                    (
                                        select claim.sequence
                                        from hooks_relay.deliveries claim
                                        where claim.subscription_id = cursor_row.subscription_id
                                            and claim.state = 'processing'
                                        order by claim.claim_expires_at
                                        limit 1
                                    ),
                                    cursor_row.cursor
                                )
                            order by delivery.sequence desc
                            limit 10
                        ) recent
                    ) response_time
                where subscription.id = cursor_row.subscription_id
                    and limits.subscription_id = cursor_row.subscription_id
            )
        end,
        -- `claimable`
        case
            when backlog.should_send and (backlog.behind > 0 or backlog.due > 0)
                then (
                    select least(
                        limits.capacity,
                        backlog.due + case
                            when limits.ordered and backlog.open > 0 then 0
                            when throttle.is_likely then least(backlog.behind, 1)
                            else backlog.behind
                        end
                    )
                    from hooks_relay.subscription_capacity limits
                    where limits.subscription_id = cursor_row.subscription_id
                )
            else 0
        end
    from (
        -- Group subscriptions by source and cursor, so that each group reads the log only once.
        select
            (cursor_row).source,
            (cursor_row).cursor,
            head.last_sequence as newest,
            array_agg(cursor_row) as cursors,
            -- The cursor of a filtered subscription trails the log by about a second, which is not
            -- lag.
            (cursor_row).cursor < head.last_sequence
                and (
                    (cursor_row).filter_id is not null
                    and (cursor_row).caught_up_at
                        between now() - interval '5 seconds' and now() + interval '5 seconds'
                ) is not true as is_behind
        from (
            select cursor_row
            from hooks_relay.subscription_cursors cursor_row
            where cursor_row.subscription_id = of_id
            union all
            select cursor_row
            from hooks_relay.subscription_cursors cursor_row
            where cursor_row.source = of_source
            union all
            select cursor_row
            from hooks_relay.subscription_cursors cursor_row
            left join hooks_relay.source_heads head on head.source = cursor_row.source
            where of_id is null
                and of_source is null
                and (
                    cursor_row.cursor < head.last_sequence
                    or cursor_row.subscription_id in (
                        select next_due.subscription_id
                        from hooks_relay.next_due_deliveries next_due
                    )
                )
        ) selected_cursors
        left join hooks_relay.source_heads head on head.source = (cursor_row).source
        where (cursor_row).state <> 'deleted'
        group by 1, 2, 3, 5
    ) cursor_group
    cross join lateral (
        -- The events after the group's cursor.
        select
            cursor_group.cursors,
            case
                when cursor_group.is_behind
                    then hooks_relay.count_after(cursor_group.source, cursor_group.cursor)
                else 0
            end as events,
            case
                when cursor_group.is_behind
                    then hooks_relay.first_arrival_after(cursor_group.source, cursor_group.cursor)
            end as first_at
        offset 0
    ) log
    cross join unnest(log.cursors) cursor_row
    cross join lateral (
        -- If one subscription has most of the deliveries, PostgreSQL expects as many for every
        -- subscription, and would scan the whole table for each. `between`, and limits whose values
        -- the planner can't see, such as `limit (select 10001)`, make it use the indexes instead.
        select
            -- A replay can create a delivery ahead of the cursor.
            case
                when log.events > 0 then log.events - (
                    select count(*)
                    from hooks_relay.deliveries delivery
                    where delivery.subscription_id = cursor_row.subscription_id
                        and delivery.source = cursor_row.source
                        and not delivery.erased
                        and delivery.sequence between cursor_row.cursor + 1 and cursor_group.newest
                )
                else 0
            end as behind,
            (
                select count(*)
                from (
                    (
                        select from hooks_relay.deliveries delivery
                        where delivery.subscription_id = cursor_row.subscription_id
                            and delivery.state = 'pending'
                        order by delivery.received_at
                        limit (select 10001)
                    )
                    union all
                    select from hooks_relay.deliveries delivery
                    where delivery.subscription_id = cursor_row.subscription_id
                        and delivery.state = 'processing'
                    limit 10001
                ) open_delivery
            ) as open,
            (
                select count(*)
                from (
                    select from hooks_relay.deliveries delivery
                    where delivery.subscription_id = cursor_row.subscription_id
                        and delivery.state in ('pending', 'processing')
                        and coalesce(delivery.claim_expires_at, delivery.next_attempt_at) <= now()
                    order by coalesce(delivery.claim_expires_at, delivery.next_attempt_at)
                    limit cursor_row.window_size
                ) due_delivery
            ) as due,
            least(
                log.first_at,
                (
                    select
                        case
                            when delivery.replayed or delivery.attempts > 0
                                then delivery.next_attempt_at
                            else coalesce(delivery.period_ends_at, delivery.received_at)
                        end
                    from hooks_relay.deliveries delivery
                    where delivery.subscription_id = cursor_row.subscription_id
                        and delivery.state = 'pending'
                        -- Untried in its current retry cycle.
                        and hooks_relay.retry_budget_used(delivery) = 0
                        and delivery.next_attempt_at is not null
                    order by delivery.next_attempt_at
                    limit 1
                ),
                case
                    when cursor_row.filter_id is not null
                        and (
                            select delivery.next_attempt_at is null
                            from hooks_relay.deliveries delivery
                            where delivery.subscription_id = cursor_row.subscription_id
                                and delivery.state = 'pending'
                                and hooks_relay.retry_budget_used(delivery) = 0
                            order by delivery.next_attempt_at desc
                            limit 1
                        ) then hooks_relay.waiting_behind_head_since(cursor_row.subscription_id)
                end
            ) as untried_since,
            cursor_row.state = 'active'
                and (cursor_row.failing_since <= now() - interval '5 minutes') is not true
                and cursor_row.source not in (
                    select source_row.name
                    from hooks_relay.sources source_row
                    where source_row.paused
                )
                and (
                    cursor_row.source = 'hooks.system'
                    or not (select hooks_relay.is_unconfirmed_restore())
                ) as should_send
        offset 0
    ) backlog
    -- An estimate of the rule with which workers throttle a broken receiver (`claim/plan/`).
    cross join lateral (
        select cursor_row.failing_since < now() - interval '1 minute' and backlog.open >= 1000
    ) throttle (is_likely)
    cross join lateral (
        -- A subscription starts lagging when an untried event has waited for 15 minutes. Once that
        -- is announced, it keeps lagging until the wait is below five minutes.
        select
            case
                when backlog.should_send and backlog.untried_since <= now() - interval '5 minutes'
                    then coalesce(
                        (
                            select incident.since
                            from hooks_relay.incidents incident
                            where incident.kind = 'lagging'
                                and incident.subject = cursor_row.subscription_id collate "default"
                                and incident.opened_at is not null
                                and incident.closed_at is null
                        ),
                        (
                            select since
                            from greatest(
                                backlog.untried_since,
                                cursor_row.state_at,
                                cursor_row.outage_ended_at,
                                hooks_relay.keys_freed_at(cursor_row.subscription_id),
                                (
                                    select source_row.resumed_at
                                    from hooks_relay.sources source_row
                                    where source_row.name = cursor_row.source
                                )
                            ) since
                            where since <= now() - interval '15 minutes'
                        )
                    )
            end as since
        offset 0
    ) lagging
$$;

-- Records when a source was resumed, so that its subscriptions get time to catch up.
create or replace function hooks_relay.note_resumed_source() returns trigger language plpgsql as $$
begin
    new.resumed_at := now();
    return new;
end
$$;

create or replace trigger note_resumed_source
before update of paused on hooks_relay.sources
for each row when (old.paused and not new.paused)
execute function hooks_relay.note_resumed_source();
