//! The statements that recover events from providers.

hooks_core::statements! {
    /// Every run of source $1 holds this lock. Waits for nobody.
    pub LOCK = "select pg_try_advisory_lock(1919247222, hashtext($1)) as locked";
    pub UNLOCK = "select pg_advisory_unlock(1919247222, hashtext($1))";
    /// The first check of a source begins when `recover` is set: until then, events may have gone elsewhere.
    pub ENSURE =
        "insert into hooks_relay.recoveries (source)
         select source
         from unnest($1::text[]) source
         on conflict (source) do nothing";
    pub STATES =
        "select source, clock_timestamp() as now, checked_until, began_at, cursor, ran_at, not_before, problem,
            is_manual, unstored_pages, request_id, request_since, request_dry_run
         from hooks_relay.recoveries
         where source = any($1::text[])";
    /// Takes the request $2 of source $1.
    pub TAKE_REQUEST =
        "update hooks_relay.recoveries
         set request_id = null
         where source = $1 and request_id = $2";
    /// Stores the result $3 of the request $2.
    pub STORE_RESULT =
        "update hooks_relay.recoveries
         set result_request_id = $2, result = $3, result_at = clock_timestamp()
         where source = $1";
    pub SAVE =
        "update hooks_relay.recoveries
         set checked_until = $2, began_at = $3, cursor = $4, problem = $5,
            not_before = clock_timestamp() + $6::float8 * interval '1 second', ran_at = clock_timestamp(),
            is_manual = $7, unstored_pages = $8
         where source = $1";
    pub SAVE_REPORT = "update hooks_relay.recoveries set report = $2 where source = $1";
    /// Which of the provider's ids $2 are in the log. $3 is earlier than the arrival of any of them.
    pub IN_LOG =
        "select distinct provider_id
         from hooks_relay.events
         where source = $1 and provider_id = any($2::text[]) and received_at >= $3";
    /// Which of the deliveries $2 of source $1 were requested three times.
    pub ABANDONED =
        "select provider_id from hooks_relay.redelivery_requests
         where source = $1 and provider_id = any($2::text[]) and request_count >= 3";
    /// Adds missing deliveries. With $5, earlier requests for them no longer count.
    pub ADD =
        "insert into hooks_relay.redelivery_requests (source, provider_id, attempt, delivered_at)
         select $1, i.provider_id, i.attempt, i.delivered_at
         from unnest($2::text[], $3::text[], $4::timestamptz[]) i(provider_id, attempt, delivered_at)
         on conflict (source, provider_id) do update
         set attempt = excluded.attempt, delivered_at = excluded.delivered_at, request_count = 0, requested_at = null,
             arrived = false
         where $5::bool";
    pub OPEN = include_str!("recovery_open.sql");
    pub ARRIVED =
        "update hooks_relay.redelivery_requests
         set arrived = true
         where source = $1 and provider_id = any($2::text[])";
    /// Counts a request for a delivery before it is sent, so that the event cannot arrive earlier. $3 is -1 if the
    /// provider did not accept it. With $4, the delivery goes to the end of the queue, and counts as requested if it
    /// arrives.
    pub COUNT =
        "update hooks_relay.redelivery_requests
         set request_count = request_count + $3, requested_at = case when $4 then clock_timestamp() end
         where source = $1 and provider_id = $2";
    /// Providers repeat no deliveries that are older than a few days.
    pub PURGE =
        "delete from hooks_relay.redelivery_requests
         where source = $1 and delivered_at < clock_timestamp() - interval '30 days'";
    /// Reports a problem of source $1 on `hooks.system`, as an event of type $2.
    pub ANNOUNCE = "select hooks_relay.append_system_event($1, $2, $3, $4, 1, $5) as number";
}
