//! Queues one batch of a replay for a *recipient*, which is a subscription that the events are
//! replayed to (docs/design/delivery.md#bulk-replay).

use super::bulk_action::{self, ActionKey, NewStep, Progress, Run, Step};
use super::error::OperatorError;
use super::recipients::{EventAddress, ExaminedEvent, Recipient};
use super::rights::{OperatorAction, authorize};
use super::store::statements::{
    BUSY_SUBSCRIPTIONS, CHECK_BATCH, END_BACKOFF, LAGGING_RECIPIENTS, LOCK_BATCH, REPLAY_EVENT,
    REPLAY_RESULTS,
};
use crate::store::audit::{Actor, AuditEntry, record};
use hooks_core::FieldError;
use hooks_core::event::delivery::{DeliveryId, SubscriptionId};
use hooks_core::event::ids;
use hooks_core::timing::day::Day;
use hooks_inspector_api::audit::AuditAction;
use hooks_inspector_api::bulk_replay::{
    BatchResults, BusySubscription, ReplayedEvents, SubscriptionBatch,
};
use hooks_inspector_api::events::ReplayTargets;
use hooks_postgres::{Connection, FromRow, query};
use serde::{Deserialize, Serialize};
use serde_json::json;
use std::collections::HashMap;
use std::time::Instant;
use time::OffsetDateTime;
use uuid::Uuid;

/// What a batch is, for all its recipients.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
pub struct BatchSettings {
    /// The source of the events.
    pub source: String,
    /// Whether events are sent even if a filter excludes them.
    pub ignore_filter: bool,
    /// Whether this is the replay's first batch. Only that one ends a backoff, so that later
    /// batches respect a receiver that asks for a pause.
    pub is_first: bool,
    /// Where the replay continues after this batch.
    pub next_cursor: String,
}

/// The events of a batch, as one recipient sees them.
#[derive(Debug, Serialize, Deserialize)]
pub struct RecipientEvents {
    subscription: SubscriptionId,
    /// Identifies the filter and the ordering key with which the events were examined.
    filter_id: Option<Uuid>,
    events: Vec<ExaminedEvent>,
    reached: Option<i64>,
}

impl RecipientEvents {
    /// `events` must be of one day, and sorted oldest first.
    ///
    /// `reached` is the subscription's cursor when the replay began, if it was behind then. The
    /// subscription gets the events after that cursor anyway, so they are not replayed even if it
    /// has caught up since.
    pub fn new(recipient: &Recipient, events: Vec<ExaminedEvent>, reached: Option<i64>) -> Self {
        Self {
            subscription: recipient.id.clone(),
            filter_id: recipient.filter_id,
            events,
            reached,
        }
    }

    /// Examines the events again, with the recipient's current filter and ordering key.
    async fn examined_again(
        &self,
        db: &Connection,
        source: &str,
        recipient: &Recipient,
    ) -> Result<Self, OperatorError> {
        let mut addresses = Vec::new();
        for event in &self.events {
            addresses.push(EventAddress {
                source,
                sequence: event.sequence,
                received_at: event.received_at.0,
            });
        }

        let examined = recipient.examine_stored(db, &addresses, None).await?;
        let events = examined.into_iter().flatten().collect();
        Ok(Self::new(recipient, events, self.reached))
    }
}

/// The facts that decide whether a subscription will get an event even without a replay.
#[derive(FromRow)]
struct EventStatus {
    sequence: i64,
    /// Whether the event is after the subscription's cursor.
    is_ahead: bool,
    /// Whether its delivery is pending or being sent.
    is_open: bool,
}

/// A subscription's id and its cursor, the last sequence that it has reached.
#[derive(FromRow)]
struct RecipientCursor {
    id: String,
    sequence: i64,
}

/// Reads the subscriptions that a replay is addressed to.
///
/// # Errors
/// If a listed subscription does not exist, or the actor may not replay to it.
pub async fn find_recipients(
    db: &Connection,
    actor: &Actor,
    source: &str,
    targets: &ReplayTargets,
) -> Result<Vec<Recipient>, OperatorError> {
    match targets {
        ReplayTargets::All => Recipient::all(db, source).await,
        ReplayTargets::Only(ids) => {
            let mut recipients = Vec::new();
            for id in ids {
                authorize(db, actor, id, OperatorAction::Deliveries(Some(source))).await?;
                recipients.push(Recipient::find(db, id).await?);
            }
            Ok(recipients)
        }
    }
}

/// Fixes the events of a batch, unless another request has done so. Queues nothing.
///
/// # Errors
/// If a statement fails.
pub async fn start(
    db: &Connection,
    key: &ActionKey,
    settings: &BatchSettings,
    recipients: Vec<RecipientEvents>,
) -> Result<(), OperatorError> {
    let mut steps = Vec::new();
    for recipient in recipients {
        if !recipient.events.is_empty() {
            steps.push(NewStep {
                subscription: recipient.subscription.clone(),
                size: recipient.events.len(),
                work: recipient,
            });
        }
    }

    bulk_action::start(db, key, async {
        bulk_action::insert_steps(db, key, &steps).await?;
        Ok(settings)
    })
    .await
}

/// Queues a batch for the recipients that don't have it yet, with one audit row for each. Returns
/// the results of all recipients that have it now.
///
/// # Errors
/// If the actor lacks the rights, or a subscription's filter changes at this moment.
pub async fn advance(
    db: &Connection,
    actor: &Actor,
    key: &ActionKey,
    deadline: Option<Instant>,
) -> Result<Progress<BatchSettings, SubscriptionBatch>, OperatorError> {
    let mut run = Run::<BatchSettings>::open(db, key, deadline).await?;
    while let Some(step) = run.next_step(db).await? {
        replay_step(db, actor, &run.settings, step).await?;
    }
    run.progress(db).await
}

async fn replay_step(
    db: &Connection,
    actor: &Actor,
    settings: &BatchSettings,
    mut step: Step<RecipientEvents>,
) -> Result<(), OperatorError> {
    let source = settings.source.as_str();
    let Some(recipient) = Recipient::find_optional(db, &step.subscription).await? else {
        return step.skip(db).await;
    };
    if recipient.filter_id != step.work.filter_id {
        step.work = step.work.examined_again(db, source, &recipient).await?;
    }

    let action = if settings.ignore_filter {
        OperatorAction::IgnoreFilter
    } else {
        OperatorAction::Deliveries(Some(source))
    };

    let queue = async {
        if Recipient::find(db, &recipient.id).await?.filter_id != recipient.filter_id {
            let message = "a subscription's filter or key has just changed; continue the replay";
            return Err(FieldError::new("subscriptions", message).into());
        }

        let mut result = classify_events(db, settings, &step.work).await?;
        if result.queued.is_empty() {
            return Ok(result);
        }

        let query = query!(LOCK_BATCH {
            subscription_id: recipient.id,
            source,
            sequences: result.queued
        });
        db.run(query).await?;

        let mut events = step.work.events.clone();
        events.retain(|event| result.queued.binary_search(&event.sequence).is_ok());
        result.deliveries = queue_events(db, &recipient, source, &events).await?;

        if settings.is_first {
            db.run(query!(END_BACKOFF {
                subscription_id: recipient.id
            }))
            .await?;
        }

        record(db, actor, audit_entry(source, &result)).await?;
        Ok::<_, OperatorError>(result)
    };
    step.commit(db, actor, action, step.remaining(), queue)
        .await
}

/// Makes the deliveries of events due, and returns their ids. The subscription must be locked.
async fn queue_events(
    db: &Connection,
    recipient: &Recipient,
    source: &str,
    events: &[ExaminedEvent],
) -> Result<Vec<DeliveryId>, OperatorError> {
    let now = OffsetDateTime::now_utc();
    let new_ids: Vec<_> = events.iter().map(|_| ids::delivery_id(now)).collect();
    let sequences: Vec<_> = events.iter().map(|event| event.sequence).collect();
    let received_ats: Vec<_> = events.iter().map(|event| event.received_at.0).collect();
    let matches: Vec<_> = events.iter().map(|event| event.is_match).collect();
    let key_hashes: Vec<_> = events.iter().map(|event| event.key_hash).collect();

    let query = query!(REPLAY_EVENT {
        subscription_id: recipient.id,
        filter_id: recipient.filter_id,
        source,
        new_ids,
        sequences,
        received_ats,
        matches,
        key_hashes
    });
    let ids = db.column(query).await?;

    // If the subscription keeps an order, the statement skips events after its cursor. That is
    // harmless for a matching event, which is sent anyway, but an excluded one would never be.
    if ids.len() < events.len() && matches.contains(&false) {
        let message = "an excluded event would overtake earlier events; replay \
                       again when the subscription has caught up";
        return Err(FieldError::new("ignore_filter", message).into());
    }

    Ok(ids)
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

    AuditEntry::new(AuditAction::EventReplay, &result.id)
        .affected(result.queued.len() as i64)
        .details(details)
}

/// Decides for each event whether to queue it or why to skip it. Changes nothing.
///
/// # Errors
/// If a statement fails.
pub async fn classify_events(
    db: &Connection,
    settings: &BatchSettings,
    recipient: &RecipientEvents,
) -> Result<SubscriptionBatch, OperatorError> {
    let RecipientEvents {
        subscription,
        events,
        reached,
        ..
    } = recipient;

    let mut result = SubscriptionBatch::empty(subscription.clone());
    let Some(first) = events.first() else {
        return Ok(result);
    };

    let day = Day::containing(first.received_at.0);
    let sequences: Vec<i64> = events.iter().map(|event| event.sequence).collect();
    let day_start = day.start();
    let day_end = day.end();
    let query = query!(CHECK_BATCH {
        subscription_id: subscription,
        source: settings.source,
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

        let is_match = event.is_match;
        let was_ahead = reached.is_some_and(|reached| event.sequence > reached);
        // When the cursor reaches an event, it is sent only if the filter matches.
        let is_sent_anyway = is_match && (status.is_ahead || was_ahead);

        if !is_match && !settings.ignore_filter {
            result.filtered_out.push(event.sequence);
            if event.is_unreadable {
                result.unreadable.push(event.sequence);
            }
        } else if status.is_open {
            result.open.push(event.sequence);
        } else if is_sent_anyway {
            result.not_reached.push(event.sequence);
        } else {
            result.queued.push(event.sequence);
            if !is_match {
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

/// Reads the cursors of up to 20 recipients that have not reached `last_sequence`, in a map by
/// subscription id.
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

    let rows: Vec<RecipientCursor> = db.list(query).await?;
    Ok(rows.into_iter().map(|row| (row.id, row.sequence)).collect())
}

/// Counts what each recipient must send before the next batch: its untried deliveries, and the
/// source's events from its cursor up to `newest`.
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

/// Counts the results of replayed events. Returns `None` if the subscription no longer exists.
///
/// # Errors
/// If the actor may not replay these events to the subscription.
pub async fn batch_results(
    db: &Connection,
    actor: &Actor,
    replayed: &ReplayedEvents,
) -> Result<Option<BatchResults>, OperatorError> {
    let action = OperatorAction::Deliveries(Some(&replayed.source));
    authorize(db, actor, &replayed.subscription, action).await?;

    let query = query!(REPLAY_RESULTS {
        subscription_id: replayed.subscription,
        source: replayed.source,
        sequences: replayed.events
    });
    let mut rows: Vec<BatchResults> = db.list(query).await?;
    Ok(rows.pop())
}
