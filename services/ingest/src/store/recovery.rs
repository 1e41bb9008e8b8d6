//! The statements that recover missed events from providers. Here, a *delivery* is a webhook that
//! the provider has sent or tried to send. `recover/mod.rs` explains runs and passes.

hooks_postgres::statements! {
    /// Tries to take the lock that every run of source `$name` needs. The lock's first number is
    /// "recv" in ASCII.
    pub LOCK = "select pg_try_advisory_lock(1919247222, hashtext($name)) as locked";
    pub UNLOCK = "select pg_advisory_unlock(1919247222, hashtext($name))";

    /// Creates the missing rows of the sources `$names`. Recovery starts from now, because before
    /// `recover` was configured, the provider may have sent its events somewhere else.
    pub ENSURE_STATES =
        "insert into hooks_relay.recoveries (source)
         select source
         from unnest($names::text[]) source
         on conflict (source) do nothing";

    /// The recovery state of the sources `$names`. Every run begins with it. A copy of the database
    /// gets no rows, because it would use the original's accounts at the providers.
    pub STATES =
        "select source, clock_timestamp() as now, checked_until, began_at, cursor, ran_at,
             not_before, problem, is_manual, unstored_pages, request_id, request_since,
             request_dry_run, setbacks, (report->>'continues')::bool is true as continues
         from hooks_relay.recoveries
         where source = any($names::text[]) and (select hooks_relay.is_real_relay())";

    /// Marks an operator's request as started.
    pub TAKE_REQUEST =
        "update hooks_relay.recoveries
         set request_id = null
         where source = $source and request_id = $request_id";

    /// Stores the result of an operator's request.
    pub STORE_RESULT =
        "update hooks_relay.recoveries
         set result_request_id = $request_id, result = $report, result_at = clock_timestamp()
         where source = $source";

    /// Saves where the next run continues, and how long it must wait.
    pub SAVE_PROGRESS =
        "update hooks_relay.recoveries
         set checked_until = $checked_until,
             began_at = $began_at,
             cursor = $cursor,
             problem = $problem,
             not_before = clock_timestamp() + $wait_seconds::float8 * interval '1 second',
             setbacks = $setbacks,
             ran_at = clock_timestamp(),
             is_manual = $is_manual,
             unstored_pages = $unstored_pages
         where source = $source";

    pub SAVE_REPORT = "update hooks_relay.recoveries set report = $report where source = $source";

    /// Which of the provider's ids are in the event log. `$since` limits the search, so it must be
    /// earlier than any of these events can have arrived. With a `$target`, an event counts only if
    /// it was sent there, was erased, or is among those that have `$succeeded`.
    pub IN_LOG =
        "select distinct provider_id
         from hooks_relay.events
         where source = $source
             and provider_id = any($provider_ids::text[])
             and received_at >= $since
             and ($target::bytea is null
                 or target in ($target, '')
                 or provider_id = any($succeeded::text[]))";

    /// Which of the deliveries were already requested three times.
    pub ABANDONED =
        "select provider_id from hooks_relay.redelivery_requests
         where source = $source
             and provider_id = any($provider_ids::text[])
             and request_count >= 3";

    /// The deliveries whose third and last redelivery request was made since `$since`, and has had
    /// a minute to succeed.
    pub LAST_REQUESTED =
        "select provider_id, attempt, delivered_at from hooks_relay.redelivery_requests
         where source = $source
             and request_count >= 3
             and requested_at >= $since
             and requested_at < clock_timestamp() - interval '1 minute'";

    /// Queues missing deliveries to be requested again. In a manual pass, a delivery that is
    /// already queued starts again with a request count of 0.
    pub QUEUE_REDELIVERIES =
        "insert into hooks_relay.redelivery_requests (source, provider_id, attempt, delivered_at)
         select $source, missing.provider_id, missing.attempt, missing.delivered_at
         from unnest($provider_ids::text[], $attempts::text[], $delivery_times::timestamptz[])
             as missing (provider_id, attempt, delivered_at)
         on conflict (source, provider_id) do update
         set attempt = excluded.attempt, delivered_at = excluded.delivered_at, request_count = 0,
             requested_at = null, arrived = false
         where $is_manual::bool";

    pub NEXT_REDELIVERIES = include_str!("recovery_open.sql");
    pub TAKE_TURN = include_str!("recovery_turn.sql");

    /// Marks the queued deliveries whose events are in the log by now.
    pub MARK_ARRIVED =
        "update hooks_relay.redelivery_requests
         set arrived = true
         where source = $source and provider_id = any($provider_ids::text[])";

    /// Counts a redelivery request. This runs before the request is sent, so that it is on record
    /// when the event arrives. `$increment` is -1 to undo the count after a failure. With
    /// `$is_requested`, the delivery moves to the end of the queue, and if it arrives, ingest knows
    /// that it has asked for it.
    pub COUNT_REDELIVERY_REQUEST =
        "update hooks_relay.redelivery_requests
         set request_count = request_count + $increment,
             requested_at = case when $is_requested then clock_timestamp() end
         where source = $source and provider_id = $provider_id";

    /// Deletes the old redelivery requests of source `$name`. Providers repeat deliveries only for
    /// a few days.
    pub PURGE =
        "delete from hooks_relay.redelivery_requests
         where source = $name and delivered_at < clock_timestamp() - interval '30 days'";

    /// Reports a problem of a source on `hooks.system`.
    pub ANNOUNCE =
        "select hooks_relay.append_system_event(
             $source, $event_type, $event_id, $details, 1, $public_url) as number";
}
