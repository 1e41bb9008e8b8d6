-- Begins a claim: locks the cursor rows of subscriptions that have work, and then reads the facts
-- from which the worker plans the claim (`measure_subscriptions()`).
--
-- Returns a row for each locked subscription, or else one row whose facts are null. In the first
-- row, `with_work` lists all requested subscriptions with work, starting with the one that has
-- waited longest. It includes those that were not locked, because the limit was reached or another
-- transaction holds the lock.
--
-- `offset 0` keeps PostgreSQL from merging a subquery into the query around it.
select case when measured.ordinality > 1 then null else with_work.ids end as with_work, measured.*
from (
    -- The requested subscriptions that may send now, and that have new events, a due delivery or a
    -- changed ordering key.
    select array(
        select subscription_id
        from (
            -- The requested sources' subscriptions that have no filter, and those that were
            -- requested by id.
            select by_source.*
            from unnest($sources::text[]) as wanted (source)
            cross join lateral (
                select subscription_id, source, cursor, filter_id, state, backoff_until,
                    last_attempt_succeeded, last_claimed_at
                from hooks_relay.subscription_cursors
                -- This means `=`, but a range makes PostgreSQL use the index. With `=` and few
                -- sources, it expects to need a large part of the table.
                where source between wanted.source and wanted.source and filter_id is null
                offset 0
            ) by_source
            union all
            select by_id.*
            from unnest($subscription_ids::text[]) as wanted (id)
            cross join lateral (
                select subscription_id, source, cursor, filter_id, state, backoff_until,
                    last_attempt_succeeded, last_claimed_at
                from hooks_relay.subscription_cursors
                where subscription_id = wanted.id
                offset 0
            ) by_id
            where by_id.source <> all($sources::text[]) or by_id.filter_id is not null
            offset 0
        ) requested
        where exists (select from hooks_relay.claim_protocol where version <= $protocol)
            and state = 'active'
            and subscription_id <> all($excluded_ids::text[])
            and source <> all(
                $paused_sources::text[] || array(select name from hooks_relay.sources where paused))
            and (source = 'hooks.system' or not (select hooks_relay.is_unconfirmed_restore()))
            and (backoff_until is null or backoff_until <= statement_timestamp())
            and (not $only_proven or last_attempt_succeeded)
            and (
                -- A result that is still being recorded may give this subscription work.
                subscription_id = $expected_id
                -- Subscriptions with a filter get their deliveries from store_matches.sql, so new
                -- events alone don't make them claimable.
                or filter_id is null and cursor < (
                    select last_sequence from hooks_relay.source_heads
                    where source = requested.source)
                -- The next two subqueries avoid `exists`, which would discard the `order by` that
                -- makes PostgreSQL use the right index.
                or (
                    select true from hooks_relay.deliveries
                    where subscription_id = requested.subscription_id
                        and state in ('pending', 'processing')
                        and coalesce(claim_expires_at, next_attempt_at) <= statement_timestamp()
                    order by coalesce(claim_expires_at, next_attempt_at)
                    limit 1)
                or filter_id is not null and (
                    select true from hooks_relay.changed_keys
                    where subscription_id = requested.subscription_id
                    order by key_hash
                    limit 1))
        order by last_claimed_at, subscription_id
    ) as ids
    offset 0
) with_work
-- The function runs only after its argument has taken the locks. It gets a newer snapshot than this
-- statement, so it sees what the previous holder of each lock has claimed
-- (migrations/repeatable/claim.sql). It doesn't run at all if nothing was locked.
left join lateral hooks_relay.measure_subscriptions(
    nullif(array(
        select id
        from unnest(with_work.ids) as id
        cross join lateral (
            select from hooks_relay.subscription_cursors
            where subscription_id = id and state = 'active'
            for no key update skip locked
        ) cursor_row
        limit $max_subscriptions
    ), '{}'),
    $max_due, $max_waiting_retries, $max_waiting
) with ordinality as measured on true
