//! Cancels any number of deliveries, as a [bulk action](super::bulk_action).

use super::bulk_action::{self, ActionKey, NewStep, Run, Step};
use super::cancelling::{audit_entry, cancel};
use super::deliveries::{CANCELLABLE, backlog};
use super::error::OperatorError;
use super::rights::{OperatorAction, authorize};
use super::store::deliveries::{CancelScope, plan_cancel};
use super::store::statements::{END_FAILING, LIST_CANCEL, NOTE_CANCELLATION, SKIP_BACKLOG};
use super::subscriptions::{self, waiting};
use super::transaction::lock;
use crate::store::audit::{Actor, AuditEntry, record};
use hooks_core::event::delivery::{DeliveryId, DeliveryState, SubscriptionId};
use hooks_inspector_api::audit::AuditAction;
use hooks_inspector_api::push::Delivery;
use hooks_postgres::{Connection, query};
use serde::{Deserialize, Serialize};
use std::time::Instant;
use time::OffsetDateTime;

/// Selects what to cancel.
#[derive(Debug, Default)]
pub struct CancelSelection {
    /// Whose deliveries to cancel. Each subscription may appear only once.
    pub subscriptions: Vec<SelectedSubscription>,
    /// Pending, failed, or both.
    pub states: Vec<DeliveryState>,
    /// Only events received at or after this time.
    pub from: Option<OffsetDateTime>,
    /// Only events received before this time.
    pub until: Option<OffsetDateTime>,
    /// See [`CancelScope::retrying`].
    pub retrying: Option<bool>,
}

/// One subscription of a [`CancelSelection`].
#[derive(Debug)]
pub struct SelectedSubscription {
    /// Id of the subscription.
    pub id: SubscriptionId,
    /// Only events of this source.
    pub source: Option<String>,
    /// Whether to skip the events that it has not reached yet, too.
    pub with_backlog: bool,
}

/// What a cancellation would do.
#[derive(Debug, Default)]
pub struct CancelForecast {
    /// The number of deliveries and unreached events. Counting stops at 10,001 for each
    /// subscription and state.
    pub count: i64,
    /// How many of them are given up.
    pub given_up: i64,
    /// When the oldest event with a delivery was received.
    pub oldest: Option<OffsetDateTime>,
    /// When the newest one was.
    pub newest: Option<OffsetDateTime>,
}

impl CancelForecast {
    /// The forecast for [`start_for`].
    pub fn of(deliveries: &[Delivery]) -> Self {
        let times = || deliveries.iter().map(|delivery| delivery.received_at.0);
        let states = deliveries.iter().map(|delivery| delivery.state);
        let given_up = states.filter(|state| *state == DeliveryState::Failed);

        Self {
            count: deliveries.len() as i64,
            given_up: given_up.count() as i64,
            oldest: times().min(),
            newest: times().max(),
        }
    }
}

/// What a cancellation has done so far.
#[derive(Debug)]
pub struct CancelSummary {
    /// The number of deliveries and unreached events that it has cancelled.
    pub cancelled: i64,
    /// How many of the selected deliveries it has not reached yet.
    pub remaining: i64,
}

#[derive(Debug, Serialize, Deserialize)]
struct CancelSettings {
    /// A listed delivery is cancelled if it is in one of these states when its step is done.
    states: Vec<DeliveryState>,
    /// How many unreached events were skipped when the action began.
    skipped: i64,
}

/// The deliveries of a step, as list_cancel.sql writes them.
#[derive(Debug, Serialize, Deserialize)]
struct CancelWork {
    /// The source for which the step needs rights. `None` stands for every source.
    source: Option<String>,
    ids: Vec<DeliveryId>,
}

/// Counts what a cancellation would affect.
///
/// # Errors
/// If a statement fails.
pub async fn plan(
    db: &Connection,
    selection: &CancelSelection,
) -> Result<CancelForecast, OperatorError> {
    let mut forecast = CancelForecast::default();
    let deadline = waiting::deadline();

    for subscription in &selection.subscriptions {
        if subscription.with_backlog {
            forecast.count += count_unreached(db, &subscription.id, deadline).await?;
        }

        let scope = CancelScope {
            subscription_id: &subscription.id,
            source: subscription.source.as_deref(),
            from: selection.from,
            until: selection.until,
            retrying: selection.retrying,
        };
        for &state in &selection.states {
            let plan = plan_cancel(db, scope, state).await?;
            if state == DeliveryState::Failed {
                forecast.given_up += plan.count;
            }
            forecast.count += plan.count;
            forecast.oldest = [forecast.oldest, plan.oldest].into_iter().flatten().min();
            forecast.newest = forecast.newest.max(plan.newest);
        }
    }
    Ok(forecast)
}

/// Fixes which deliveries a cancellation is for, unless another request has done so.
///
/// Backlogs are skipped at once, because a worker could otherwise turn them into deliveries that
/// the action has not listed.
///
/// # Errors
/// If the action was started by a different request, or the actor may not skip a backlog.
pub async fn start(
    db: &Connection,
    actor: &Actor,
    key: &ActionKey,
    selection: &CancelSelection,
    step_size: i64,
) -> Result<(), OperatorError> {
    // Cursor rows are locked in the order of their ids.
    let mut subscriptions = Vec::from_iter(&selection.subscriptions);
    subscriptions.sort_by(|a, b| a.id.as_str().cmp(b.id.as_str()));

    bulk_action::start(db, key, async {
        let deadline = waiting::deadline();
        let mut skipped = 0;
        let mut subscription_ids = Vec::new();
        let mut sources = Vec::new();
        for subscription in &subscriptions {
            if subscription.with_backlog {
                skipped += skip_backlog(db, actor, &subscription.id, deadline).await?;
            }
            subscription_ids.push(subscription.id.as_str());
            sources.push(subscription.source.as_deref());
        }

        let steps = db
            .run(query!(LIST_CANCEL {
                action_id: key.id,
                step_size,
                subscription_ids,
                sources,
                states: selection.states,
                from: selection.from,
                until: selection.until,
                retrying: selection.retrying
            }))
            .await?;

        // A cancellation that matches nothing still gets an audit row.
        if steps == 0
            && skipped == 0
            && let [subscription] = &subscriptions[..]
        {
            record(db, actor, audit_entry(&subscription.id, &[])).await?;
        }

        let states = selection.states.clone();
        Ok(CancelSettings { states, skipped })
    })
    .await
}

/// As [`start`], for these deliveries, which must fit into one step.
///
/// # Errors
/// If the action was started by a different request.
pub async fn start_for(
    db: &Connection,
    key: &ActionKey,
    mut deliveries: Vec<Delivery>,
) -> Result<(), OperatorError> {
    deliveries.sort_by_key(|delivery| {
        let subscription = delivery.subscription_id.to_string();
        (subscription, delivery.source.clone())
    });

    let mut steps = Vec::new();
    let is_same_step =
        |a: &Delivery, b: &Delivery| a.subscription_id == b.subscription_id && a.source == b.source;
    for group in deliveries.chunk_by(is_same_step) {
        steps.push(NewStep {
            subscription: group[0].subscription_id.clone(),
            size: group.len(),
            work: CancelWork {
                source: Some(group[0].source.clone()),
                ids: group.iter().map(|delivery| delivery.id.clone()).collect(),
            },
        });
    }

    bulk_action::start(db, key, async {
        bulk_action::insert_steps(db, key, &steps).await?;
        let states = CANCELLABLE.to_vec();
        Ok(CancelSettings { states, skipped: 0 })
    })
    .await
}

/// Counts the events that a subscription has not reached, without those that its filter excludes.
/// Events that were not filtered by the deadline count too.
async fn count_unreached(
    db: &Connection,
    subscription_id: &SubscriptionId,
    deadline: Instant,
) -> Result<i64, OperatorError> {
    if backlog(db, subscription_id).await? == 0 {
        return Ok(0);
    }

    let subscription = subscriptions::show(db, subscription_id).await?;
    let count = waiting::matching(db, &subscription, deadline).await?;
    Ok(count.events + count.unchecked)
}

/// Skips the events that a subscription has not reached, so that they get no delivery. Returns
/// their number.
async fn skip_backlog(
    db: &Connection,
    actor: &Actor,
    subscription_id: &SubscriptionId,
    deadline: Instant,
) -> Result<i64, OperatorError> {
    lock(db, subscription_id).await?;
    authorize(db, actor, subscription_id, OperatorAction::SkipBacklog).await?;

    let count = count_unreached(db, subscription_id, deadline).await?;
    db.run(query!(SKIP_BACKLOG { subscription_id })).await?;

    if count > 0 {
        db.run(query!(NOTE_CANCELLATION { subscription_id }))
            .await?;
        db.run(query!(END_FAILING { subscription_id })).await?;

        let entry = AuditEntry::new(AuditAction::DeliveryCancelMany, subscription_id);
        record(db, actor, entry.affected(count)).await?;
    }
    Ok(count)
}

/// Does the next steps of a cancellation, each with its audit row, and returns what all its steps
/// have done so far.
///
/// # Errors
/// If the actor lacks the rights. Earlier steps stay committed.
pub async fn advance(
    db: &Connection,
    actor: &Actor,
    key: &ActionKey,
    deadline: Option<Instant>,
) -> Result<CancelSummary, OperatorError> {
    let mut run = Run::<CancelSettings>::open(db, key, deadline).await?;
    while let Some(step) = run.next_step(db).await? {
        cancel_step(db, actor, &run.settings, &step).await?;
    }

    let progress = run.progress::<i64>(db).await?;
    Ok(CancelSummary {
        cancelled: progress.settings.skipped + progress.results.iter().sum::<i64>(),
        remaining: progress.remaining,
    })
}

async fn cancel_step(
    db: &Connection,
    actor: &Actor,
    settings: &CancelSettings,
    step: &Step<CancelWork>,
) -> Result<(), OperatorError> {
    let subscription_id = &step.subscription;

    let work = async {
        let count = cancel(db, actor, subscription_id, &step.work.ids, &settings.states).await?;
        if step.is_last {
            db.run(query!(END_FAILING { subscription_id })).await?;
        }
        Ok(count)
    };
    let action = OperatorAction::Deliveries(step.work.source.as_deref());
    step.commit(db, actor, action, step.remaining(), work).await
}
