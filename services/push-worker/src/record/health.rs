//! Tracks the health of receivers, and reports failed deliveries and disabled subscriptions as
//! events on `hooks.system`.
//!
//! This runs in separate transactions after the attempts are recorded, so a crash can lose an
//! update. Whatever must not be lost is done by the trigger `after_failure` instead, in the
//! transaction that gives up a delivery: it counts the failure for the alert, and disables the
//! subscription if the receiver is gone or order must be kept.

use crate::attempt::config::LiveConfig;
use crate::attempt::job::FinishedAttempt;
use crate::store::{self, ClaimedDelivery, HealthSummary, LastFailure, Receipt};
use crate::work::list::WorkList;
use hooks_core::config::SYSTEM_SOURCE;
use hooks_core::db::notify_or_log;
use hooks_core::db::reschedule;
use hooks_core::event::delivery::{FailureReason, SubscriptionId};
use hooks_core::service::logging::target;
use hooks_http1::destination::origin;
use hooks_postgres::{Connection, Pool, StoreError};
use hooks_push_api::{ErrorKind, Outcome};
use serde_json::{Value, json};
use std::collections::{BTreeMap, HashMap};
use std::sync::Arc;
use std::time::{Duration, Instant};
use tokio::sync::mpsc;

/// The type of the event about deliveries that failed permanently.
pub const DELIVERY_FAILED: &str = "delivery.failed";
/// The type of the event about a subscription that the worker disabled.
pub const SUBSCRIPTION_DISABLED: &str = "subscription.disabled";

/// The pause between updates, because each update locks cursor rows that claims need too.
const UPDATE_INTERVAL: Duration = Duration::from_millis(50);
/// How often to check for failures that were counted but not announced yet.
const REPORT_INTERVAL: Duration = Duration::from_secs(20);
/// The maximum number of updates in one transaction. After a full batch, the next follows without a
/// pause.
const MAX_BATCH: usize = 1000;

/// The result of a delivery, as far as it matters for the health of the receiver and for reports.
#[derive(Debug, Clone)]
pub struct HealthUpdate {
    subscription: SubscriptionId,
    source: String,
    /// The outcome of the attempt, or None if it says nothing about the receiver's health.
    outcome: Option<Outcome>,
    last_failure: LastFailure,
    /// The details for `hooks.system`, if the delivery has failed permanently.
    failure_details: Option<Value>,
    /// Whether the receiver has accepted the event, but responded with an action for the provider.
    has_lost_action: bool,
}

/// When each subscription last failed in this worker, until it succeeds again.
///
/// Health is stored a moment after its attempt, so a claim in between still finds the subscription
/// healthy. Its success would count as no change, and the subscription would then stay failing.
#[derive(Debug, Default)]
pub struct LastFailures(HashMap<SubscriptionId, Instant>);

impl LastFailures {
    /// Creates the update for an attempt. Returns None if nothing changes, because a healthy
    /// receiver accepted the event.
    pub fn update_for(
        &mut self,
        attempt: &FinishedAttempt,
        receipt: &Receipt,
    ) -> Option<HealthUpdate> {
        let subscription = &attempt.claim.subscription;
        let failed_at = self.0.get(subscription);
        let follows_failure = failed_at.is_some_and(|at| *at <= attempt.claim_began);
        let update = HealthUpdate::new(attempt, receipt, attempt.was_healthy && !follows_failure)?;

        match update.outcome {
            Some(Outcome::Succeeded) => self.0.remove(subscription),
            Some(_) => self.0.insert(subscription.clone(), attempt.ended_at),
            None => None,
        };
        Some(update)
    }
}

impl HealthUpdate {
    fn new(attempt: &FinishedAttempt, receipt: &Receipt, was_healthy: bool) -> Option<Self> {
        let claim = &attempt.claim;
        let result = &attempt.record.result;
        let stays_healthy = result.is_success() && was_healthy;
        if stays_healthy && !result.has_lost_action {
            return None;
        }

        // A script's error message can quote the event, and an erasure cannot remove it from logs
        // or alerts. So only the delivery stores that message (invariant
        // "erased events stay erased").
        let error = if result.is_script_error {
            Some(format!("the script failed on delivery {}", claim.id))
        } else {
            result.error.clone()
        };
        // A 410 may concern only its event, so it does not count against the receiver's health. The
        // trigger `after_failure` handles a series of them.
        let concerns_only_event = result.outcome == Outcome::Gone || is_caused_by_event(attempt);
        let outcome = if stays_healthy || concerns_only_event {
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
            has_lost_action: result.has_lost_action,
            last_failure: LastFailure {
                status: result.status,
                error,
                is_down: result.is_receiver_down(),
                retry_after: result.retry_after,
            },
        })
    }

    /// Creates the update for a delivery that was given up without a request, because its event had
    /// expired or it had lost too many claims.
    pub fn failed_without_request(claim: &ClaimedDelivery, reason: FailureReason) -> Self {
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
            has_lost_action: false,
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

/// Whether the event, and not the receiver, is to blame for this failure: the delivery got a new
/// retry budget when the receiver recovered, and fails again although the receiver is healthy.
///
/// Such a failure must not count as a new outage. Otherwise the next successful event would end
/// that outage, cause another alert and give the delivery yet another budget, without end.
fn is_caused_by_event(attempt: &FinishedAttempt) -> bool {
    let claim = &attempt.claim;
    let result = &attempt.record.result;

    let was_restarted_by_recovery = claim.attempts > claim.retry_budget_used && !claim.replayed;
    // Most kinds of network error, such as a refused connection, mean that the handler never saw
    // the event.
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
                if let Err(error) = announce_pending_notices(&tracker.pool, &tracker.config).await {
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
        has_new_event |= announce_failures(&tracker.config, &connection, &group).await?;
    }
    if has_new_event {
        notify_or_log(&connection, SYSTEM_SOURCE).await;
    }

    let with_lost_action: Vec<&SubscriptionId> = batch
        .iter()
        .filter(|update| update.has_lost_action)
        .map(|update| &update.subscription)
        .collect();
    if !with_lost_action.is_empty() {
        store::record_lost_responses(&connection, &with_lost_action).await?;
    }
    drop(connection);

    // Any failure may have disabled its subscription, which should be announced at once.
    let has_failure = batch
        .iter()
        .any(|update| update.outcome != Some(Outcome::Succeeded) && !update.has_lost_action);
    if has_failure {
        announce_pending_notices(&tracker.pool, &tracker.config).await?;
    }
    Ok(())
}

/// Stores the health of receivers. If an outage has ended, makes the deliveries that it held up
/// due.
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
        let deliveries = reschedule::end_outage(connection, &subscription, outage).await?;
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

/// Summarises the updates of each subscription. The order of the updates matters, because a success
/// resets the count of failures.
fn health_by_subscription(batch: &[HealthUpdate]) -> Vec<(SubscriptionId, HealthSummary)> {
    let mut by_subscription: BTreeMap<&SubscriptionId, HealthSummary> = BTreeMap::new();
    for update in batch {
        let Some(outcome) = update.outcome else {
            continue;
        };

        let health = by_subscription.entry(&update.subscription).or_default();
        if outcome == Outcome::Succeeded {
            *health = HealthSummary {
                succeeded: true,
                ..HealthSummary::default()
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

/// Logs given-up deliveries, and announces them in a system event. Returns true if it stored that
/// event.
async fn announce_failures(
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

    // Never raise an alert about a failed alert, because its delivery could fail too, and so on.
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

/// Stores system events for the given-up deliveries and disabled subscriptions that the database
/// has counted but not announced yet, as far as the rate limit for system events allows.
async fn announce_pending_notices(pool: &Pool, config: &LiveConfig) -> Result<(), StoreError> {
    let connection = pool.get().await?;

    let mut has_new_event = false;
    for notice in store::list_suppressed_notices(&connection).await? {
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
