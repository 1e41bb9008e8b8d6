//! SQL of operators' actions. A test prepares every statement on the migrated schema.

hooks_postgres::statements! {
    pub(crate) INSERT_SUBSCRIPTION = include_str!("insert_subscription.sql");
    pub(crate) WRITE_SETTINGS = include_str!("write_settings.sql");
    pub(crate) READ_SETTINGS = include_str!("read_settings.sql");
    pub(crate) LOCK_CURSORS = include_str!("lock_cursors.sql");

    pub(crate) SOURCE_OF =
        "select source from hooks_relay.subscriptions where name = $name and deleted_at is null";

    pub(crate) ROTATE_SECRET = include_str!("rotate_secret.sql");

    pub(crate) SECRETS = include_str!("secrets.sql");

    /// The encrypted settings of the given subscriptions.
    pub(crate) ENCRYPTED_SETTINGS =
        "select id, encrypted_settings from hooks_relay.subscriptions
         where id = any($ids::text[])";

    pub(crate) LOCK_CURSOR = include_str!("lock_cursor.sql");
    pub(crate) ACTOR_RIGHTS = include_str!("actor_rights.sql");
    pub(crate) SET_STATE = include_str!("set_state.sql");

    /// Ends a subscription's backoff, so that requests can start. Requires the lock on its cursor
    /// row.
    pub(crate) END_BACKOFF =
        "update hooks_relay.subscription_cursors
         set backoff_until = null, backoff_seconds = 0, window_version = window_version + 1
         where subscription_id = $subscription_id and backoff_until > clock_timestamp()";

    /// Like [`END_BACKOFF`], but also resets the window and all that was learnt about the receiver.
    pub(crate) RESET_WINDOW =
        "update hooks_relay.subscription_cursors
         set backoff_until = null, backoff_seconds = 0, window_version = window_version + 1,
             window_size = 10, window_reason = null, baseline_seconds = null,
             baseline_failures = null, baseline_until = null, probe_at = null
         where subscription_id = $id";

    pub(crate) DELETE_SUBSCRIPTION = include_str!("delete_subscription.sql");
    pub(crate) LIST_SUBSCRIPTIONS = include_str!("list_subscriptions.sql");

    /// The subscription, event and state of a delivery.
    pub(crate) FIND_DELIVERY =
        "select id, subscription_id, source, sequence, received_at, state, matched_filter_id,
             key_hash, from_other_source
         from hooks_relay.deliveries where id = $id";

    /// Starts a bulk action, unless it exists. Waits if another transaction is starting it.
    pub(crate) INSERT_ACTION =
        "insert into hooks_relay.bulk_actions (id, request_hash) values ($id, $request_hash)
         on conflict do nothing";

    pub(crate) SET_ACTION_SETTINGS =
        "update hooks_relay.bulk_actions set settings = $settings where id = $id";

    pub(crate) FIND_ACTION =
        "select request_hash, settings from hooks_relay.bulk_actions where id = $id";

    /// Gives an action its steps, in this order.
    pub(crate) INSERT_STEPS =
        "insert into hooks_relay.bulk_steps (action_id, number, subscription_id, size, work)
         select $action_id::uuid, number, subscription_id, size, work
         from unnest($subscription_ids::text[], $sizes::int[], $works::jsonb[])
             with ordinality as step (subscription_id, size, work, number)";

    /// The first unfinished step of an action, from `$number` on. The steps of a subscription
    /// follow each other.
    pub(crate) NEXT_STEP =
        "select number, subscription_id, size, done, work, not exists (
                 select from hooks_relay.bulk_steps next_step
                 where next_step.action_id = step.action_id and next_step.number = step.number + 1
                     and next_step.subscription_id = step.subscription_id
             ) as is_last
         from hooks_relay.bulk_steps step
         where action_id = $action_id and number >= $number and done < size
         order by number
         limit 1";

    /// Takes the next `$count` items of a step. Changes no row if another request has taken them,
    /// and waits for one that is doing so.
    pub(crate) TAKE_STEP =
        "update hooks_relay.bulk_steps
         set done = done + $count, work = case when done + $count < size then work end
         where action_id = $action_id and number = $number and done = $done";

    pub(crate) ADD_STEP_RESULT =
        "update hooks_relay.bulk_steps set results = results || jsonb_build_array($result::jsonb)
         where action_id = $action_id and number = $number";

    pub(crate) STEP_RESULTS =
        "select size - done as remaining, results from hooks_relay.bulk_steps
         where action_id = $action_id
         order by number";

    pub(crate) PLAN_RETRY =
        concat!(include_str!("retry_selection.sql"), include_str!("plan_retry.sql"));
    pub(crate) LIST_RETRY =
        concat!(include_str!("retry_selection.sql"), include_str!("list_retry.sql"));

    /// As [`FIND_DELIVERY`], for the failed deliveries among `$ids`, in this order.
    pub(crate) FIND_FAILED =
        "select id, subscription_id, source, sequence, received_at, state, matched_filter_id,
             key_hash, from_other_source
         from unnest($ids::text[]) with ordinality as requested (requested_id, ordinal)
         cross join lateral (
             select * from hooks_relay.deliveries where id = requested_id offset 0) delivery
         where state = 'failed'
         order by ordinal";

    /// The deliveries among `$ids` that have still had as many `$tries` as when a retry listed
    /// them, in this order. Requires the lock on the cursor row.
    pub(crate) NOT_TRIED_SINCE =
        "select listed.id
         from unnest($ids::text[], $tries::int[]) with ordinality as listed (id, tries, ordinal)
         where listed.tries = (
             select attempts + unsent_total from hooks_relay.deliveries where id = listed.id)
         order by ordinal";

    /// Makes the pending deliveries among `$ids` due, in this order, each with a new retry cycle.
    /// Also ends their `debounce` periods, even if a delivery must still wait behind the head of
    /// its ordering key.
    pub(crate) RETRY_WAITING =
        "update hooks_relay.deliveries delivery
         set next_attempt_at = least(
                 delivery.next_attempt_at,
                 statement_timestamp()
                     - (cardinality($ids) - locked_row.ordinal) * interval '1 microsecond'),
             cycle_attempts = 0, due_reason = 'replay', lost_claims = 0, unsent = 0,
             unsent_reason = null, retry_after_until = null,
             period_ends_at = case when delivery.period_ends_at > statement_timestamp()
                 then statement_timestamp() else delivery.period_ends_at end
         from (
             select id, ordinal from unnest($ids::text[]) with ordinality as requested (id, ordinal)
             join hooks_relay.deliveries using (id)
             where state = 'pending'
             order by id collate \"C\"
             for no key update of deliveries
         ) locked_row
         where delivery.id = locked_row.id
         returning delivery.source, delivery.sequence, delivery.received_at";

    pub(crate) RETRY_PICKED = include_str!("retry_picked.sql");
    pub(crate) NEWEST_OF_KEYS = include_str!("newest_of_keys.sql");

    /// Marks failed deliveries as replaced. Requires the lock on the cursor row.
    pub(crate) REPLACE_FAILED =
        "update hooks_relay.deliveries
         set state = 'cancelled', failure = null, unsent_reason = null,
             replaced_by = ($newer_sequences::bigint[])[array_position($ids::text[], id)]
         where id = any($ids) and state = 'failed'";

    pub(crate) HOLD = include_str!("hold.sql");

    /// Ends this action's [`HOLD`]. The subscription stays held if another action also holds it.
    pub(crate) END_HOLD =
        "update hooks_relay.subscription_cursors
         set held_by = array_remove(held_by, $action_id::uuid),
             held_until = case when cardinality(held_by) > 1 then held_until end
         where subscription_id = $subscription_id and $action_id = any(held_by)";

    pub(crate) OLDEST_OPEN = include_str!("oldest_open.sql");
    pub(crate) ASSIGN_KEYS = include_str!("assign_keys.sql");

    pub(crate) LIST_CANCEL = include_str!("list_cancel.sql");

    /// A subscription's deliveries that wait for an attempt, in the order of their events.
    pub(crate) PENDING_DELIVERIES =
        "select id, source, sequence, received_at,
             replayed and matched_filter_id is null as may_ignore_filter
         from hooks_relay.deliveries
         where subscription_id = $subscription_id and state = 'pending'
             and (received_at, sequence) >= ($received_at::timestamptz, $sequence::bigint)
         order by received_at, sequence limit $limit";

    /// As [`PENDING_DELIVERIES`], for the deliveries that are being sent.
    pub(crate) PROCESSING_DELIVERIES =
        "select id, source, sequence, received_at,
             replayed and matched_filter_id is null as may_ignore_filter
         from hooks_relay.deliveries
         where subscription_id = $subscription_id and state = 'processing'
         order by claim_expires_at, sequence";

    /// Marks the deliveries among `$ids` that are being sent for the trigger `cancel_excluded`. Locks
    /// them in the same order as the workers' recorders, to avoid deadlocks.
    pub(crate) EXCLUDE_PROCESSING =
        "update hooks_relay.deliveries set matched_filter_id = '00000000-0000-0000-0000-000000000000'
         where id = any(array(
             select id from hooks_relay.deliveries
             where id = any($ids::text[]) and (state = 'processing') is true
             order by id collate \"C\" for no key update))";

    /// Cancels the deliveries among `$ids` that are in one of `$states`, which may be pending or
    /// failed. Requires the lock on the subscription's cursor row.
    pub(crate) CANCEL_DELIVERIES =
        "update hooks_relay.deliveries
         set state = 'cancelled', failure = null,
             unsent_reason = case when state = 'pending' then unsent_reason end,
             completed_at = case when state = 'failed' then completed_at else clock_timestamp() end
         -- `is true` keeps the planner from reading an index of all deliveries in these states.
         where id = any($ids::text[]) and (state = any($states::text[])) is true
         returning source, sequence";

    /// How many events a subscription has not reached yet.
    pub(crate) COUNT_BACKLOG = "select behind from hooks_relay.subscription_lag($subscription)";

    pub(crate) SKIP_BACKLOG = include_str!("skip_backlog.sql");

    /// Records the time of a cancellation, so that an alert doesn't report a problem as repaired
    /// when its deliveries were only cancelled. Requires the lock on the cursor row.
    pub(crate) NOTE_CANCELLATION =
        "update hooks_relay.subscription_cursors set cancelled_at = clock_timestamp()
         where subscription_id = $subscription_id";

    /// Marks a subscription without open deliveries as no longer failing, so that its next failure
    /// counts as the first. Requires the lock on its cursor row.
    pub(crate) END_FAILING =
        "update hooks_relay.subscription_cursors set failing_since = null
         where subscription_id = $subscription_id and failing_since is not null and (
             select id from hooks_relay.deliveries
             where subscription_id = $subscription_id and state in ('pending', 'processing')
             order by coalesce(claim_expires_at, next_attempt_at) limit 1) is null";

    /// The filter and the ordering key of a subscription, unless it is deleted.
    pub(crate) RECIPIENT =
        "select subscription.id, subscription.ordering_key, subscription.filter,
             subscription.debounce is not null as is_debounced, cursor_row.filter_id
         from hooks_relay.subscriptions subscription
         join hooks_relay.subscription_cursors cursor_row
             on cursor_row.subscription_id = subscription.id
         where subscription.id = $subscription_id and subscription.deleted_at is null";

    /// As [`RECIPIENT`], for all subscriptions of a source.
    pub(crate) RECIPIENTS =
        "select id, ordering_key, filter, debounce is not null as is_debounced, (
                 select filter_id from hooks_relay.subscription_cursors
                 where subscription_id = subscription.id
             ) as filter_id
         from hooks_relay.subscriptions subscription
         where source = $source and deleted_at is null
         order by name";

    pub(crate) REPLAY_EVENT = include_str!("replay_event.sql");
    pub(crate) DISMISS_UNREADABLE = include_str!("dismiss_unreadable.sql");
    pub(crate) CHECK_BATCH = include_str!("check_batch.sql");
    pub(crate) LOCK_BATCH = include_str!("lock_batch.sql");
    pub(crate) BUSY_SUBSCRIPTIONS = include_str!("busy_subscriptions.sql");
    pub(crate) REPLAY_RESULTS = include_str!("replay_results.sql");
    pub(crate) LAGGING_RECIPIENTS = include_str!("lagging_recipients.sql");

    /// When an event was received, if it still exists.
    pub(crate) FIND_EVENT =
        "select received_at, erased_at is not null as is_erased from hooks_relay.events
         where source = $source and sequence = $sequence
             and received_at >= $day_start and received_at < $day_end";

    /// Takes the next number for replays to listeners. The row lock keeps numbers in commit order,
    /// so readers that ask for numbers above the last one miss none.
    pub(crate) LOCK_REPLAY_HEAD =
        "update hooks_relay.replay_head set last_number = last_number + 1 returning last_number";

    pub(crate) INSERT_REPLAY_REQUEST =
        "insert into hooks_relay.replay_requests (
             number, source, sequence, received_at, listener_id, token_id, target)
         values ($number, $source, $sequence, $received_at, $listener_id, $token_id, $target)";

    pub(crate) SHOW_DELIVERY = include_str!("show_delivery.sql");

    /// The time in the provider's signature of an event.
    pub(crate) SIGNED_AT =
        "select provider_timestamp from hooks_relay.events
         where source = $source and sequence = $sequence and received_at = $received_at";

    pub(crate) INSERT_TEST =
        "insert into hooks_relay.subscription_tests (id, subscription_id)
         values ($id, $subscription_id)";

    /// A test of a subscription. It expires if no worker has started it within a minute.
    pub(crate) SHOW_TEST =
        "select id, requested_at, outcome, status, error_kind, duration_ms, has_provider_signature,
             coalesce(case when $is_admin then admin_error end, error) as error,
             case when $is_admin then response end as response,
             case
                 when outcome is not null then 'finished'
                 when started_at is not null then 'sending'
                 when requested_at > now() - interval '1 minute' then 'pending'
                 else 'expired'
             end as state
         from hooks_relay.subscription_tests
         where id = $id and subscription_id = $subscription_id";
}
