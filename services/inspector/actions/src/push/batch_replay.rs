//! Queues one batch of a bulk replay for a subscription (ADR 48).

use super::error::OperatorError;
use super::event_replay::{Candidate, lock_recipient, queue_events};
use super::recipients::Recipient;
use super::rights::{Action, authorize};
use super::store::statements::{
    BUSY_SUBSCRIPTIONS, CHECK_BATCH, END_BACKOFF, LAGGING_RECIPIENTS, LOCK_BATCH, REPLAY_RESULTS,
};
use hooks_core::db::{Connection, FromRow, notify_or_log, transaction};
use hooks_core::query;
use hooks_core::timing::day::Day;
use hooks_inspector_api::audit::AuditAction;
use hooks_inspector_api::bulk_replay::{
    BatchResults, BulkReplay, BusySubscription, ReplayedEvents, SubscriptionBatch,
};
use hooks_inspector_api::store::audit::{Actor, AuditEntry, record};
use serde_json::json;
use std::collections::HashMap;

/// Whether a subscription gets an event even without a replay.
#[derive(FromRow)]
struct EventStatus {
    sequence: i64,
    /// Whether the subscription has yet to reach the event.
    is_ahead: bool,
    /// Whether its delivery is pending or being sent.
    is_open: bool,
}

/// The last event that a subscription has reached.
#[derive(FromRow)]
struct Position {
    id: String,
    sequence: i64,
}

/// Queues events of one day, which must be sorted oldest first. Writes one audit row.
///
/// `reached` is where the subscription was when the replay began, if it was behind. It gets later
/// events anyway, so they are left alone even if it has caught up since.
///
/// # Errors
/// If the actor lacks the right, or the subscription was deleted or its filter changed meanwhile.
pub async fn replay_batch(
    db: &Connection,
    actor: &Actor,
    request: &BulkReplay,
    recipient: &Recipient,
    events: &[Candidate],
    reached: Option<i64>,
) -> Result<SubscriptionBatch, OperatorError> {
    if request.dry_run || events.is_empty() {
        return plan(db, request, recipient, events, reached).await;
    }

    let source = request.source.as_str();
    let action = if request.ignore_filter {
        Action::IgnoreFilter
    } else {
        Action::Deliveries(Some(source))
    };

    let result = transaction(db, async {
        lock_recipient(db, actor, recipient, action).await?;
        let mut result = plan(db, request, recipient, events, reached).await?;
        if result.queued.is_empty() {
            return Ok(result);
        }

        let query = query!(LOCK_BATCH {
            subscription_id: recipient.id,
            source,
            sequences: result.queued
        });
        db.run(query).await?;

        let mut events = events.to_vec();
        events.retain(|event| result.queued.binary_search(&event.sequence).is_ok());
        result.deliveries = queue_events(db, recipient, source, &events).await?;

        // Later batches respect a receiver that asks for a pause.
        if request.cursor.is_none() {
            db.run(query!(END_BACKOFF {
                subscription_id: recipient.id
            }))
            .await?;
        }

        record(db, actor, audit_entry(source, &result)).await?;
        Ok::<_, OperatorError>(result)
    })
    .await?;

    if !result.queued.is_empty() {
        notify_or_log(db, "!push").await;
    }
    Ok(result)
}

fn audit_entry(source: &str, result: &SubscriptionBatch) -> AuditEntry {
    let mut details = json!({
        "source": source,
        "first": result.queued.first(),
        "last": result.queued.last(),
    });
    if !result.ignored_filter.is_empty() {
        details["ignored_filter"] = json!(true);
        details["excluded_events"] = json!(result.ignored_filter);
    }

    AuditEntry::new(AuditAction::EventReplayMany, &result.id)
        .affected(result.queued.len() as i64)
        .details(details)
}

/// Decides what happens to each event.
async fn plan(
    db: &Connection,
    request: &BulkReplay,
    recipient: &Recipient,
    events: &[Candidate],
    reached: Option<i64>,
) -> Result<SubscriptionBatch, OperatorError> {
    let mut result = SubscriptionBatch::empty(recipient.id.clone());
    let Some(first) = events.first() else {
        return Ok(result);
    };

    let day = Day::containing(first.received_at);
    let sequences: Vec<i64> = events.iter().map(|event| event.sequence).collect();
    let day_start = day.start();
    let day_end = day.end();
    let query = query!(CHECK_BATCH {
        subscription_id: recipient.id,
        source: request.source,
        sequences,
        day_start,
        day_end
    });
    let rows: Vec<EventStatus> = db.list(query).await?;
    let statuses: HashMap<_, _> = rows.iter().map(|row| (row.sequence, row)).collect();

    for event in events {
        // An event without a status was erased or has expired.
        let Some(status) = statuses.get(&event.sequence) else {
            continue;
        };

        let was_ahead = reached.is_some_and(|reached| event.sequence > reached);
        // The subscription passes an excluded event without sending it.
        let is_sent_anyway = event.is_match && (status.is_ahead || was_ahead);

        if !event.is_match && !request.ignore_filter {
            result.filtered_out.push(event.sequence);
        } else if status.is_open {
            result.open.push(event.sequence);
        } else if is_sent_anyway {
            result.not_reached.push(event.sequence);
        } else {
            result.queued.push(event.sequence);
            if !event.is_match {
                result.ignored_filter.push(event.sequence);
            }
        }
    }
    Ok(result)
}

fn ids_of(recipients: &[Recipient]) -> Vec<&str> {
    recipients
        .iter()
        .map(|recipient| recipient.id.as_str())
        .collect()
}

/// Reads the positions of up to 20 recipients that have not reached `last_sequence`, by their id.
///
/// # Errors
/// If a statement fails.
pub async fn lagging_positions(
    db: &Connection,
    recipients: &[Recipient],
    source: &str,
    last_sequence: i64,
) -> Result<HashMap<String, i64>, OperatorError> {
    let subscription_ids = ids_of(recipients);
    let query = query!(LAGGING_RECIPIENTS {
        subscription_ids,
        source,
        last_sequence
    });

    let rows: Vec<Position> = db.list(query).await?;
    Ok(rows.into_iter().map(|row| (row.id, row.sequence)).collect())
}

/// Reads what each recipient has yet to try, including the source's events up to `newest`.
///
/// # Errors
/// If a statement fails.
pub async fn backlogs(
    db: &Connection,
    recipients: &[Recipient],
    source: &str,
    newest: i64,
) -> Result<Vec<BusySubscription>, OperatorError> {
    let subscription_ids = ids_of(recipients);
    let query = query!(BUSY_SUBSCRIPTIONS {
        subscription_ids,
        source,
        newest
    });
    Ok(db.list(query).await?)
}

/// Reads what has become of replayed events. Returns `None` if the subscription is gone.
///
/// # Errors
/// If the actor may not replay these events to the subscription.
pub async fn batch_results(
    db: &Connection,
    actor: &Actor,
    replayed: &ReplayedEvents,
) -> Result<Option<BatchResults>, OperatorError> {
    let action = Action::Deliveries(Some(&replayed.source));
    authorize(db, actor, &replayed.subscription, action).await?;

    let query = query!(REPLAY_RESULTS {
        subscription_id: replayed.subscription,
        source: replayed.source,
        sequences: replayed.events
    });
    let mut rows: Vec<BatchResults> = db.list(query).await?;
    Ok(rows.pop())
}
