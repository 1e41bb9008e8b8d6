-- What the rules need to know about subscriptions: all, those of a $source, or one by its $id.
-- Idle subscriptions to which no rule can apply are left out, and cost no look-up. Takes no locks.
with recursive
-- The subscriptions that have failed deliveries. The recursion jumps through the index from one
-- subscription to the next, instead of reading every failed delivery.
with_failed (id) as (
    select min(subscription_id) from hooks_relay.deliveries where state = 'failed'
    union all
    select (
        select min(subscription_id) from hooks_relay.deliveries
        where state = 'failed' and subscription_id > previous.id)
    from with_failed previous
    where previous.id is not null
),
-- The subscriptions that have unreadable events, found in the same way.
with_unreadable (id) as (
    select min(subscription_id) from hooks_relay.unreadable_events
    union all
    select (
        select min(subscription_id) from hooks_relay.unreadable_events
        where subscription_id > previous.id)
    from with_unreadable previous
    where previous.id is not null
),
-- The sources whose provider sends only some event types, according to recovery's last report.
selective_providers as materialized (
    select source, report#>'{webhook,event_types}' as types
    from hooks_relay.recoveries
    where jsonb_typeof(report#>'{webhook,event_types}') = 'array'
        and ($source::text is null or source = $source)
),
lag as materialized (
    select subscription_id, open, events, is_upper_bound, oldest_at, lagging_since, limited_by
    from hooks_relay.subscription_lag($id::text, $source::text)
),
subscriptions as (
    select subscription.id, subscription.name, subscription.source, subscription.updated_at,
        subscription.ordered, subscription.ordering_key is not null as has_ordering_key,
        subscription.debounce is not null as is_debounced,
        'transform' = any(subscription.encrypted_names) as has_script,
        case when 'tls' = any(subscription.encrypted_names)
            then subscription.encrypted_settings end as sealed_certificates,
        subscription.url, subscription.signing, subscription.forward_credentials,
        subscription.preserve_path, subscription.declared, subscription.renew_signatures,
        extract(epoch from subscription.timeout)::float8 as timeout_seconds,
        case when subscription.encrypted_names && '{headers,basic_auth,oauth2}'
            then subscription.encrypted_settings end as sealed_headers,
        subscription.source in (select name from hooks_relay.sources where paused) as source_paused,
        -- Ingest needs a moment to hand the secret over.
        subscription.updated_at <= now() - interval '10 seconds' and renewal.has_secrets is false
            as lacks_renewal_secret,
        $id is not null or subscription.id in (select id from with_failed) as may_have_failed,
        (subscription.id in (select id from with_unreadable)) is true as has_unreadable_events,
        cursor_row.state, cursor_row.state_reason, cursor_row.state_by, cursor_row.state_at,
        cursor_row.unmatched, cursor_row.failing_since as streak_since, cursor_row.probe_failed,
        cursor_row.last_status,
        cursor_row.last_error, cursor_row.recovered_at, cursor_row.outage_ended_at,
        case when provider.types is not null then subscription.filter end as filter,
        case when subscription.filter is not null then provider.types end as sent_types,
        least(cursor_row.window_size, subscription.max_in_flight) as window_size,
        case when not subscription.ordered then cursor_row.window_reason end as window_reason,
        case when cursor_row.backoff_until > now()
            then cursor_row.backoff_until end as backoff_until,
        case when cursor_row.quarantine_expires_at > now()
            then cursor_row.quarantine_error end as quarantine_error,
        coalesce(lag.open, 0) as open,
        coalesce(lag.events, 0) as events,
        lag.is_upper_bound is true as is_upper_bound,
        extract(epoch from clock_timestamp() - lag.oldest_at)::float8 as oldest_seconds,
        lag.oldest_at, lag.lagging_since, lag.limited_by,
        lost_response.last_at as response_lost_at
    from hooks_relay.subscriptions subscription
    join hooks_relay.subscription_cursors cursor_row on cursor_row.subscription_id = subscription.id
    left join hooks_relay.renewing_subscriptions renewal on renewal.id = subscription.id
    left join selective_providers provider on provider.source = subscription.source
    left join lag on lag.subscription_id = subscription.id
    -- A handler may respond with an action only to a few kinds of event, so this lasts for a day.
    left join hooks_relay.lost_responses lost_response
        on lost_response.subscription_id = subscription.id
            and lost_response.last_at > now() - interval '1 day'
    where subscription.deleted_at is null
        and ($id is null or subscription.id = $id)
        and ($source is null or subscription.source = $source and cursor_row.source = $source)
        and ($visible::text[] is null or subscription.source = any($visible))
    offset 0
)
select subscription.*, now() as read_at,
    case
        when not streak.may_be_only_retries then subscription.streak_since
        when new_failure.since is not null then greatest(new_failure.since, subscription.streak_since)
        when subscription.probe_failed then subscription.streak_since
    end as failing_since,
    failures.total as failed, least(oldest_failed.since, failures.first_at) as failed_since,
    failures.last_at as last_given_up_at,
    blocked.since as blocked_since, coalesce(blocked.ids, '{}') as blockers,
    coalesce(blocked.waiting, 0) as blocked_events,
    script.cancels_all as script_cancels_all,
    retrying.since as retrying_since, new_cycle.since as requeued_since,
    retries.total as retrying, retries.requeued, retries.replayed,
    retry_causes.most_frequent as retry_cause, retry_causes.total as retry_causes,
    retry_causes.has_error_key is true as retries_name_error,
    examples.failed as failed_example, examples.open as open_example,
    examples.blocked as blocked_example
from subscriptions subscription
-- The subscription's failed deliveries. A total of 1001 means more than 1000.
cross join lateral (
    select count(*) as total, min(completed_at) as first_at, max(completed_at) as last_at,
        max(id) filter (where not from_other_source) as newest_id
    from (
        select delivery.id, delivery.completed_at, delivery.from_other_source
        from hooks_relay.deliveries delivery
        -- `between` keeps PostgreSQL from scanning the failed deliveries of all subscriptions,
        -- which it may do with `=`.
        where subscription.may_have_failed and delivery.state = 'failed'
            and delivery.subscription_id between subscription.id and subscription.id
        order by delivery.subscription_id desc, delivery.id desc
        limit (select 1001)
    ) failure
) failures
-- When those deliveries began to fail, which is a whole retry schedule before they were given up.
-- Ids begin with the time, so the lowest ones have failed first.
cross join lateral (
    select min(failure.since) as since
    from (
        select delivery.id, delivery.unsent_history
        from hooks_relay.deliveries delivery
        where failures.total > 0 and delivery.state = 'failed'
            and delivery.subscription_id between subscription.id and subscription.id
        order by delivery.subscription_id, delivery.id
        limit (select 10)
    ) oldest
    cross join lateral hooks_relay.first_failure(oldest.id, oldest.unsent_history) failure
) oldest_failed
-- Whether its script has cancelled all of the newest deliveries, with the current settings.
cross join lateral (
    select count(*) >= $min_unmatched::bigint as cancels_all
    from (
        select script_cancelled_at, completed_at
        from hooks_relay.deliveries
        where subscription.has_script
            and subscription_id = subscription.id and source = subscription.source
        order by sequence desc
        limit (select $min_unmatched::bigint)
    ) newest
    where script_cancelled_at = completed_at and completed_at >= subscription.updated_at
) script
-- The deliveries that block their ordering keys.
cross join lateral (
    select min(since) as since, array_agg(delivery_id order by since, sequence) as ids,
        sum(waiting)::bigint as waiting
    from hooks_relay.blocked_keys(subscription.id)
    where subscription.has_ordering_key and subscription.open > 1
        or subscription.is_debounced and subscription.open > 0
) blocked
-- With `debounce`, the first blocker may have just replaced the failing delivery, and have no
-- history yet. So find the last delivery of its key that has a history.
left join lateral (
    select earlier.id
    from hooks_relay.deliveries blocker
    cross join lateral (
        select id, sequence, key_hash, attempts + unsent_total as history_length
        from hooks_relay.deliveries
        where subscription_id = blocker.subscription_id and source = blocker.source
            and sequence <= blocker.sequence
        order by sequence desc
        limit (select 1000)
    ) earlier
    where subscription.is_debounced and blocker.id = blocked.ids[1]
        and earlier.key_hash = blocker.key_hash and earlier.history_length > 0
    order by earlier.sequence desc
    limit 1
) last_tried on true
-- The open delivery that has been failing longest. No index has that order, so this reads four
-- groups of likely candidates: the oldest deliveries, those that are due last, those in flight,
-- and, with `debounce`, those whose debounce period has already ended.
left join lateral (
    select candidate.id, failure.since
    from (
        (select id, attempts + unsent_total as history_length, unsent_history
         from hooks_relay.deliveries
         where subscription_id = subscription.id and state = 'pending'
         order by received_at, sequence
         limit (select 10))
        union
        (select id, attempts + unsent_total, unsent_history
         from hooks_relay.deliveries
         where subscription_id = subscription.id and state in ('pending', 'processing')
             and coalesce(claim_expires_at, next_attempt_at) is not null
         order by coalesce(claim_expires_at, next_attempt_at) desc
         limit (select 10))
        union
        (select id, attempts + unsent_total, unsent_history
         from hooks_relay.deliveries
         where subscription_id = subscription.id and state = 'processing'
         order by claim_expires_at
         limit (select 1000))
        union
        (select id, attempts + unsent_total, unsent_history
         from hooks_relay.overdue_deliveries(subscription.id)
         where subscription.is_debounced and attempts + unsent_total > 0
         order by period_ends_at
         limit 10)
    ) candidate
    cross join lateral hooks_relay.first_failure(candidate.id, candidate.unsent_history) failure
    where subscription.open > 0 and candidate.history_length > 0 and failure.since is not null
    order by failure.since
    limit 1
) retrying on true
-- If a user has queued that delivery again, when it began to fail after that, or else now.
left join lateral (
    select case
        when hooks_relay.retry_budget_used(delivery) = 0 then now()
        else least(
            (select started_at from hooks_relay.attempts
             where delivery_id = delivery.id
                 and number = delivery.attempts - delivery.cycle_attempts + 1),
            (delivery.unsent_history -> -nullif(delivery.unsent, 0) ->> 'at')::timestamptz)
    end as since
    from hooks_relay.deliveries delivery
    where delivery.id = retrying.id and delivery.replayed
    offset 0
) new_cycle on true
-- The open deliveries that have a history. Retries are due later than new deliveries, so this reads
-- the deliveries that are due last.
cross join lateral (
    select count(*) as total, array_agg(id) as ids,
        count(*) filter (where retry_budget_used = 0) as requeued,
        count(*) filter (where replayed) as replayed
    from (
        select id, replayed, attempts + unsent_total as history_length,
            hooks_relay.retry_budget_used(deliveries)
        from hooks_relay.deliveries
        where retrying.id is not null
            and subscription_id = subscription.id and state in ('pending', 'processing')
            and coalesce(claim_expires_at, next_attempt_at) is not null
        order by coalesce(claim_expires_at, next_attempt_at) desc
        limit (select 1001)
    ) due_last
    where history_length > 0
) retries
-- The causes of up to 100 of those deliveries.
cross join lateral (
    select mode() within group (order by cause) as most_frequent, count(distinct cause) as total,
        bool_or(error_key is not null) as has_error_key
    from unnest(retries.ids[1:100]) as retried (id)
    cross join lateral (
        select cause, error_key from hooks_relay.deliveries_with_cause where id = retried.id offset 0
    ) failure
) retry_causes
-- A *streak* is the failures since the last success. On a quiet source, the retries of a few bad
-- events make a streak although the receiver is fine. That is only checked once the streak is long
-- enough to count as an outage (`BRIEF_FAILURE`).
cross join lateral (
    select (
        subscription.streak_since between subscription.recovered_at and now() - interval '5 minutes'
        and retrying.since < subscription.recovered_at
        and retries.total <= 1000
        and subscription.backoff_until is null
    ) is true as may_be_only_retries
) streak
-- The first failure of the streak that those bad events don't explain.
cross join lateral (
    select min(at) as since
    from (
        select entry.at, entry.error_kind,
            min(entry.at) over (partition by retried.id) as event_fails_since,
            min(entry.at) over (partition by entry.outcome, entry.status) as response_seen_since
        from unnest(retries.ids) as retried (id)
        cross join lateral (
            select started_at as at, outcome, status, error_kind
            from hooks_relay.attempts
            where delivery_id = retried.id
            union all
            select (unsent_failure->>'at')::timestamptz, 'unsent', null, null
            from hooks_relay.deliveries, jsonb_array_elements(unsent_history) unsent_failure
            where id = retried.id
            offset 0
        ) entry
        where streak.may_be_only_retries
            -- A replayed delivery may have succeeded before.
            and entry.outcome <> 'succeeded'
    ) failure
    where at > subscription.recovered_at and (
        -- The request has not reached the handler.
        error_kind in ('dns', 'connection_refused', 'tls')
        -- The receiver did not respond like this while it accepted other events.
        or response_seen_since > subscription.recovered_at
        -- The event has begun to fail after the last success, and no alert has counted it.
        or event_fails_since > greatest(subscription.recovered_at, (
            select announced_at
            from hooks_relay.incidents
            where kind = 'retrying' and subject = subscription.id collate "default"
                and closed_at is null))
    )
) new_failure
-- The last history entry of each delivery that `failures`, `retrying` and `last_tried` have found.
-- Replays from other sources are left out, because the caller may not be allowed to see them.
cross join lateral (
    select (array_agg(example) filter (where id = failures.newest_id))[1] as failed,
        (array_agg(example) filter (where id = retrying.id))[1] as open,
        (array_agg(example) filter (where id = last_tried.id))[1] as blocked
    from (
        select delivery.id,
            jsonb_build_object(
                'id', delivery.id,
                'sequence', delivery.sequence,
                'cause', case
                    when delivery.unsent_reason is not null then 'not_sent'
                    else coalesce(attempt.status::text, attempt.error_kind, attempt.outcome)
                end,
                'names_error', attempt.error_key is not null,
                'error', coalesce(
                    delivery.unsent_reason, attempt.error, replace(delivery.failure, '_', ' ')),
                'signature', attempt.signature
            ) as example
        from hooks_relay.deliveries delivery
        left join hooks_relay.attempts attempt
            on attempt.delivery_id = delivery.id and attempt.number = delivery.attempts
                and attempt.outcome <> 'succeeded'
        where coalesce(failures.newest_id, retrying.id, last_tried.id) is not null
            and delivery.id in (failures.newest_id, retrying.id, last_tried.id)
            and not delivery.from_other_source
    ) last_failure
) examples
-- Every rule in `../subscription.rs` needs a condition here that selects its subscriptions.
where subscription.events > 0 or subscription.may_have_failed or subscription.state <> 'active'
    or subscription.source_paused or subscription.lacks_renewal_secret
    or subscription.sealed_certificates is not null or subscription.unmatched >= $min_unmatched
    or subscription.quarantine_error is not null or script.cancels_all
    or subscription.sent_types is not null or subscription.has_unreadable_events
    or subscription.response_lost_at is not null
    or subscription.timeout_seconds > $longest_timeout_seconds::float8
    or subscription.source = any($short_lived_sources::text[])
    or subscription.signing = any($short_lived_presets::text[])
