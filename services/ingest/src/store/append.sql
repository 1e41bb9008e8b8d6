-- Stores a batch of events while the heads of their sources are locked. The lock must be taken by
-- an earlier statement, because only then does this statement's snapshot include what the previous
-- holder of the lock committed, so that no duplicate is missed.
--
-- Requires: lock_heads for every source of the batch, in the same transaction.
-- Returns: one row for each input that is now in the log, new or duplicate. After a promotion or a
--   restore, until the heads are raised, it writes nothing and returns no rows.
--
-- Each array has one element per event. $window_seconds says for how long an event with the same
-- deduplication key can be a duplicate. With 0, only the same event_id matches, when a writer
-- repeats a batch.
--
-- Uses a generic plan, so that planning neither looks at the values nor copies the bodies.
with input as materialized (
    -- The events of the batch, numbered from 1. Empty if the heads must be raised first.
    select *
    from unnest(
        $sources::text[], $event_ids::text[], $dedupe_keys::bytea[], $window_seconds::bigint[],
        $provider_ids::text[], $event_types::text[], $provider_timestamps::timestamptz[],
        $methods::text[], $targets::bytea[], $headers::bytea[], $exact::bool[],
        $remote_addrs::inet[], $bodies::bytea[], $body_hashes::bytea[], $verified_schemes::bigint[],
        $is_sample::bool[], $signed_endpoints::bigint[]
    ) with ordinality as event (
        source, event_id, dedupe_key, window_seconds,
        provider_id, event_type, provider_timestamp,
        method, target, headers, exact,
        remote_addr, body, body_sha256, verified_scheme,
        is_sample, signed_endpoint, ordinal
    )
    where not (select hooks_relay.must_raise_heads())
),
head as materialized (
    -- Each source's last sequence, and the arrival time for its new events, which never goes back.
    select source, last_sequence, greatest(last_received_at, clock_timestamp()) as at
    from hooks_relay.source_heads
    where source = any($sources::text[])
),
duplicates as materialized (
    -- The events that are already in the log.
    select distinct on (ordinal) ordinal, original.sequence, original.is_same_event
    from hooks_relay.find_events_by_key(
        $sources::text[], $event_ids::text[], $dedupe_keys::bytea[], $window_seconds::bigint[]
    ) original
    where original.is_same_event
        or not hooks_relay.is_other_event(
            original.target, original.event_type, original.signed_endpoint,
            $targets[ordinal], $event_types[ordinal], $signed_endpoints[ordinal],
            ($compares_type::bool[])[ordinal], ($compares_url::bool[])[ordinal],
            ($credential_parameters::text[])[ordinal])
    order by ordinal, original.is_same_event desc, original.sequence
),
copies as materialized (
    -- The events that repeat an earlier one of this batch, with the first such `original`.
    select input.ordinal, earlier.original
    from input
    cross join lateral (
        select original
        from unnest(array_positions($dedupe_keys, input.dedupe_key)) original
        where original < input.ordinal
            and $sources[original] = input.source
            and original <> all(array(select ordinal from duplicates))
            and not hooks_relay.is_other_event(
                $targets[original], $event_types[original], $signed_endpoints[original],
                input.target, input.event_type, input.signed_endpoint,
                $compares_type[input.ordinal], $compares_url[input.ordinal],
                $credential_parameters[input.ordinal])
        limit 1
    ) earlier
),
unstored_events as (
    -- The events that are not in the log. A copy is new too if its original is itself only a copy,
    -- because it differs from the event that is stored in that original's place.
    select input.*, head.last_sequence, head.at, copies.original,
        copies.original is null or copies.original = any(array(select ordinal from copies))
            as is_new
    from input
    join head using (source)
    left join copies using (ordinal)
    where not exists (select from duplicates where duplicates.ordinal = input.ordinal)
),
numbered_events as materialized (
    -- Gives the new events of each source consecutive sequences after its head.
    select *,
        last_sequence + count(*) filter (where is_new) over (partition by source order by ordinal)
            as sequence
    from unstored_events
),
inserted_events as (
    -- Appends the new events to the log.
    insert into hooks_relay.events (
        source, sequence, received_at, event_id, dedupe_key, provider_id, event_type,
        provider_timestamp, method, target, headers, exact, remote_addr, body, body_sha256,
        verified_scheme, signed_endpoint)
    select source, sequence, at, event_id, dedupe_key, provider_id, event_type,
        provider_timestamp, method, target, headers, exact, remote_addr, body, body_sha256,
        verified_scheme, signed_endpoint
    from numbered_events
    where is_new
),
per_source as (
    -- The range of new sequences for each source, and the day on which they arrived.
    select source, min(sequence) as first_sequence, max(sequence) as last_sequence,
        max(sequence) filter (where is_sample) as sample_sequence,
        max(sequence) filter (where not is_sample) as provider_sequence,
        max(at) as at, (max(at) at time zone 'UTC')::date as day
    from numbered_events
    where is_new
    group by source
),
moved_heads as (
    -- Moves each head to its newest event. If that event is a sample, such as one from
    -- `hooksctl send`, also remembers the newest event that really came from the provider.
    update hooks_relay.source_heads
    set last_sequence = per_source.last_sequence, last_received_at = per_source.at,
        (last_sample_sequence, sequence_without_samples, received_at_without_samples) = (
            select per_source.sample_sequence,
                coalesce(per_source.provider_sequence, earlier.provider_sequence),
                case
                    when per_source.provider_sequence is null then earlier.provider_received_at
                    else per_source.at
                end
            from hooks_relay.provider_heads earlier
            where per_source.sample_sequence = per_source.last_sequence
                and earlier.source = per_source.source
        )
    from per_source
    where source_heads.source = per_source.source
),
new_day as (
    -- The sources for which these are the first events of the day.
    select per_source.source, per_source.day, per_source.first_sequence
    from per_source
    where not exists (
        select from hooks_relay.event_days
        where event_days.source = per_source.source and event_days.day = per_source.day)
),
opened_days as (
    -- Records where their new day begins.
    insert into hooks_relay.event_days (source, day, first_sequence)
    select source, day, first_sequence from new_day
),
closed_days as (
    -- Records where their previous day has ended.
    update hooks_relay.event_days
    set last_sequence = greatest(head.last_sequence, event_days.first_sequence)
    from new_day
    join head using (source)
    where event_days.source = new_day.source and event_days.last_sequence is null
)
-- `is_same_event`: an earlier attempt of this batch stored it, so it counts as new.
select ordinal, sequence, is_same_event as is_new
from duplicates
where exists (select from input)
union all
select ordinal,
    case
        when is_new then sequence
        else (select first.sequence from numbered_events first where first.ordinal = event.original)
    end,
    is_new
from numbered_events event
