//! The worker's SQL. Each `.sql` file describes its preconditions and the locks that it takes.
//!
//! The statements share these terms:
//!
//! - A *cursor row* is a subscription's row in `subscription_cursors`. Besides the cursor, it holds
//!   the subscription's state, window and health. Only the transaction that has locked this row may
//!   claim the subscription's deliveries.
//! - A delivery is *open* while it is pending or processing.
//! - A delivery is *untried* if it has used none of its retry budget, so that its next request is a
//!   *first attempt*. Otherwise that request is a *retry*.
//! - Of the open deliveries with the same ordering key, only the *head of the key* may be sent. The
//!   others *wait behind* it, with a null `next_attempt_at` (invariant "one request per key").
//! - A *changed key* is a row of `changed_keys`. It says that the key's deliveries have changed, so
//!   the next claim must check which of them should be the head.
//! - An *interrupted commit* got no confirmation, so the worker doesn't know whether it took
//!   effect.
//! - A *notice* is a row of `system_notices`. It counts how often something has happened to a
//!   subscription, such as a delivery being given up. To *announce* a notice is to store a system
//!   event with that count, and to reset the count.

mod claimed;
pub mod day_sql;
mod events;
mod filters;
mod health;
mod key_heads;
mod lock;
mod probes;
mod results;
mod subscriptions;
mod take;
mod test_requests;
mod totals;
mod unsent;

pub use claimed::{ClaimedDelivery, EventKey};
pub use events::{FetchedEvent, fetch_events, find_erased};
pub use filters::{
    CandidateEvent, CursorMove, EventPage, FilteredSubscription, MatchingEvent, MovedCursor,
    PageLimit, UnreadableEvent, has_filters, list_filtered_subscriptions, load_filters,
    next_events, store_matches,
};
pub use health::{
    FailingSubscription, HealthSummary, LastFailure, list_longest_failing, record_lost_responses,
    report_stopped_evaluation, save_windows, update_health,
};
pub use key_heads::{KeyAdvance, UnsettledKeys};
pub use lock::{LockOutcome, LockRequest, LockedSubscription, SearchLimits, lock, measure};
pub use probes::{Probe, finish_probe, start_probes};
pub use results::{AttemptRecord, Receipt, record};
pub use subscriptions::{
    StoredSubscription, confirm_active, disable_unusable, report_quarantined, with_work,
};
pub use take::{
    Ceilings, ClaimPlan, LeaseTerms, ReclaimOutcome, TakeRequest, TakenDeliveries,
    put_newest_first, reclaim, take,
};
pub use test_requests::{TestRequest, finish_test, postpone_test, start_tests};
pub use totals::{Tally, TallyKey, add_totals};
pub use unsent::{cancel, cancel_erased, fail_unsent, release, release_interrupted};

use day_sql::DaySql;
use hooks_core::event::delivery::{DeliveryId, SubscriptionId};
use hooks_core::event::ids;
use hooks_postgres::{Connection, FromRow, query, transaction};
use hooks_push_api::LagCause;
use std::time::Duration;
use tokio_postgres::Row;
use tokio_postgres::types::ToSql;

type Error = tokio_postgres::Error;
/// The response to one statement.
type QueryResult = Result<Vec<Row>, Error>;

const FAN_OUT: DaySql = DaySql {
    name: "store::FAN_OUT",
    text: include_str!("fan_out.sql"),
};
const FETCH_EVENTS: DaySql = DaySql {
    name: "store::FETCH_EVENTS",
    text: include_str!("fetch_events.sql"),
};
const FETCH_CLAIMED: DaySql = DaySql {
    name: "store::FETCH_CLAIMED",
    text: include_str!("fetch_claimed.sql"),
};
/// Makes the delivery of one event the subscription's next first attempt.
const PUT_FIRST: DaySql = DaySql {
    name: "store::PUT_FIRST",
    text: include_str!("put_first.sql"),
};

/// The statements that read one partition of `events`. Only tests read the list.
pub const DAY_STATEMENTS: &[DaySql] = &[FAN_OUT, FETCH_EVENTS, FETCH_CLAIMED, PUT_FIRST];

hooks_postgres::statements! {
    LOCK = include_str!("lock.sql");
    MEASURE =
        "select * from hooks_relay.measure_subscriptions(
             array[$subscription_id::text], $max_due, $max_waiting_retries, $max_waiting)";
    /// Lists the subscriptions that have something to send.
    WITH_WORK = include_str!("with_work.sql");
    REPORT_QUARANTINED = include_str!("report_quarantined.sql");
    LOAD_SUBSCRIPTIONS = include_str!("load_subscriptions.sql");
    ADVANCE_KEYS = include_str!("advance_keys.sql");
    CLAIM_DUE = include_str!("claim_due.sql");
    CLAIM_OLDEST = include_str!("claim_oldest.sql");
    NEWEST_UNTRIED = include_str!("newest_untried.sql");
    RECLAIM = include_str!("reclaim.sql");
    /// Selects the given subscriptions that are still active. Runs after a claim was committed,
    /// right before sending (invariant "send only under a valid claim").
    CONFIRM = "select subscription_id, cursor from hooks_relay.subscription_cursors
         where subscription_id = any($subscriptions) and state = 'active'";
    /// Finds the erased events within runs of consecutive events.
    FIND_ERASED =
        "select run.source, erased.sequence
         from unnest($sources::text[], $first_sequences::bigint[], $last_sequences::bigint[])
             as run (source, first, last)
         cross join lateral (
             select sequence from hooks_relay.erased_events
             where source = run.source and sequence between run.first and run.last
             offset 0
         ) erased";

    /// Lists the subscriptions with a filter or an ordering key that have new events.
    FILTERED = include_str!("filtered.sql");
    HAS_FILTERS =
        "select from hooks_relay.subscription_cursors where filter_id is not null limit 1";
    /// Loads the filters and ordering keys of subscriptions.
    LOAD_FILTERS =
        "select cursor_row.filter_id, cursor_row.subscription_id,
             subscription.filter::text as filter, subscription.ordering_key,
             subscription.debounce is not null as is_debounced
         from hooks_relay.subscription_cursors cursor_row
         join hooks_relay.subscriptions subscription
             on subscription.id = cursor_row.subscription_id
         where cursor_row.subscription_id = any($subscriptions::text[]) and cursor_row.filter_id is not null";
    /// Finds the day on which a source's next event arrived, and that day's last sequence, which is
    /// null for the newest day. Returns no row if no later event is stored.
    NEXT_DAY =
        "select day, last_sequence
         from hooks_relay.event_days
         where source = $source and (last_sequence is null or last_sequence > $after_sequence)
             and first_sequence >= coalesce((
                 select first_sequence from hooks_relay.event_days
                 where source = $source and first_sequence <= $after_sequence
                 order by first_sequence desc limit 1), 0)
         order by first_sequence limit 1";
    NEXT_EVENTS = include_str!("next_events.sql");
    STORE_MATCHES = include_str!("store_matches.sql");

    LOCK_DELIVERIES = include_str!("lock_deliveries.sql");
    RECORD_LATE = include_str!("record_late.sql");
    RECORD_OWNED = include_str!("record_owned.sql");
    ADD_TOTALS = include_str!("add_totals.sql");
    RELEASE = include_str!("release.sql");
    CANCEL = include_str!("cancel.sql");
    CANCEL_ERASED = include_str!("cancel_erased.sql");
    LOCK_CURSORS = include_str!("lock_cursors.sql");
    RELEASE_INTERRUPTED = include_str!("release_interrupted.sql");
    /// Gives up the deliveries whose event no longer exists. Records no attempt, because no request
    /// was sent.
    FAIL_UNSENT =
        "update hooks_relay.deliveries delivery
         set state = 'failed', failure = claim.failure, completed_at = clock_timestamp(),
             claim_token = null, claim_expires_at = null
         from unnest($delivery_ids::text[], $tokens::uuid[], $failures::text[])
             as claim (id, token, failure)
         where delivery.id = claim.id and delivery.claim_token = claim.token
         returning delivery.id";

    DISABLE = "select hooks_relay.disable_subscription($subscription_id, $reason)";
    SAVE_WINDOWS = include_str!("save_windows.sql");
    UPDATE_HEALTH = include_str!("update_health.sql");
    RECORD_LOST_RESPONSES = include_str!("record_lost_responses.sql");
    /// Lists the subscriptions that have been failing longest. The number is limited, because each
    /// name becomes a time series in the metrics.
    FAILING =
        "select name, extract(epoch from now() - failing_since)::float8 as seconds
         from hooks_relay.failing_subscriptions order by failing_since limit 100";
    /// Raises the alert that no inspector has evaluated the relay's problems for ten minutes.
    REPORT_STOPPED_EVALUATION = "select hooks_relay.report_stopped_evaluation($event_id, $public_url) as reported";

    START_PROBES = include_str!("start_probes.sql");
    FINISH_PROBE = include_str!("finish_probe.sql");
    START_TESTS = include_str!("start_tests.sql");
    POSTPONE_TEST = "update hooks_relay.subscription_tests set started_at = null where id = $id";
    FINISH_TEST =
        "update hooks_relay.subscription_tests
         set outcome = $outcome, status = $status, error = $error, duration_ms = $duration_ms,
             response = $response, has_provider_signature = $has_provider_signature,
             error_kind = $error_kind, admin_error = $admin_error
         where id = $id";

    PROTOCOL = "select version from hooks_relay.claim_protocol";
    LAST_MAINTENANCE =
        "select coalesce(extract(epoch from max(completed_at)), 0)::bigint as completed_at,
             coalesce(extract(epoch from max(late_at)), 0)::bigint as late_at
         from hooks_relay.last_maintenance";
    LAG = include_str!("lag.sql");

    /// Announces a subscription's notice in a system event. Stores no event if the previous
    /// announcement of this notice is too recent (`notice_interval()`), and needs no correction.
    ANNOUNCE =
        "select hooks_relay.append_system_event(
             $subscription, $kind, $event_id, $details, 0, $public_url) as number";
    /// Finds the notices that may be announced now. A notice about a given-up delivery is left out
    /// for ten seconds, so that the worker that gave it up can announce it first, because only that
    /// worker knows the error.
    DUE_NOTICES =
        "select subject as subscription, kind, details->>'reason' as reason
         from hooks_relay.system_notices
         where suppressed > 0
             and (hooks_relay.is_notice_due(kind, announced_at)
                 or hooks_relay.is_correction_due(subject, kind, announced_at))
             and (kind <> 'delivery.failed'
                 or hooks_relay.is_due(counted_at + interval '10 seconds', '10 seconds'))
         limit 100";
}

/// Collects one value from each item. Statements receive a batch of rows as one array for each
/// column, and this builds such an array.
fn column<'a, T, V>(items: &'a [T], value: impl Fn(&'a T) -> V) -> Vec<V> {
    items.iter().map(value).collect()
}

/// Reads the rows of several responses, or returns the error of the first statement that failed.
fn read_rows<T: FromRow>(
    responses: impl IntoIterator<Item = QueryResult>,
) -> Result<Vec<T>, Error> {
    let rows: Vec<Vec<Row>> = responses.into_iter().collect::<Result<_, _>>()?;
    rows.iter().flatten().map(T::try_from_row).collect()
}

/// Converts a duration for a column `duration_ms`.
fn whole_millis(duration: Duration) -> i32 {
    i32::try_from(duration.as_millis()).unwrap_or(i32::MAX)
}

/// Locks the cursor rows of subscriptions until the transaction ends.
async fn lock_cursors(
    connection: &Connection,
    subscription_ids: &[impl ToSql + Sync],
) -> Result<(), Error> {
    let query = query!(LOCK_CURSORS { subscription_ids });
    connection.rows(query).await?;
    Ok(())
}

/// Runs a statement in a transaction that first locks the cursor rows of `subscriptions`, if there
/// are any.
///
/// A statement that gives up deliveries needs this, because the trigger `after_failure` may then
/// disable their subscriptions in the cursor rows. To prevent deadlocks, every transaction locks
/// cursor rows before deliveries.
async fn under_cursor_locks<T>(
    connection: &Connection,
    subscriptions: &[&SubscriptionId],
    statement: impl Future<Output = Result<T, Error>>,
) -> Result<T, Error> {
    if subscriptions.is_empty() {
        return statement.await;
    }

    transaction(connection, async {
        lock_cursors(connection, subscriptions).await?;
        statement.await
    })
    .await
}

/// Reads the version of the claim protocol that the database requires (invariant
/// "outdated workers do nothing").
pub async fn protocol(connection: &Connection) -> Result<i32, Error> {
    let row = connection.row(query!(PROTOCOL)).await?;
    Ok(row.map_or(0, |row| row.get("version")))
}

/// Generates ascending ids for new deliveries.
///
/// The ids are sorted because a bulk retry works through deliveries in the order of their ids, and
/// because appending to an index is cheaper than inserting in the middle.
fn new_ids(count: usize) -> Vec<DeliveryId> {
    let now = time::OffsetDateTime::now_utc();
    let mut ids: Vec<DeliveryId> = (0..count).map(|_| ids::delivery_id(now).into()).collect();
    ids.sort_unstable();
    ids
}

/// The lag of an active subscription.
#[derive(Debug, Clone, FromRow)]
pub struct Lag {
    pub name: String,
    pub events: i64,
    /// The age of the oldest event that is waiting.
    pub seconds: i64,
    /// The cause, if the subscription is lagging.
    pub limited_by: Option<LagCause>,
    /// The sum of `events` over all active subscriptions.
    pub all_events: i64,
    /// How many deliveries of all active subscriptions could start now, and wait only for a worker.
    pub all_claimable: i64,
}

/// Lists the 100 subscriptions with the worst lag.
pub async fn lag(connection: &Connection) -> Result<Vec<Lag>, Error> {
    connection.list(query!(LAG)).await
}

/// When maintenance last completed a run, and when the next run is overdue. Both fields are Unix
/// times, or 0 if no run has completed yet.
#[derive(Debug, Clone, Copy, FromRow)]
pub struct LastMaintenance {
    pub completed_at: i64,
    pub late_at: i64,
}

/// Reads when maintenance last completed, whichever process ran it.
pub async fn last_maintenance(connection: &Connection) -> Result<LastMaintenance, Error> {
    connection.one(query!(LAST_MAINTENANCE)).await
}

/// Announces a subscription's notice of this `kind`, such as `delivery.failed`, in a system event.
/// `details`, if given, replace the notice's details. Returns the sequence of the new event, or
/// None if the notice's count is 0 or its last announcement is too recent.
pub async fn announce(
    connection: &Connection,
    subscription: &SubscriptionId,
    kind: &str,
    details: Option<&serde_json::Value>,
    public_url: Option<&str>,
) -> Result<Option<i64>, Error> {
    let event_id = ids::event_id(time::OffsetDateTime::now_utc());
    let query = query!(ANNOUNCE {
        subscription,
        kind,
        event_id,
        details,
        public_url
    });

    let row = connection.row(query).await?;
    Ok(row.and_then(|row| row.get("number")))
}

/// A notice that has counted something since its last announcement. The database calls that count
/// `suppressed`, because no system event has reported it yet.
#[derive(Debug, FromRow)]
pub struct SuppressedNotice {
    pub subscription: SubscriptionId,
    pub kind: String,
    pub reason: Option<String>,
}

/// Lists the notices that have something to announce, and whose rate limit allows that now.
pub async fn list_suppressed_notices(
    connection: &Connection,
) -> Result<Vec<SuppressedNotice>, Error> {
    connection.list(query!(DUE_NOTICES)).await
}
