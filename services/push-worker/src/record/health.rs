//! Tracks the health of receivers and reports failures on `hooks.system`. This happens after
//! attempts are recorded, in separate transactions, so nothing here may be needed to keep a
//! promise: the schema counts a failure for its alert, and disables a subscription, together with
//! the failure (`after_failure`).

use crate::attempt::config::LiveConfig;
use crate::attempt::job::FinishedAttempt;
use crate::store::{self, ClaimedDelivery, Health, LastFailure, Receipt};
use crate::work::list::WorkList;
use hooks_core::config::SYSTEM_SOURCE;
use hooks_core::db::{Connection, Pool, StoreError, notify_or_log};
use hooks_core::event::delivery::{FailureReason, SubscriptionId};
use hooks_core::telemetry::logging::target;
use hooks_http1::destination::origin;
use hooks_push_api::{ErrorKind, Outcome, backlog};
use serde_json::{Value, json};
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::mpsc;

/// The type of the event about deliveries that failed permanently.
pub const DELIVERY_FAILED: &str = "delivery.failed";
/// The type of the event about a subscription that the worker disabled.
pub const SUBSCRIPTION_DISABLED: &str = "subscription.disabled";

/// The shortest time between updates. Each locks cursor rows, for which claims then wait.
const UPDATE_INTERVAL: Duration = Duration::from_millis(50);
/// How often to check for failures that were counted but not reported yet.
const REPORT_INTERVAL: Duration = Duration::from_secs(20);
/// The maximum number of updates in one transaction. After a full batch, the next follows without a
/// pause.
const MAX_BATCH: usize = 1000;

/// The result of a delivery, as far as it matters for the health of the receiver and for reports.
#[derive(Debug, Clone)]
pub struct HealthUpdate {
    subscription: SubscriptionId,
    source: String,
    /// None if the update says nothing about the receiver.
    outcome: Option<Outcome>,
    last_failure: LastFailure,
    /// The details for `hooks.system`, if the delivery has failed permanently.
    failure_details: Option<Value>,
}

impl HealthUpdate {
    /// Creates the update for an attempt. Returns None if nothing changes, because a healthy
    /// receiver accepted the event.
    pub fn new(attempt: &FinishedAttempt, receipt: &Receipt) -> Option<Self> {
        let claim = &attempt.claim;
        let result = &attempt.record.result;
        if result.is_success() && attempt.was_healthy {
            return None;
        }

        // An erasure reaches neither logs nor alerts, so only the delivery stores a script's
        // message (invariant "erased events stay erased").
        let error = if result.is_script_error {
            Some(format!("the script failed on delivery {}", claim.id))
        } else {
            result.error.clone()
        };
        // A 410 may concern only its event, and has its own rule (`after_failure`).
        let outcome = if result.outcome == Outcome::Gone || is_caused_by_event(attempt) {
            None
        } else {
            Some(result.outcome)
        };
        let failure_details = if receipt.has_failed {
            failure_details(attempt, error.as_deref())
        } else {
            None
        };

        Some(Self {
            subscription: claim.subscription.clone(),
            source: claim.source.clone(),
            outcome,
            failure_details,
            last_failure: LastFailure {
                status: result.status,
                error,
                is_down: result.is_receiver_down(),
                retry_after: result.retry_after,
            },
        })
    }

    /// Creates the update for a delivery that failed without a request.
    pub fn unsent_failure(claim: &ClaimedDelivery, reason: FailureReason) -> Self {
        let details = json!({
            "delivery_id": claim.id,
            "source": claim.source,
            "sequence": claim.sequence,
            "reason": reason,
        });

        Self {
            subscription: claim.subscription.clone(),
            source: claim.source.clone(),
            outcome: None,
            last_failure: LastFailure::default(),
            failure_details: Some(details),
        }
    }
}

/// Describes a permanent failure for `hooks.system`. Returns None after any other attempt.
fn failure_details(attempt: &FinishedAttempt, error: Option<&str>) -> Option<Value> {
    let reason = attempt.record.verdict.failure()?;
    let claim = &attempt.claim;
    let result = &attempt.record.result;

    Some(json!({
        "delivery_id": claim.id,
        "source": claim.source,
        "sequence": claim.sequence,
        "reason": reason,
        "attempts": claim.attempts + i32::from(result.sent),
        "outcome": result.outcome,
        "status": result.status,
        "error": error,
        "url": origin(&attempt.subscription.settings.url),
    }))
}

/// Whether a delivery fails again after the receiver's recovery, although the receiver accepts
/// others.
///
/// If that counted as a new outage, each good event would cause another alert and give the delivery
/// another cycle, without end.
fn is_caused_by_event(attempt: &FinishedAttempt) -> bool {
    let claim = &attempt.claim;
    let result = &attempt.record.result;

    let was_restarted_by_recovery = claim.attempts > claim.retry_budget_used && !claim.replayed;
    // With a known kind of network error, the event has not reached the handler.
    let has_reached_handler = result.error_kind.is_none_or(ErrorKind::follows_request);
    let has_failed_in_handler = result.sent && !result.is_success() && has_reached_handler;

    attempt.was_healthy && was_restarted_by_recovery && has_failed_in_handler
}

/// Stores health updates and reports failed deliveries.
#[derive(Debug)]
pub struct HealthTracker {
    pub pool: Pool,
    pub config: LiveConfig,
    pub work: Arc<WorkList>,
}

/// Applies updates until all senders are dropped.
pub async fn run(tracker: HealthTracker, mut updates: mpsc::Receiver<HealthUpdate>) {
    let mut inbox = Vec::new();
    let mut report_due = tokio::time::interval(REPORT_INTERVAL);

    loop {
        tokio::select! {
            count = updates.recv_many(&mut inbox, MAX_BATCH) => {
                if count == 0 {
                    return;
                }

                let batch = std::mem::take(&mut inbox);
                if let Err(error) = apply(&tracker, batch).await {
                    log::warn!("cannot update the health of receivers or report failures: {error}");
                }
                if count < MAX_BATCH {
                    tokio::time::sleep(UPDATE_INTERVAL).await;
                }
            }
            _ = report_due.tick() => {
                if let Err(error) = report_suppressed(&tracker.pool, &tracker.config).await {
                    log::debug!("cannot report earlier failures, trying again later: {error}");
                }
            }
        }
    }
}

/// Stores the health of the receivers in a batch, and reports its failed deliveries.
async fn apply(tracker: &HealthTracker, batch: Vec<HealthUpdate>) -> Result<(), StoreError> {
    let connection = tracker.pool.get().await?;
    update_health(tracker, &connection, &batch).await?;

    let mut has_new_event = false;
    for group in group_failures(&batch) {
        has_new_event |= report_failures(&tracker.config, &connection, &group).await?;
    }
    if has_new_event {
        notify_or_log(&connection, SYSTEM_SOURCE).await;
    }
    drop(connection);

    // Any failure may have disabled its subscription.
    let has_failure = batch
        .iter()
        .any(|update| update.outcome != Some(Outcome::Succeeded));
    if has_failure {
        report_suppressed(&tracker.pool, &tracker.config).await?;
    }
    Ok(())
}

/// Stores the health of receivers, and sends the backlog of those whose outage has ended.
async fn update_health(
    tracker: &HealthTracker,
    connection: &Connection,
    batch: &[HealthUpdate],
) -> Result<(), StoreError> {
    let health = health_by_subscription(batch);
    if health.is_empty() {
        return Ok(());
    }

    let disable_after = tracker.config.current().push.disable_after;
    let ended_outages = store::update_health(connection, disable_after, &health).await?;

    for (subscription, outage) in ended_outages {
        let deliveries = backlog::end_outage(connection, &subscription, outage).await?;
        if deliveries > 0 {
            log::info!(
                subscription = subscription.as_str(), deliveries;
                "the receiver has recovered, sending its backlog"
            );
        }

        tracker.work.add(&subscription);
        notify_or_log(connection, "!push").await;
    }
    Ok(())
}

/// Summarises the results for each subscription. Their order matters, because a success resets the
/// failures.
fn health_by_subscription(batch: &[HealthUpdate]) -> Vec<(SubscriptionId, Health)> {
    let mut by_subscription: BTreeMap<&SubscriptionId, Health> = BTreeMap::new();
    for update in batch {
        let Some(outcome) = update.outcome else {
            continue;
        };

        let health = by_subscription.entry(&update.subscription).or_default();
        if outcome == Outcome::Succeeded {
            *health = Health {
                succeeded: true,
                ..Health::default()
            };
        } else {
            let retry_after = health.last.retry_after.max(update.last_failure.retry_after);
            health.last = LastFailure {
                retry_after,
                ..update.last_failure.clone()
            };
            health.failures += 1;
        }
    }

    by_subscription
        .into_iter()
        .map(|(id, health)| (id.clone(), health))
        .collect()
}

/// The deliveries of one subscription and source that have failed permanently in a batch.
struct FailureGroup<'a> {
    subscription: &'a SubscriptionId,
    source: &'a str,
    count: i32,
    last_details: &'a Value,
}

fn group_failures(batch: &[HealthUpdate]) -> Vec<FailureGroup<'_>> {
    let mut groups = BTreeMap::new();
    for update in batch {
        let Some(details) = &update.failure_details else {
            continue;
        };

        let key = (&update.subscription, &update.source);
        let group = groups.entry(key).or_insert(FailureGroup {
            subscription: &update.subscription,
            source: &update.source,
            count: 0,
            last_details: details,
        });
        group.count += 1;
        group.last_details = details;
    }
    groups.into_values().collect()
}

/// Reports failed deliveries in the log and on `hooks.system`. Returns true if it stored an event.
async fn report_failures(
    config: &LiveConfig,
    connection: &Connection,
    group: &FailureGroup<'_>,
) -> Result<bool, StoreError> {
    let FailureGroup {
        subscription,
        source,
        count,
        last_details,
    } = *group;
    log::warn!(
        target: target::DELIVERIES_FAILED,
        subscription = subscription.as_str(), source, count, last:% = last_details;
        "deliveries failed"
    );

    // A report about a failed alert would cause the next failure.
    if source == SYSTEM_SOURCE {
        return Ok(false);
    }

    let config = config.current();
    let public_url = config.public_url.as_deref();
    let sequence = store::announce(
        connection,
        subscription,
        DELIVERY_FAILED,
        Some(last_details),
        public_url,
    )
    .await?;
    Ok(sequence.is_some())
}

/// Stores the reports that were only counted so far, if their rate limit allows that now.
async fn report_suppressed(pool: &Pool, config: &LiveConfig) -> Result<(), StoreError> {
    let connection = pool.get().await?;

    let mut has_new_event = false;
    for notice in store::suppressed(&connection).await? {
        let sequence = store::announce(
            &connection,
            &notice.subscription,
            &notice.kind,
            None,
            config.current().public_url.as_deref(),
        )
        .await?;
        if sequence.is_none() {
            continue;
        }

        has_new_event = true;
        if notice.kind == SUBSCRIPTION_DISABLED {
            log::warn!(
                target: target::SUBSCRIPTION_DISABLED,
                subscription = notice.subscription.as_str(),
                reason = notice.reason.unwrap_or_default();
                "subscription disabled"
            );
        }
    }

    if has_new_event {
        notify_or_log(&connection, SYSTEM_SOURCE).await;
    }
    Ok(())
}
