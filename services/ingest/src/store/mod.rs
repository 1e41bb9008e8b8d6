//! All SQL statements of this service. Long ones are in the files next to this one.

pub(crate) mod event;
pub(crate) mod notifier;
pub(crate) mod partitions;
pub mod recovery;
pub(crate) mod tokens;

use hooks_core::timing::day::Day;
use hooks_postgres::{FailureKind, Sql, StoreError};
use tokio_postgres::error::{DbError, SqlState};

hooks_postgres::statements! {
    pub LOCK_HEADS = include_str!("lock_heads.sql");
    pub APPEND = include_str!("append.sql");

    /// The days from `$days_back` days ago to today (UTC) that have a partition, newest first.
    pub LOG_DAYS =
        "select day::date as day
         from generate_series(
             (now() at time zone 'UTC')::date - $days_back::bigint::int,
             (now() at time zone 'UTC')::date,
             interval '1 day') day
         where to_regclass('hooks_relay.events_' || to_char(day, 'YYYYMMDD')) is not null
         order by day desc";

    /// Whether the database was promoted or restored. If so, `APPEND` and `APPEND_ONCE` store
    /// nothing until `RAISE_HEADS` has run.
    pub DIAGNOSE = "select hooks_relay.must_raise_heads() as must_raise from hooks_relay.log_state";

    /// Creates the heads of configured sources, so that readers see a source before its first
    /// event. Sorted as in `lock_heads.sql`, to avoid deadlocks.
    pub ENSURE_HEADS =
        "insert into hooks_relay.source_heads (source)
         select distinct source
         from unnest($names::text[]) source
         order by source
         on conflict (source) do nothing";

    pub REMEMBER_SOURCES = include_str!("remember_sources.sql");
    pub REMEMBER_MANAGED = include_str!("remember_managed.sql");

    /// After a promotion or a restore, raises all sequence numbers once, above any that the lost
    /// database may have assigned.
    pub RAISE_HEADS = "select hooks_relay.raise_heads() as raised";

    /// Records the period in which an outage has lost webhooks, once for each `$event_id`.
    pub RECORD_DROPPED = "select hooks_relay.record_dropped_webhooks($event_id, $data)";

    /// The UTC days without a partition, from today to a week ahead. Today and tomorrow are
    /// `urgent`.
    pub MISSING_DAYS =
        "select day::date as day, day <= (now() at time zone 'UTC')::date + 1 as urgent
         from generate_series(
             (now() at time zone 'UTC')::date::timestamp,
             (now() at time zone 'UTC')::date + 7,
             interval '1 day') day
         where to_regclass('hooks_relay.events_' || to_char(day, 'YYYYMMDD')) is null
         order by day";

    /// Creates the event log's partition for one UTC day. Must not run inside a transaction that
    /// stores events.
    pub OPEN_DAY = "select hooks_relay.ensure_events_partition($day) as opened";

    /// Shows in the view `store_problems` why this process cannot store events.
    pub NAME_SESSION =
        "select set_config('application_name', 'hooks-ingest cannot store: ' || $problem, false)";

    /// Stores the event `ingest.recovered`, once for each event id.
    pub REPORT_OUTAGE = "select hooks_relay.report_outage($event_id, $data, $public_url)";

    pub RECORD_DUPLICATE = include_str!("record_duplicate.sql");

    /// A time that lies further back than the longest `dedupe_window`, by the database's clock.
    pub BEFORE_DEDUPE_WINDOW = "select now() - interval '4 days' as time";

    /// The ids of some events of a source. `$received_after` is a parameter, because with `now()`
    /// the statement would lock the partitions of all days (docs/design/storage.md#time-bounds).
    pub EVENT_IDS =
        "select sequence, event_id
         from hooks_relay.events
         where source = $source
             and sequence = any($sequences::bigint[])
             and received_at > $received_after";

    /// Adds to the request counts of unknown sources. The names must be sorted, to avoid deadlocks.
    pub COUNT_UNKNOWN =
        "insert into hooks_relay.unknown_sources as existing (name, requests, last_at)
         select name, requests, now()
         from unnest($names::text[], $requests::bigint[]) as counted (name, requests)
         on conflict (name) do update
         set requests = existing.requests + excluded.requests, last_at = excluded.last_at";

    /// Keeps only the twenty newest and the twenty most requested unknown sources, for a day.
    pub PURGE_UNKNOWN =
        "delete from hooks_relay.unknown_sources
         where last_at < now() - interval '1 day'
             or name not in (
                     select name from hooks_relay.unknown_sources order by last_at desc limit 20)
                 and name not in (
                     select name from hooks_relay.unknown_sources order by requests desc limit 20)";

    /// Records that a source's secrets changed `$age_seconds` ago. Does nothing for a source that
    /// has never rejected a request, because it has no row.
    pub NOTE_CHANGED_SECRET =
        "update hooks_relay.source_rejections
         set secret_changed_at = now() - make_interval(secs => $age_seconds)
         where source = $source";

    /// Records the correctly signed request with which a provider has tested its URL. Up to
    /// `$expected` deliberately wrong signatures may belong to the same test.
    pub INSERT_SIGNATURE_CHECK =
        "insert into hooks_relay.signature_checks (source, expected) values ($source, $expected)
         on conflict do nothing";

    pub EXCUSE_WRONG_SIGNATURE = include_str!("excuse_wrong_signature.sql");

    pub INSERT_REJECTED = include_str!("insert_rejected.sql");

    /// Deletes rejected requests and their counts after a day, also those of sources that are no
    /// longer configured.
    pub PURGE_REJECTED =
        "with counts as (
             delete from hooks_relay.rejection_minutes where minute < now() - interval '25 hours'
         ),
         checks as (
             delete from hooks_relay.signature_checks where at < now() - interval '2 hours'
         )
         delete from hooks_relay.rejected_requests
         where at < clock_timestamp() - interval '1 day'";

    pub INSERT_HANDSHAKE = include_str!("insert_handshake.sql");
    pub REMEMBER_CREDENTIALS = include_str!("remember_credentials.sql");
    pub EXPECT_HANDSHAKES = include_str!("expect_handshakes.sql");
    pub CAPTURE_SECRET = include_str!("capture_secret.sql");

    /// The sources to which the publish token with the hash `$hash` can publish.
    pub PUBLISH_SCOPES = "select hooks_relay.publish_scopes($hash) as scopes";

    pub SOURCE_SECRETS = include_str!("source_secrets.sql");
    pub HAND_OVER = include_str!("hand_over.sql");
    pub COUNT_REJECTIONS = include_str!("count_rejections.sql");
    pub COUNT_SUSPECT_REJECTIONS = include_str!("count_suspect_rejections.sql");
    pub COUNT_PROVIDER_REJECTIONS = include_str!("count_provider_rejections.sql");

    /// Clears `expect_every` of the sources that are no longer served, so that their silence raises
    /// no alarm.
    pub STOP_EXPECTING_EVENTS =
        "update hooks_relay.sources set expect_every = null
         where expect_every is not null
             and name <> all($file_sources::text[])
             and (verifier is null or not $allows_managed)";

    /// Makes the last retention of removed sources their own, so that it still applies if such a
    /// source returns without the key.
    pub KEEP_RETENTION_OF_REMOVED =
        "update hooks_relay.sources set has_own_retention = true
         where not has_own_retention
             and name <> all($file_sources::text[])
             and (verifier is null or deleted_at is not null)";
}

/// The template that [`append_once`] completes. It already contains all parameters, so `params!`
/// can bind them.
pub(crate) const APPEND_ONCE: Sql = Sql {
    name: "store::APPEND_ONCE",
    text: include_str!("append_once.sql"),
};

/// Builds the statement that appends to the first of these days, and searches all of them for
/// duplicates.
///
/// It names each partition, because a statement that is planned once would otherwise lock all
/// partitions.
pub fn append_once(days: &[Day]) -> String {
    let searches: Vec<String> = days.iter().map(search_partition).collect();
    let today = days
        .first()
        .map(|day| day.0.to_string())
        .unwrap_or_default();

    hooks_postgres::with_name(APPEND_ONCE.name, APPEND_ONCE.text)
        .replace("{candidates}", &searches.join(" union all "))
        .replace("{today}", &today)
}

/// Builds the query for one day's possible duplicates of an input event. It compares the first
/// seven bytes of the key, because only those are indexed (docs/design/ingest.md#storing-a-batch).
fn search_partition(day: &Day) -> String {
    let partition = day.partition();
    format!(
        "select source, sequence, dedupe_key, event_id, received_at, target, event_type,
             signed_endpoint
         from hooks_relay.{partition}
         where substr(dedupe_key, 1, 7) = substr(input.dedupe_key, 1, 7)"
    )
}

/// The kind of an error from appending events.
///
/// If two transactions insert the same source and day into `event_days` at once, no event is at
/// fault, and a retry sees the other transaction's row.
pub(crate) fn append_failure(error: &StoreError) -> FailureKind {
    if let StoreError::Query(error) = error
        && error.code() == Some(&SqlState::UNIQUE_VIOLATION)
        && error.as_db_error().and_then(DbError::constraint) == Some("event_days_pkey")
    {
        return FailureKind::Contended;
    }
    error.failure()
}
