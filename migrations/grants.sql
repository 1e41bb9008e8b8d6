-- Least privilege: one role per service. `hooksctl migrate` runs this file as the owner, after the
-- repeatable files. It replaces `PREFIX` with the installation's role prefix, `hooks` by default.
-- Only these roles may use the schema.
--
-- Only ingest and push-workers use partitions of `events` by their names; others use the parent
-- table.
--
-- Deleting a grant from this file does not take it back: once it is released, also add a `revoke`.

-- All services.
grant usage
    on schema hooks_relay
    to PREFIX_ingest, PREFIX_subscribe, PREFIX_push_worker, PREFIX_inspector, PREFIX_reports;
grant select
    on hooks_relay.schema_versions, hooks_relay.source_heads, hooks_relay.event_days,
        hooks_relay.sequence_gaps, hooks_relay.sources, hooks_relay.managed_sources,
        hooks_relay.source_revision, hooks_relay.erasure_revision, hooks_relay.erased_events
    to PREFIX_ingest, PREFIX_subscribe, PREFIX_push_worker, PREFIX_inspector;
grant select on hooks_relay.kept_days to PREFIX_subscribe, PREFIX_push_worker, PREFIX_inspector;
grant select, insert, update, delete on hooks_relay.service_instances
    to PREFIX_ingest, PREFIX_subscribe, PREFIX_push_worker, PREFIX_inspector;
grant insert (config_hash) on hooks_relay.config_files
    to PREFIX_ingest, PREFIX_subscribe, PREFIX_push_worker, PREFIX_inspector;

grant select, insert, update
    on hooks_relay.retention_settings
    to PREFIX_ingest, PREFIX_push_worker, PREFIX_inspector;
grant select on hooks_relay.ambiguous_periods to PREFIX_inspector;

-- Ingest.
grant select, insert, update on hooks_relay.source_heads to PREFIX_ingest;
grant select, insert, update (last_sequence) on hooks_relay.event_days to PREFIX_ingest;
grant insert, update on hooks_relay.sources to PREFIX_ingest;
grant select
    on hooks_relay.log_state, hooks_relay.database_identity
    to PREFIX_ingest, PREFIX_subscribe, PREFIX_inspector;
grant select, insert on hooks_relay.events to PREFIX_ingest;

-- Existing partitions of `events`. `create_events_partition()` grants the same on new ones.
do $$
declare
    partition text;
begin
    for partition in
        select inhrelid::regclass
        from pg_inherits
        where inhparent = 'hooks_relay.events'::regclass
    loop
        execute format('grant select on %s to PREFIX_ingest, PREFIX_push_worker', partition);
    end loop;
end
$$;

grant select, insert, update, delete
    on hooks_relay.unknown_sources
    to PREFIX_ingest;
grant select, insert, delete
    on hooks_relay.handshakes, hooks_relay.rejected_requests, hooks_relay.rejection_minutes
    to PREFIX_ingest;
grant select, insert, update
    on hooks_relay.source_secrets, hooks_relay.captured_secrets, hooks_relay.source_rejections
    to PREFIX_ingest;
grant select, insert, update, delete on hooks_relay.signature_checks to PREFIX_ingest;
grant select on hooks_relay.provider_heads to PREFIX_ingest, PREFIX_inspector;
grant select on hooks_relay.renewing_subscriptions to PREFIX_ingest, PREFIX_inspector;
grant select, insert, update
    on hooks_relay.recoveries, hooks_relay.redelivery_turns
    to PREFIX_ingest;
grant select, insert, update, delete on hooks_relay.redelivery_requests to PREFIX_ingest;
grant execute
    on function hooks_relay.ensure_events_partition, hooks_relay.raise_heads,
        hooks_relay.record_duplicate, hooks_relay.append_system_event, hooks_relay.report_outage,
        hooks_relay.publish_scopes, hooks_relay.must_raise_heads,
        hooks_relay.record_dropped_webhooks
    to PREFIX_ingest;

-- Subscribe.
grant select
    on hooks_relay.events, hooks_relay.duplicates, hooks_relay.replay_head
    to PREFIX_subscribe;
grant select (id, last_used_at), update (last_used_at) on hooks_relay.tokens to PREFIX_subscribe;
grant select on hooks_relay.token_rights to PREFIX_subscribe, PREFIX_inspector;
grant select, insert, update, delete on hooks_relay.listeners to PREFIX_subscribe;
-- Subscribe must not read the tokens and targets of other forwarders.
grant select (number, source, sequence, received_at, listener_id)
    on hooks_relay.replay_requests
    to PREFIX_subscribe;
grant execute on function hooks_relay.record_forward_results to PREFIX_subscribe;

-- Push-workers. Their other grants are under "Push" below.
grant select on hooks_relay.events, hooks_relay.database_identity to PREFIX_push_worker;
grant select (confirmed_database_id, is_copy) on hooks_relay.log_state to PREFIX_push_worker;

-- The inspector.
grant select
    on hooks_relay.events, hooks_relay.duplicates, hooks_relay.listeners, hooks_relay.handshakes
    to PREFIX_inspector;
grant select, delete on hooks_relay.rejected_requests to PREFIX_inspector;
grant select
    on hooks_relay.source_rejections, hooks_relay.rejection_minutes, hooks_relay.rejecting_sources,
        hooks_relay.rejection_streaks, hooks_relay.signature_checks
    to PREFIX_inspector;
grant select (source, captured_at, renewable_until)
    on hooks_relay.captured_secrets
    to PREFIX_inspector;
grant select on hooks_relay.store_problems to PREFIX_inspector;
grant select (
    source, ran_at, report, problem, request_id, requested_at, result_request_id, result_at, result
), update (request_id, requested_at, request_since, request_dry_run)
    on hooks_relay.recoveries
    to PREFIX_inspector;
grant select, update (dismissed_at)
    on hooks_relay.listed_missing_periods, hooks_relay.rejected_periods
    to PREFIX_inspector;
grant select on hooks_relay.recent_unknown_sources to PREFIX_ingest, PREFIX_inspector;
grant select on hooks_relay.last_maintenance, hooks_relay.retention_clock to PREFIX_inspector;
grant update (renewable_until) on hooks_relay.captured_secrets to PREFIX_inspector;
grant update (handshake_opened_at) on hooks_relay.sources to PREFIX_inspector;
grant select, insert on hooks_relay.replay_requests to PREFIX_inspector;
grant select on hooks_relay.forward_results to PREFIX_inspector;
grant select, update on hooks_relay.replay_head to PREFIX_inspector;
grant select, insert, update on hooks_relay.tokens to PREFIX_inspector;
-- No service may update events. This function is the only way to change one.
grant execute on function hooks_relay.erase_events to PREFIX_inspector;

-- Alerts. `record_evaluation` can add events, but only to `hooks.system`.
grant select, update (next_at) on hooks_relay.alert_evaluation to PREFIX_inspector;
grant execute on function hooks_relay.record_evaluation to PREFIX_inspector;

-- Managed sources. The inspector adds and erases their secrets through functions, and cannot read
-- them.
grant insert (
    name, verifier, settings, created_at, deleted_at, retention, paused, expect_every,
    expected_since, credentials, scheme_headers, renew_after, has_own_retention, ambiguous_retention
), update (
    verifier, settings, created_at, deleted_at, retention, paused, expect_every, expected_since,
    credentials, scheme_headers, renew_after, has_own_retention, ambiguous_retention
) on hooks_relay.sources
    to PREFIX_inspector;
grant insert (source) on hooks_relay.source_heads to PREFIX_inspector;
grant execute
    on function hooks_relay.lock_sources, hooks_relay.add_source_secret,
        hooks_relay.set_verify_token, hooks_relay.set_recover_key, hooks_relay.erase_source_secrets,
        hooks_relay.source_secret_digest
    to PREFIX_inspector;

-- Push. The worker updates cursors and deliveries; only operators change subscriptions.
grant select
    on hooks_relay.claim_protocol, hooks_relay.subscriptions, hooks_relay.subscription_capacity
    to PREFIX_push_worker, PREFIX_inspector;
grant select
    on hooks_relay.next_due_deliveries, hooks_relay.incidents
    to PREFIX_push_worker, PREFIX_inspector;
-- Workers may not update `state`, `source` or `filter_id`, because only operators resume a
-- subscription or change its source or filter.
grant select,
    update (
        cursor, last_claimed_at, last_new_at, rate_left, rate_at, caught_up_at,
        last_attempt_succeeded, window_full_at, outage_ended_at, unmatched, consecutive_failures,
        failing_since, last_failure_at, last_status, last_error, recovered_at, window_size,
        window_reason, window_version, baseline_seconds, baseline_failures, baseline_until,
        backoff_until, backoff_seconds, probe_at, probe_failed, quarantine_error,
        quarantine_expires_at
    )
    on hooks_relay.subscription_cursors
    to PREFIX_push_worker;

grant select, insert, update on hooks_relay.deliveries to PREFIX_push_worker, PREFIX_inspector;
grant select, insert on hooks_relay.changed_keys to PREFIX_push_worker, PREFIX_inspector;
grant delete on hooks_relay.changed_keys to PREFIX_push_worker;
grant select, insert on hooks_relay.attempts to PREFIX_push_worker;
grant select, insert, delete on hooks_relay.gone_deliveries to PREFIX_push_worker;
grant select, insert, update
    on hooks_relay.attempt_totals, hooks_relay.counted_batches
    to PREFIX_push_worker;
grant select on hooks_relay.attempt_totals to PREFIX_inspector;
grant select on hooks_relay.system_notices, hooks_relay.last_maintenance to PREFIX_push_worker;
grant select
    on hooks_relay.claim_settings, hooks_relay.subscription_settings,
        hooks_relay.failing_subscriptions
    to PREFIX_push_worker;
grant select, insert on hooks_relay.cancelled_backlogs to PREFIX_inspector;
grant select, insert, update on hooks_relay.lost_responses to PREFIX_push_worker;
grant select on hooks_relay.lost_responses to PREFIX_inspector;
grant insert on hooks_relay.unreadable_events to PREFIX_push_worker;
grant select, delete on hooks_relay.unreadable_events to PREFIX_inspector;
grant select
    on hooks_relay.subscription_books, hooks_relay.dismissed_events, hooks_relay.retention_marks
    to PREFIX_inspector;
grant select, update on hooks_relay.subscription_tests to PREFIX_push_worker;
grant select, insert on hooks_relay.subscription_tests to PREFIX_inspector;
grant execute
    on function hooks_relay.disable_subscription, hooks_relay.append_system_event,
        hooks_relay.count_notice, hooks_relay.report_stopped_evaluation
    to PREFIX_push_worker;

grant select, insert, update
    on hooks_relay.subscriptions, hooks_relay.subscription_cursors
    to PREFIX_inspector;
grant select on hooks_relay.attempts, hooks_relay.deliveries_with_cause to PREFIX_inspector;
grant select on hooks_relay.deliveries to PREFIX_subscribe;
grant select (id, name, source) on hooks_relay.subscriptions to PREFIX_subscribe;
grant select, insert on hooks_relay.audit to PREFIX_inspector;

-- Accounts and pages. The inspector can only add audit rows; maintenance deletes old ones as the
-- owner.
grant select, insert, update
    on hooks_relay.users, hooks_relay.invites, hooks_relay.pairings
    to PREFIX_inspector;
grant select, insert, update, delete
    on hooks_relay.sessions, hooks_relay.idempotency_keys, hooks_relay.rate_limits
    to PREFIX_inspector;
grant select, insert, update on hooks_relay.bulk_actions, hooks_relay.bulk_steps
    to PREFIX_inspector;
grant select, insert, update, delete on hooks_relay.known_browsers to PREFIX_inspector;
grant select, insert, delete on hooks_relay.oidc_requests to PREFIX_inspector;
grant select, update (required_issuer) on hooks_relay.oidc_policy to PREFIX_inspector;
grant select on hooks_relay.unverified_users to PREFIX_inspector;
grant select, insert, update (terms), delete on hooks_relay.search_terms to PREFIX_inspector;
grant select, insert, delete on hooks_relay.search_words to PREFIX_inspector;
grant select, insert on hooks_relay.samples, hooks_relay.first_visit to PREFIX_inspector;

-- The read-only role for reports. It gets no column that can contain a credential or a payload.
grant select
    on hooks_relay.source_heads, hooks_relay.event_days, hooks_relay.samples
    to PREFIX_reports;
grant select (
    source, sequence, received_at, event_id, provider_id, event_type, provider_timestamp, method,
    remote_addr, erased_at
) on hooks_relay.events
    to PREFIX_reports;
grant select (source, at, verdict, status, body_bytes)
    on hooks_relay.rejected_requests
    to PREFIX_reports;
grant select (
    id, name, source, signing, max_in_flight, rate, ordered, debounce, on_failure, created_at,
    deleted_at
) on hooks_relay.subscriptions
    to PREFIX_reports;
grant select (
    subscription_id, source, cursor, state, state_reason, state_by, state_at, last_claimed_at,
    failing_since, last_failure_at, last_status, recovered_at, consecutive_failures, window_size,
    window_reason, backoff_until
) on hooks_relay.subscription_cursors
    to PREFIX_reports;
grant select (
    id, subscription_id, source, sequence, received_at, state, attempts, next_attempt_at, replayed,
    failure, created_at, completed_at, erased, replaced_by
) on hooks_relay.deliveries
    to PREFIX_reports;
grant select (delivery_id, number, started_at, duration_ms, outcome, status, late)
    on hooks_relay.attempts
    to PREFIX_reports;
