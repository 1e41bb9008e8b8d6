-- What the rules need to know about all sources, or about one $source, besides their definition.
select head.source,
    case when last_sign.at < now() - source_row.expect_every then last_sign.at end as silent_since,
    source_row.configured_body_limit,
    source_row.body_limit,
    rejections.first_at as rejecting_since,
    coalesce(rejections.requests, 0) as rejected_requests,
    rejections.last_at as last_rejected_at,
    rejections.is_from_provider is true as rejects_provider,
    rejections.is_persistent is true as keeps_rejecting,
    (head.provider_received_at > rejections.last_at) is true as has_accepted_since,
    rejections.is_over is true as is_rejection_over,
    (select extract(epoch from provider_longest_pause)::float8
     from hooks_relay.source_rejections where source = rejections.source)
        as longest_rejection_pause,
    rejections.outage_since as rejects_all_since,
    coalesce(checks.excused, 0) as excused_rejections,
    example.id as rejected_example,
    example.reasons[1] as rejection_diagnosis,
    case when source_row.expects_handshake
            and head.source not in (select source from hooks_relay.captured_secrets)
        then source_row.handshake_opened_at end as handshake_opened_at,
    -- If the last run is older than this, recovery is no longer configured, so ignore its problem.
    case when recovery.ran_at > now() - interval '25 hours'
        then recovery.problem end as recovery_problem,
    (recovery.report#>>'{webhook,is_enabled}')::bool as is_webhook_enabled
from hooks_relay.provider_heads head
left join hooks_relay.sources source_row on source_row.name = head.source
left join hooks_relay.rejection_streaks rejections on rejections.source = head.source
left join lateral (
    select request.id, request.reasons from hooks_relay.rejected_requests request
    where rejections.source is not null and request.source = rejections.source
        and request.verdict = rejections.last_reason and not request.is_sample
    order by request.id desc
    limit 1
) example on true
left join (
    -- 62 minutes, because the last hour's rejections are counted by whole minutes, and a rejection
    -- can come up to a minute after the signature check that excuses it.
    select source, sum(excused) as excused from hooks_relay.signature_checks
    where at > now() - interval '62 minutes'
    group by source
) checks on checks.source = head.source
left join hooks_relay.recoveries recovery on recovery.source = head.source
cross join greatest(head.provider_received_at, source_row.expected_since) as last_sign (at)
where $source::text is null or head.source = $source
