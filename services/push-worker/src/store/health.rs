//! Stores the health of receivers and the windows of subscriptions. Also raises the alert that no
//! inspector is checking for problems.

use super::{
    DISABLE, Error, FAILING, RECORD_LOST_RESPONSES, REPORT_STOPPED_EVALUATION, SAVE_WINDOWS,
    UPDATE_HEALTH, column, lock_cursors,
};
use crate::work::window::WindowChange;
use hooks_core::db::reschedule::Outage;
use hooks_core::event::delivery::SubscriptionId;
use hooks_core::event::ids;
use hooks_postgres::{Connection, FromRow, query, transaction};
use std::collections::HashSet;
use std::time::{Duration, Instant};

/// What a batch of results says about a receiver.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct HealthSummary {
    /// Whether any attempt succeeded.
    pub succeeded: bool,
    /// The number of failures after the last success, including unsent failures.
    pub failures: i32,
    pub last: LastFailure,
}

/// The details of a receiver's most recent failure.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct LastFailure {
    pub status: Option<u16>,
    pub error: Option<String>,
    /// Whether the receiver seems to be unreachable, so that workers should probe it.
    pub is_down: bool,
    pub retry_after: Option<Duration>,
}

/// Updates the health of receivers, and disables the subscriptions that have failed for too long.
/// Returns the outages that have ended.
pub async fn update_health(
    connection: &Connection,
    disable_after: Duration,
    health: &[(SubscriptionId, HealthSummary)],
) -> Result<Vec<(SubscriptionId, Outage)>, Error> {
    let subscription_ids = column(health, |(id, _)| id);
    let succeeded = column(health, |(_, health)| health.succeeded);
    let failures = column(health, |(_, health)| health.failures);
    let statuses = column(health, |(_, health)| health.last.status.map(i32::from));
    let errors = column(health, |(_, health)| health.last.error.as_deref());
    let is_down = column(health, |(_, health)| health.last.is_down);
    let retry_after_seconds = column(health, |(_, health)| {
        health.last.retry_after.map(|wait| wait.as_secs_f64())
    });
    let disable_after_seconds = disable_after.as_secs_f64();
    let query = query!(UPDATE_HEALTH {
        subscription_ids,
        succeeded,
        failures,
        statuses,
        errors,
        is_down,
        retry_after_seconds,
        disable_after_seconds
    });

    transaction(connection, async {
        lock_cursors(connection, &subscription_ids).await?;

        let mut ended_outages = Vec::new();
        for row in connection.rows(query).await? {
            let subscription_id: SubscriptionId = row.get("subscription_id");
            if row.get("is_long_outage") {
                ended_outages.push((subscription_id, Outage::Long));
            } else if let Some(since) = row.get("outage_since") {
                ended_outages.push((subscription_id, Outage::Short(since)));
            } else {
                let query = query!(DISABLE {
                    subscription_id,
                    reason: "failing"
                });
                connection.run(query).await?;
            }
        }
        Ok(ended_outages)
    })
    .await
}

/// Records that the handlers of these subscriptions have responded with an action for the provider.
pub async fn record_lost_responses(
    connection: &Connection,
    subscription_ids: &[&SubscriptionId],
) -> Result<(), Error> {
    let query = query!(RECORD_LOST_RESPONSES { subscription_ids });
    connection.run(query).await?;
    Ok(())
}

/// Writes the windows whose stored version is unchanged, and returns the ids of their
/// subscriptions.
pub async fn save_windows(
    connection: &Connection,
    changes: &[&WindowChange],
) -> Result<HashSet<SubscriptionId>, Error> {
    let baselines = column(changes, |change| change.window.baseline);
    let baseline_seconds = column(&baselines, |&baseline| Some(baseline?.seconds));
    let baseline_failures = column(&baselines, |&baseline| Some(baseline?.failures));
    let baseline_seconds_left =
        column(&baselines, |&baseline| Some(seconds_until(baseline?.until)));

    let rows = connection
        .rows(query!(SAVE_WINDOWS {
            subscription_ids: column(changes, |change| &change.subscription),
            versions: column(changes, |change| change.version),
            new_versions: column(changes, |change| change.new_version),
            sizes: column(changes, |change| change.window.size as i32),
            reasons: column(changes, |change| change.window.reason),
            baseline_seconds,
            baseline_failures,
            baseline_seconds_left,
            backoff_seconds: column(changes, |change| change.window.backoff.as_secs_f64()),
            backoff_seconds_left: column(changes, |change| pause_seconds_left(change)),
        }))
        .await?;
    Ok(rows.iter().map(|row| row.get("subscription_id")).collect())
}

/// Returns the rest of a window's pause, or None if it is not paused now.
fn pause_seconds_left(change: &WindowChange) -> Option<f64> {
    let seconds = seconds_until(change.window.backoff_until?);
    if seconds > 0.0 { Some(seconds) } else { None }
}

fn seconds_until(end: Instant) -> f64 {
    end.saturating_duration_since(Instant::now()).as_secs_f64()
}

/// A subscription that has had only failures recently.
#[derive(Debug, FromRow)]
pub struct FailingSubscription {
    pub name: String,
    /// The time since the first of these failures.
    pub seconds: f64,
}

/// Lists the 100 subscriptions that have been failing longest.
pub async fn list_longest_failing(
    connection: &Connection,
) -> Result<Vec<FailingSubscription>, Error> {
    connection.list(query!(FAILING)).await
}

/// Stores the alert `evaluation.stopped` if no inspector has checked for problems for ten minutes,
/// and the alert has not been raised yet. Returns true if it stored the alert.
pub async fn report_stopped_evaluation(
    connection: &Connection,
    public_url: Option<&str>,
) -> Result<bool, Error> {
    let event_id = ids::event_id(time::OffsetDateTime::now_utc());
    let query = query!(REPORT_STOPPED_EVALUATION {
        event_id,
        public_url
    });
    Ok(connection.row(query).await?.is_some())
}
