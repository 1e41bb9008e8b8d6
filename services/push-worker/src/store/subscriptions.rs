//! Finds the subscriptions that have work, and locks them. That is the first round trip of a claim.

use super::{CONFIRM, DISABLE, Error, PICK, REPORT_SET_ASIDE, WITH_WORK};
use crate::work::window::{Baseline, Window};
use hooks_core::db::{Connection, FromRow};
use hooks_core::event::delivery::SubscriptionId;
use hooks_core::query;
use hooks_core::timing::day::Day;
use hooks_push_api::WindowReason;
use hooks_push_api::settings::StoredSettings;
use std::collections::{BTreeMap, HashMap};
use std::time::{Duration, Instant};
use time::OffsetDateTime;

/// A day is longer than any pause or baseline. The limit keeps a wrong value from overflowing the
/// clock.
const MAX_STORED_SECONDS: f64 = 86_400.0;

/// A row of the view `subscription_settings`. Its secrets are still encrypted.
#[derive(Debug, Clone, FromRow)]
pub struct StoredSubscription {
    pub id: SubscriptionId,
    /// Changes with its settings, its secrets and its source.
    pub version: String,
    pub source: String,
    /// The settings that are stored as plain columns.
    #[from_row(rename = "settings")]
    pub columns: StoredSettings,
    /// Where in a request the source's verifiers have looked for credentials.
    pub credentials: Vec<String>,
    pub scheme_headers: Vec<String>,
    pub secret: Vec<u8>,
    pub previous_secret: Option<Vec<u8>>,
    pub encrypted_settings: Option<Vec<u8>>,
    /// For each scheme of the source, the age in seconds after which a signature needs renewal.
    pub renew_after: serde_json::Value,
    /// The provider's secrets, which ingest has handed over for renewals.
    pub for_renewal: Option<Vec<u8>>,
    /// When ingest read the provider's secrets.
    pub configured_at: Option<OffsetDateTime>,
    pub updated_at: OffsetDateTime,
    /// When this row was read, by the database's clock.
    pub read_at: OffsetDateTime,
    /// When the source's secrets were last replaced without an overlap.
    pub secrets_revoked_at: Option<OffsetDateTime>,
    /// Whether the source's secret has not been rotated since then.
    pub has_first_secret: bool,
}

/// The subscriptions that a claim looks at.
#[derive(Debug, Clone)]
pub struct PickRequest<'a> {
    /// The worker's version of the claim protocol (invariant "outdated workers do nothing").
    pub protocol: i32,
    /// Each source stands for all its subscriptions without a filter.
    pub sources: &'a [String],
    pub subscriptions: &'a [SubscriptionId],
    /// The subscriptions to leave out, even if they or their sources are requested.
    pub excluded: &'a [SubscriptionId],
    pub paused_sources: &'a [String],
    /// The maximum number of subscriptions to lock.
    pub limit: i64,
    /// Whether to select only subscriptions whose last attempt succeeded.
    pub only_proven: bool,
}

/// The requested subscriptions that have work.
#[derive(Debug, Default)]
pub struct Selection {
    pub locked: Vec<LockedSubscription>,
    /// Those beyond the limit, and those that somebody else has locked.
    pub skipped: Vec<SubscriptionId>,
}

/// The state of a subscription, as a claim has read it when it locked the cursor row.
#[derive(Debug, Clone, FromRow)]
pub struct LockedSubscription {
    pub id: SubscriptionId,
    /// Changes with its settings, its secrets and its source.
    pub version: String,
    pub max_in_flight: i32,
    pub ordered: bool,
    /// Whether it has an ordering key or `debounce`.
    pub has_key: bool,
    pub is_debounced: bool,
    pub has_script: bool,
    /// The rate limit, in requests per second.
    pub rate: Option<f32>,
    /// When this row was read, by the database's clock.
    pub read_at: OffsetDateTime,
    /// The start of the claim's transaction, from which its leases count.
    pub began_at: OffsetDateTime,

    pub cursor: i64,
    /// The sequence of the source's newest event.
    pub newest: i64,
    /// Whether a pending delivery or a lost claim is due, or an ordering key's queue has changed.
    pub has_due: bool,
    /// Whether a delivery has lost its claim at least twice in a row (invariant
    /// "lost claims are bounded").
    #[from_row(rename = "has_lost")]
    pub needs_reclaim: bool,
    /// Whether events after the cursor wait for a fan-out. Never true with a filter.
    #[from_row(rename = "has_more")]
    pub has_new_events: bool,
    /// The day of the first of these events.
    pub day: Option<Day>,

    pub last_attempt_succeeded: bool,
    pub failing: bool,

    pub window_version: i64,
    window_size: i32,
    window_reason: Option<WindowReason>,
    baseline_seconds: Option<f64>,
    baseline_failures: Option<f64>,
    /// The seconds until the baseline expires.
    baseline_left: Option<f64>,
    backoff_seconds: f64,
}

impl LockedSubscription {
    /// Whether there were no recent failures.
    pub fn is_healthy(&self) -> bool {
        self.last_attempt_succeeded && !self.failing
    }

    /// Whether events still wait for a fan-out, once the cursor has moved to this sequence.
    pub fn has_events_after(&self, cursor: i64) -> bool {
        self.has_new_events && cursor < self.newest
    }

    /// Whether to try the newest event next, because the oldest ones may crash the receiver's
    /// handler.
    ///
    /// This is true after every second pause for no response: each pause increases the window's
    /// version by one.
    pub fn should_try_newest(&self) -> bool {
        let has_paused =
            self.window_reason == Some(WindowReason::NoResponse) && self.backoff_seconds > 0.0;
        has_paused && !self.ordered && self.window_version % 2 == 0
    }

    /// Returns the stored window. Its pause is over, or the subscription would not have been
    /// selected.
    pub fn window(&self) -> Window {
        Window {
            size: self.window_size as usize,
            reason: self.window_reason,
            baseline: self.baseline(),
            backoff: stored_duration(self.backoff_seconds),
            backoff_until: None,
        }
    }

    fn baseline(&self) -> Option<Baseline> {
        Some(Baseline {
            seconds: self.baseline_seconds?,
            failures: self.baseline_failures?,
            until: Instant::now() + stored_duration(self.baseline_left?),
        })
    }
}

/// Converts seconds from the database. A negative number becomes zero.
fn stored_duration(seconds: f64) -> Duration {
    Duration::try_from_secs_f64(seconds.min(MAX_STORED_SECONDS)).unwrap_or_default()
}

/// A subscription that has something to send.
#[derive(FromRow)]
struct WithWork {
    subscription_id: SubscriptionId,
}

/// Lists all subscriptions that have something to send.
pub async fn with_work(
    connection: &Connection,
    paused_sources: &[String],
) -> Result<Vec<SubscriptionId>, Error> {
    let query = query!(WITH_WORK { paused_sources });
    let rows: Vec<WithWork> = connection.poll_list(query).await?;
    Ok(rows.into_iter().map(|row| row.subscription_id).collect())
}

/// Stores the errors for which subscriptions are set aside. None says that one no longer is.
pub async fn report_set_aside(
    connection: &Connection,
    errors: &BTreeMap<&SubscriptionId, Option<&str>>,
) -> Result<(), Error> {
    let subscription_ids: Vec<&SubscriptionId> = errors.keys().copied().collect();
    let errors: Vec<Option<&str>> = errors.values().copied().collect();

    let query = query!(REPORT_SET_ASIDE {
        subscription_ids,
        errors
    });
    connection.rows(query).await?;
    Ok(())
}

/// Selects subscriptions with work, and locks their cursor rows.
pub async fn pick(connection: &Connection, request: &PickRequest<'_>) -> Result<Selection, Error> {
    let query = query!(PICK {
        protocol: request.protocol,
        sources: request.sources,
        subscription_ids: request.subscriptions,
        excluded_ids: request.excluded,
        paused_sources: request.paused_sources,
        max_subscriptions: request.limit,
        only_proven: request.only_proven,
    });
    let rows = connection.rows(query).await?;

    let mut selection = Selection::default();
    if let Some(first_row) = rows.first() {
        selection.skipped = first_row.try_get("others")?;
    }
    for row in &rows {
        // If nothing was locked, there is one row without a subscription.
        let id: Option<&str> = row.get("id");
        if id.is_some() {
            selection
                .locked
                .push(LockedSubscription::try_from_row(row)?);
        }
    }
    Ok(selection)
}

/// Returns the cursors of those subscriptions that are still active, so that their claims may be
/// sent (invariant "send only under a valid claim").
pub async fn confirm(
    connection: &Connection,
    subscriptions: &[&SubscriptionId],
) -> Result<HashMap<SubscriptionId, i64>, Error> {
    let rows = connection.rows(query!(CONFIRM { subscriptions })).await?;
    let cursors = rows
        .iter()
        .map(|row| (row.get("subscription_id"), row.get("cursor")));
    Ok(cursors.collect())
}

/// Disables a subscription with a column that this build cannot use, so that operators see it.
pub async fn disable_unusable(
    connection: &Connection,
    subscription_id: &SubscriptionId,
    column: &str,
) -> Result<(), Error> {
    log::error!(
        subscription = subscription_id.as_str();
        "disabling the subscription, because its setting `{column}` cannot be read"
    );

    let reason = format!("its setting `{column}` cannot be read: set it again");
    let query = query!(DISABLE {
        subscription_id,
        reason
    });
    connection.run(query).await?;
    Ok(())
}
