-- Selects subscriptions that have something to send, and locks their cursor rows. This is the first
-- statement of every claim. It selects nothing if the worker's protocol is too old (invariant
-- "outdated workers do nothing").
--
-- Returns a row for each locked subscription, and one without a subscription if there is none.
-- `others` in the first row lists the subscriptions that have work, but were not locked.
--
-- `offset 0` keeps PostgreSQL from merging a subquery into the query around it.
with
-- The requested subscriptions that have work. The one that has waited longest comes first.
with_work as materialized (
    select * from (
        select candidate.subscription_id, candidate.last_claimed_at, candidate.cursor,
            candidate.filter_id,
            coalesce((
                select head.last_sequence
                from hooks_relay.source_heads head
                where head.source = candidate.source
            ), 0) as newest,
            -- A pending delivery or a lost claim is due, or the turn of an ordering key may have to
            -- pass to its next delivery (invariant "one request per key").
            (
                select true from hooks_relay.deliveries delivery
                where delivery.subscription_id = candidate.subscription_id
                    and delivery.state in ('pending', 'processing')
                    and coalesce(delivery.claim_expires_at, delivery.next_attempt_at)
                        <= statement_timestamp()
                order by coalesce(delivery.claim_expires_at, delivery.next_attempt_at)
                limit 1
            ) is not null
            or candidate.filter_id is not null and (
                select true from hooks_relay.changed_keys changed_key
                where changed_key.subscription_id = candidate.subscription_id
                order by changed_key.key_hash
                limit 1
            ) is not null as has_due
        from (
            -- The unfiltered subscriptions of the requested sources.
            select by_source.*
            from unnest($sources::text[]) as requested (source)
            cross join lateral (
                select * from hooks_relay.subscription_cursors
                -- A range selects the index. With `=`, PostgreSQL expects a large part of the table
                -- if there are few sources.
                where source between requested.source and requested.source and filter_id is null
                offset 0
            ) by_source

            union all

            -- The subscriptions that are requested by id, unless they are among those.
            select by_id.*
            from unnest($subscription_ids::text[]) as requested (id)
            cross join lateral (
                select * from hooks_relay.subscription_cursors
                where subscription_id = requested.id
                offset 0
            ) by_id
            where by_id.source <> all($sources::text[]) or by_id.filter_id is not null
        ) candidate
        where candidate.state = 'active'
            and candidate.subscription_id <> all($excluded_ids::text[])
            and candidate.source <> all(
                $paused_sources::text[] || array(select name from hooks_relay.sources where paused))
            and (candidate.backoff_until is null
                or candidate.backoff_until <= statement_timestamp())
            -- A worker's last slots are reserved for receivers that work.
            and (not $only_proven or candidate.last_attempt_succeeded)
            and exists (select from hooks_relay.claim_protocol where version <= $protocol)
        offset 0
    ) active_subscription
    -- With a filter, new events are no work for a claim: pass_events.sql creates their deliveries.
    where has_due or filter_id is null and cursor < newest
    order by last_claimed_at, subscription_id
),

-- Locks their cursor rows in that order, and skips those that others have locked.
locked as materialized (
    select cursor_row.*, with_work.has_due, with_work.newest,
        cursor_row.cursor < with_work.newest and cursor_row.filter_id is null as has_more
    from with_work
    cross join lateral (
        select * from hooks_relay.subscription_cursors stored
        where stored.subscription_id = with_work.subscription_id and stored.state = 'active'
        for no key update skip locked
    ) cursor_row
    limit $max_subscriptions
)

select
    case when row_number() over () = 1 then array(
        select subscription_id from with_work
        where subscription_id not in (select subscription_id from locked)
    ) end as others,
    subscription.*
-- One row without columns, so that `others` is returned even if nothing was locked.
from (select) first_row
left join (
    select settings.id, settings.source, settings.version, settings.max_in_flight, settings.ordered,
        settings.rate, settings.read_at, now() as began_at,
        locked.cursor, locked.newest, locked.has_due, locked.has_more, settings.has_script,
        locked.last_attempt_succeeded, locked.failing_since is not null as failing,
        locked.window_size, locked.window_reason, locked.window_version, settings.has_key,
        settings.is_debounced,
        locked.baseline_seconds, locked.baseline_failures, locked.backoff_seconds,
        extract(epoch from locked.baseline_until - statement_timestamp())::float8 as baseline_left,
        -- A delivery has lost its claim at least twice in a row, so it needs reclaim.sql.
        locked.has_due and exists (
            select from hooks_relay.deliveries delivery
            where delivery.subscription_id = locked.subscription_id
                and delivery.lost_claims > 0
                and delivery.state = 'processing'
                and delivery.claim_expires_at <= statement_timestamp()
        ) as has_lost,
        -- The day of the next event: the day that contains the next sequence, or else a later one.
        case when locked.has_more then coalesce(
            (select same_day.day
             from hooks_relay.event_days same_day
             where same_day.source = locked.source
                 and same_day.first_sequence <= locked.cursor + 1
                 and (same_day.last_sequence is null or same_day.last_sequence > locked.cursor)
             order by same_day.first_sequence desc
             limit 1),
            (select later_day.day
             from hooks_relay.event_days later_day
             where later_day.source = locked.source and later_day.first_sequence > locked.cursor
             order by later_day.first_sequence
             limit 1)
        ) end as day
    from locked
    cross join lateral (
        select id, source, version, max_in_flight, ordered, rate, read_at, has_key, is_debounced,
            'transform' = any(encrypted_names) as has_script
        from hooks_relay.subscription_settings
        where id = locked.subscription_id
        offset 0
    ) settings
) subscription on true
