-- Counts the deliveries that a retry would send, by subscription and state. A null parameter
-- matches all. Uses the indexes that contain only failed or only open deliveries.
--
-- `unchecked` counts the deliveries that are not known to match the subscription's current filter,
-- and `sources` and `sequences` identify the events of up to 1,000 of them. If $within_sources is
-- set, `source` is the subscription's source.
select candidate.subscription_id, candidate.state, count(*) as count,
    min(candidate.received_at) as oldest,
    max(candidate.received_at) as newest,
    count(*) filter (where is_unchecked) as unchecked,
    bool_or(candidate.matched_filter_id is distinct from candidate.filter_id) as predates_settings,
    min(candidate.source) as source,
    (
        select debounce is not null from hooks_relay.subscriptions
        where id = candidate.subscription_id
    ) as is_debounced,
    coalesce((array_agg(candidate.source) filter (where is_unchecked))[:1000], '{}') as sources,
    coalesce((array_agg(candidate.sequence) filter (where is_unchecked))[:1000], '{}') as sequences
from (
    select failed.id, failed.subscription_id, failed.source, failed.sequence, failed.received_at,
        failed.state, failed.from_other_source, failed.matched_filter_id, cursor_row.filter_id
    from hooks_relay.deliveries_with_cause failed
    join hooks_relay.subscription_cursors cursor_row
        on cursor_row.subscription_id = failed.subscription_id and cursor_row.state <> 'deleted'
    where failed.state = 'failed' and ($error_key::bigint is null or failed.error_key = $error_key)
        and ($cause::text is null or failed.cause = $cause)
        and ($excluded_keys::bigint[] is null
            or (failed.error_key = any($excluded_keys)) is not true)

    union all

    -- Pending deliveries. By default, only those that wait for a retry or for the end of a backoff
    -- are selected. With $cause, $retrying or $ids, deliveries that are already due are selected
    -- too, as they are in the counts that users see. $retrying selects only the deliveries that
    -- have failed in their current retry cycle if it is true, and only the others if it is false.
    select pending.id, pending.subscription_id, pending.source, pending.sequence,
        pending.received_at, pending.state, pending.from_other_source, pending.matched_filter_id,
        cursor_row.filter_id
    from hooks_relay.deliveries_with_cause pending
    join hooks_relay.subscription_cursors cursor_row
        on cursor_row.subscription_id = pending.subscription_id and cursor_row.state = 'active'
    where pending.state = 'pending'
        and case
            when $cause is not null then pending.cause = $cause
                and ($error_key::bigint is null or pending.error_key = $error_key)
                and ($excluded_keys::bigint[] is null
                    or (pending.error_key = any($excluded_keys)) is not true)
            when $retrying::bool or $ids::text[] is not null then true
            else greatest(pending.next_attempt_at, cursor_row.backoff_until) > now() end
        and ($retrying is null or $retrying = pending.is_tried_in_cycle)
        and ($ids is not null
            or not hooks_relay.waits_for_period(pending.next_attempt_at, pending.period_ends_at)
                and coalesce(pending.claim_expires_at, pending.next_attempt_at) is not null)
) candidate
cross join lateral (
    select candidate.filter_id is not null
        and candidate.matched_filter_id is distinct from candidate.filter_id
        -- A subscription with only an ordering key has a `filter_id`, too.
        and candidate.subscription_id in (
            select id from hooks_relay.subscriptions where filter is not null)
) filter_check (is_unchecked)
where ($subscription_id::text is null or candidate.subscription_id = $subscription_id)
    and ($source::text is null or candidate.source = $source)
    and ($from::timestamptz is null or candidate.received_at >= $from)
    and ($until::timestamptz is null or candidate.received_at < $until)
    and ($last_status::int is null or $last_status = (
        select attempt.status from hooks_relay.attempts attempt
        where attempt.delivery_id = candidate.id and not attempt.late
        order by attempt.number desc
        limit 1))
    and ($ids::text[] is null or candidate.id = any($ids))
    and ($states::text[] is null or candidate.state = any($states))
    and ($within_sources::text[] is null
        or candidate.source = any($within_sources) and not candidate.from_other_source)
group by candidate.subscription_id, candidate.state
order by candidate.subscription_id
