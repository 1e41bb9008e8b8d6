//! Retries any number of deliveries, as a [bulk action](super::bulk_action).
//!
//! A retry makes each failed or waiting delivery due now, and ends its subscription's backoff. The
//! delivery restarts its retry schedule, and keeps its history. One that has been tried since the
//! action began is left alone, because its receiver has just had it.
//!
//! With `debounce`, there are two exceptions, unless the filter lists deliveries by id. A delivery
//! that only waits for the debounce period is skipped, and a failed delivery is marked as replaced
//! if its ordering key has a newer event.

mod failed;
mod filter;
mod plan;
mod summary;

pub use filter::BulkFilter;
pub use plan::plan;
pub use summary::RetrySummary;

use super::bulk_action::{self, ActionKey, Run, Step};
use super::error::OperatorError;
use super::recipients::Recipient;
use super::rights::OperatorAction;
use super::store::statements::{END_BACKOFF, LIST_RETRY, NOT_TRIED_SINCE, RETRY_WAITING};
use crate::store::audit::{Actor, AuditEntry, record};
use failed::FailedDeliveries;
use hooks_core::event::delivery::{DeliveryId, DeliveryState};
use hooks_inspector_api::audit::AuditAction;
use hooks_inspector_api::push::StateFilter;
use hooks_postgres::{Connection, query};
use serde::{Deserialize, Serialize};
use serde_json::json;
use std::time::{Duration, Instant};
use summary::{QueuedEvent, StepResult};

/// How long a dry run or a step may spend reading events to apply a changed filter or ordering key
/// to them. The time is short because a user is waiting.
const CHECK_TIME: Duration = Duration::from_secs(3);

/// What the steps need to know about the filter.
#[derive(Debug, Serialize, Deserialize)]
struct RetrySettings {
    /// Whether failed deliveries are left out if the subscription's filter now excludes them.
    skips_excluded: bool,
    /// Whether the deliveries were selected by their ids.
    is_by_id: bool,
    status: Option<i32>,
    cause: Option<String>,
}

/// The deliveries of a step, as list_retry.sql writes them.
#[derive(Deserialize)]
struct RetryWork {
    state: DeliveryState,
    source: Option<String>,
    ids: Vec<DeliveryId>,
    tries: Vec<i32>,
}

/// Fixes which deliveries a retry is for, unless another request has done so. Retries nothing.
///
/// # Errors
/// [`OperatorError::ActionMismatch`] if the action was started by a different request.
pub async fn start(
    db: &Connection,
    actor: &Actor,
    key: &ActionKey,
    filter: &BulkFilter,
    step_size: i64,
) -> Result<(), OperatorError> {
    bulk_action::start(db, key, async {
        let settings = RetrySettings {
            skips_excluded: filter.operator_sources.is_some(),
            is_by_id: filter.ids.is_some(),
            status: filter.status,
            cause: filter.cause_text(),
        };

        let steps = db
            .run(query!(LIST_RETRY {
                action_id: key.id,
                step_size,
                subscription_id: filter.subscription,
                source: filter.source,
                from: filter.from,
                until: filter.until,
                last_status: filter.status,
                ids: filter.ids,
                states: filter.state.map(StateFilter::states),
                within_sources: filter.operator_sources,
                retrying: filter.retrying(),
                cause: settings.cause,
                error_key: filter.error_key(),
                excluded_keys: filter.excluded_keys()
            }))
            .await?;

        // A retry that matches nothing still gets an audit row.
        if steps == 0 {
            let subject = filter.subscription.as_deref().unwrap_or("deliveries");
            record(db, actor, audit_entry(subject, &settings, &[])).await?;
        }
        Ok(settings)
    })
    .await
}

/// Does the next steps of a retry, and returns what all its steps have done so far. Each step has
/// its own audit row, so the log is complete even if the action is interrupted.
///
/// # Errors
/// If the actor lacks the rights, or an ordering key changes at this moment. Earlier steps stay
/// committed.
pub async fn advance(
    db: &Connection,
    actor: &Actor,
    key: &ActionKey,
    deadline: Option<Instant>,
) -> Result<RetrySummary, OperatorError> {
    let mut run = Run::<RetrySettings>::open(db, key, deadline).await?;
    while let Some(step) = run.next_step::<RetryWork>(db).await? {
        if step.work.state == DeliveryState::Failed {
            retry_failed(db, actor, &run.settings, &step).await?;
        } else {
            retry_waiting(db, actor, &run.settings, &step).await?;
        }
    }

    let progress = run.progress(db).await?;
    let mut summary = RetrySummary {
        remaining: progress.remaining,
        ..RetrySummary::default()
    };
    for result in progress.results {
        summary.add(result);
    }
    Ok(summary)
}

async fn retry_waiting(
    db: &Connection,
    actor: &Actor,
    settings: &RetrySettings,
    step: &Step<RetryWork>,
) -> Result<(), OperatorError> {
    let subscription_id = &step.subscription;
    let count = step.remaining();

    let retry = async {
        let ids = not_tried_since(db, step, count).await?;
        let queued: Vec<QueuedEvent> = db.list(query!(RETRY_WAITING { ids })).await?;
        db.run(query!(END_BACKOFF { subscription_id })).await?;

        record(db, actor, audit_entry(subscription_id, settings, &queued)).await?;
        Ok(StepResult::new(subscription_id, step.work.state, queued, 0))
    };
    let action = OperatorAction::Deliveries(step.work.source.as_deref());
    step.commit(db, actor, action, count, retry).await
}

async fn retry_failed(
    db: &Connection,
    actor: &Actor,
    settings: &RetrySettings,
    step: &Step<RetryWork>,
) -> Result<(), OperatorError> {
    let subscription_id = &step.subscription;
    let Some(recipient) = Recipient::find_optional(db, subscription_id).await? else {
        return step.skip(db).await;
    };

    let ids = &step.work.ids[step.done()..];
    let mut failed = FailedDeliveries::read(db, settings, recipient, ids).await?;
    let count = failed.covered;

    let retry = async {
        failed.check_key_rule(db).await?;

        let replaced = failed.replace_older(db).await?;
        if replaced > 0 {
            let entry = AuditEntry::new(AuditAction::DeliveryCancelMany, subscription_id)
                .affected(replaced)
                .details(json!({"replaced": true}));
            record(db, actor, entry).await?;
        }

        let ids = not_tried_since(db, step, count).await?;
        let queued = failed.retry(db, ids).await?;
        if !queued.is_empty() {
            db.run(query!(END_BACKOFF { subscription_id })).await?;
        }
        if !queued.is_empty() || replaced == 0 {
            record(db, actor, audit_entry(subscription_id, settings, &queued)).await?;
        }

        let state = step.work.state;
        Ok(StepResult::new(subscription_id, state, queued, replaced))
    };
    let action = OperatorAction::Deliveries(step.work.source.as_deref());
    step.commit(db, actor, action, count, retry).await
}

/// Those of the step's next `count` deliveries that have not been tried since the action began.
async fn not_tried_since(
    db: &Connection,
    step: &Step<RetryWork>,
    count: usize,
) -> Result<Vec<DeliveryId>, OperatorError> {
    let ids = &step.work.ids[step.done()..][..count];
    let tries = &step.work.tries[step.done()..][..count];
    Ok(db.column(query!(NOT_TRIED_SINCE { ids, tries })).await?)
}

fn audit_entry(subject: &str, settings: &RetrySettings, queued: &[QueuedEvent]) -> AuditEntry {
    let name = |event: &QueuedEvent| format!("{}/{}", event.source, event.sequence);
    let details = json!({
        "first": queued.iter().min_by_key(|event| event.sequence).map(name),
        "last": queued.iter().max_by_key(|event| event.sequence).map(name),
        "status": settings.status,
        "cause": settings.cause,
    });

    AuditEntry::new(AuditAction::DeliveryRetry, subject)
        .affected(queued.len() as i64)
        .details(details)
}
