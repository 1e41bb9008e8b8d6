//! The SQL statements of maintenance. A test prepares each of them on the migrated database.

hooks_postgres::statements! {
    /// Disables each listed subscription that keeps an order and has `on_failure: stop`, because it
    /// must not continue after losing events.
    pub STOP_ORDERED_SUBSCRIPTIONS =
        "select hooks_relay.stop_ordered_subscription(id) from unnest($subscription_ids::text[]) id";
    /// Records that a run has done all its work, and the time after which the next run counts as
    /// late.
    pub RECORD_COMPLETE_RUN =
        "insert into hooks_relay.last_maintenance
             (completed_at, late_at, warnings, kept_events, kept_bytes, kept_for)
         values (now(), now() + $late_after_seconds::float8 * interval '1 second', $warnings,
             $kept_events, $kept_bytes, $kept_for)
         on conflict (singleton) do update
         set completed_at = excluded.completed_at, late_at = excluded.late_at,
             warnings = excluded.warnings, kept_events = excluded.kept_events,
             kept_bytes = excluded.kept_bytes, kept_for = excluded.kept_for";

    pub READ_CLOCK = "select own_time, set_at, now() from hooks_relay.retention_clock";
    pub SET_CLOCK = "update hooks_relay.retention_clock set own_time = $own_time, set_at = $now";

    pub PAST_PARTITIONS = include_str!("store/past_partitions.sql");
    pub MEASURE_USAGE = include_str!("store/measure_usage.sql");
    /// Discards the measured size of a day's partition, so that it is measured again. It deletes
    /// the row instead of updating it, because a delete also works on a full disk.
    pub FORGET_USAGE = "delete from hooks_relay.partition_usage where day = $day";
    pub RECORD_VACUUM_TIMEOUT =
        "update hooks_relay.partition_usage set timed_out_at = now() where day = $day";
    /// Sets 16 MiB aside, unless that has been done. 18 rows fill a page.
    pub SET_SPACE_ASIDE =
        "insert into hooks_relay.spare_space (filler)
         select repeat(' ', 400) from generate_series(1, 18 * 2048)
         where (select pg_relation_size('hooks_relay.spare_space') = 0)";
    /// The name of a partition's primary key, quoted for a statement.
    pub PRIMARY_KEY =
        "select quote_ident(conname) from pg_constraint
         where conrelid = $table::text::regclass and contype = 'p'";
    pub IS_BEING_DELIVERED = include_str!("store/is_being_delivered.sql");
    pub HAS_OLDER_SNAPSHOT = include_str!("store/has_older_snapshot.sql");

    pub ACCESS = include_str!("store/access.sql");
    pub DAYS_AHEAD = include_str!("store/days_ahead.sql");
    /// Creates and attaches the partition of one UTC day. Returns false if it already existed.
    /// Locks the parent table briefly.
    pub CREATE_PARTITION = "select hooks_relay.create_events_partition($day::date) as created";
    pub PARTITIONS = include_str!("store/partitions.sql");

    /// Lists every source of the log.
    pub SOURCES = "select source from hooks_relay.source_heads";
    pub EXPIRED_DAYS = include_str!("store/expired_days.sql");
    pub SOURCES_OF_DAY = include_str!("store/sources_of_day.sql");
    pub NEEDED_BY_PUSH = include_str!("store/needed_by_push.sql");
    pub DAY_IS_NEEDED = include_str!("store/day_is_needed.sql");
    pub LOCK_SOURCE_CURSORS = include_str!("store/lock_source_cursors.sql");
    pub EXPIRE_BACKLOG = include_str!("store/expire_backlog.sql");
    /// Counts the events that a subscription has lost, for their alert.
    pub COUNT_EXPIRED =
        "select hooks_relay.count_notice($subscription, 'backlog.expired', $details, $occurrences)";
    /// Announces the counted events on hooks.system.
    pub ANNOUNCE_EXPIRED =
        "select hooks_relay.append_system_event(
             $subscription, 'backlog.expired', $event_id, null, 0, $public_url
         ) as number";
    pub FIND_EXPIRED = include_str!("store/find_expired.sql");
    pub DELETE_EXPIRED = include_str!("store/delete_expired.sql");
    /// Records that a source's events from before this time may have been deleted.
    pub MARK_DELETED =
        "insert into hooks_relay.retention_marks as mark (source, deleted_before)
         values ($source, $received_before)
         on conflict (source) do update set deleted_before = excluded.deleted_before
         where mark.deleted_before < excluded.deleted_before";
    pub COUNT_DELETABLE = include_str!("store/count_deletable.sql");
    pub STILL_KEPT = include_str!("store/still_kept.sql");
    pub MEASURE_KEPT = include_str!("store/measure_kept.sql");
    pub RECORD_KEPT =
        "insert into hooks_relay.kept_days (source, day, events, bytes)
         values ($source, $day, $events, $bytes)";
    /// Discards what was measured of a source's day. Like `FORGET_USAGE`, it works on a full disk.
    pub FORGET_KEPT = "delete from hooks_relay.kept_days where source = $source and day = $day";

    /// Finds a subscription by its id or its name.
    pub FIND_SUBSCRIPTION =
        "select id from hooks_relay.subscriptions
         where (id = $name or name = $name) and deleted_at is null
         order by id <> $name
         limit 1";
    pub COUNT_NEEDED = include_str!("store/count_needed.sql");
    pub CANCEL_RELEASED = include_str!("store/cancel_released.sql");
    /// Records in the audit log that an operator has released a subscription's events.
    pub AUDIT_RELEASE =
        "insert into hooks_relay.audit (actor, action, subject, affected, details)
         values ('maintenance', 'delivery.cancel_many', $subscription_id, $events::bigint,
             '{\"released\": true}')";
    /// Finds a source's last event of a day that arrived before the cutoff. Returns null if there
    /// is none.
    pub LAST_BEFORE =
        "select hooks_relay.sequence_before($source, $day_start, $day_end, $cutoff) as sequence";

    pub PURGE_DELIVERIES_OF_DELETED = include_str!("store/purge_deliveries_of_deleted.sql");
    pub PURGE_DUPLICATES_OF_DELETED = include_str!("store/purge_duplicates_of_deleted.sql");
    pub PURGE_SEARCH_OF_DELETED = include_str!("store/purge_search_of_deleted.sql");
    pub FORGET_DAY = include_str!("store/forget_day.sql");
    pub PURGE_HISTORY = include_str!("store/purge_history.sql");
    /// Deletes the records of the events that the filters of deleted subscriptions could not read.
    pub PURGE_UNREADABLE =
        "delete from hooks_relay.unreadable_events
         where subscription_id in (select id from hooks_relay.subscriptions where deleted_at is not null)";
    /// Deletes the records of dismissed events once their source has no such old events left.
    pub PURGE_DISMISSED =
        "delete from hooks_relay.dismissed_events dismissed
         where sequence < (
             select min(first_sequence) from hooks_relay.event_days where source = dismissed.source)";
    /// Removes subscriptions that operators deleted before `$cutoff`, once they have no deliveries
    /// left. Also removes the records of backlogs that were cancelled before that time.
    pub PURGE_SUBSCRIPTIONS =
        "with expired_backlogs as (
             delete from hooks_relay.cancelled_backlogs
             where cancelled_at < $cutoff)
         delete from hooks_relay.subscriptions subscription
         where deleted_at < $cutoff
             and not exists (
                 select from hooks_relay.deliveries delivery
                 where delivery.subscription_id = subscription.id)";

    /// Deletes expired and revoked tokens after thirty days. They stay that long so that the list
    /// of tokens can show them.
    pub PURGE_TOKENS =
        "delete from hooks_relay.tokens
         where least(expires_at, revoked_at) < $now::timestamptz - interval '30 days'";
    /// Deletes replay requests after an hour, since connected listeners read them within seconds.
    /// `replay_head` stays, because it numbers new requests.
    pub PURGE_REPLAYS =
        "delete from hooks_relay.replay_requests where requested_at < now() - interval '1 hour'";
    /// Deletes forward results after a day.
    pub PURGE_FORWARD_RESULTS =
        "delete from hooks_relay.forward_results where reported_at < now() - interval '1 day'";
    /// Deletes the rows that ended processes have left behind. A running process updates its row
    /// every ten seconds.
    ///
    /// The newest row of each service stays, because it is the only record that the service is
    /// meant to run. Ingest is the exception: it is always meant to run, and deleting its row fires
    /// a trigger that records the process as vanished.
    pub PURGE_INSTANCES =
        "delete from hooks_relay.service_instances ended
         where seen_at < now() - interval '5 minutes' and (service = 'ingest' or exists (
             select from hooks_relay.service_instances later
             where later.service = ended.service and later.seen_at > ended.seen_at))";
    /// Deletes the listeners that ended processes have left behind. Running processes update them
    /// every five seconds.
    pub PURGE_LISTENERS =
        "delete from hooks_relay.listeners where seen_at < now() - interval '5 minutes'";
    pub PURGE_ACCOUNTS = include_str!("store/purge_accounts.sql");
    /// Keeps the newest twenty handshakes of each source.
    pub PURGE_HANDSHAKES =
        "delete from hooks_relay.handshakes
         where id in (
             select id
             from (select id, row_number() over (partition by source order by id desc) as recency
                 from hooks_relay.handshakes) ranked_handshake
             where recency > 20)";
    /// Deletes the audit rows from before the retention period.
    pub PURGE_AUDIT =
        "delete from hooks_relay.audit where at < $cutoff";
    /// Clears the deduplication keys of erased events, once the events are outside every
    /// `dedupe_window`.
    pub CLEAR_ERASED_DEDUPE_KEYS = "select hooks_relay.clear_erased_dedupe_keys()";
    /// Deletes the rows that rate-limit `hooks.system` events, once they have been unused for a
    /// day.
    pub PURGE_NOTICES =
        "delete from hooks_relay.system_notices
         where suppressed = 0 and announced_at < now() - interval '1 day'";
    /// Deletes operators' test requests after an hour, because they contain receivers' responses.
    pub PURGE_TESTS =
        "delete from hooks_relay.subscription_tests where requested_at < now() - interval '1 hour'";
    /// Deletes incidents a day after they have closed. They stay that long because `lag.sql` reads
    /// recently closed incidents.
    pub PURGE_INCIDENTS =
        "delete from hooks_relay.incidents where closed_at < now() - interval '1 day'";
}
