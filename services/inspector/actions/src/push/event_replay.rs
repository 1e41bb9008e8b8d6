//! Replays a stored event of any age to subscriptions and to connected listeners.

use super::error::OperatorError;
use super::recipients::{self, Recipient};
use super::rights::{Action, EARLY_REPLAY_NEEDS_ADMIN, authorize};
use super::store::statements::*;
use super::transaction::lock_live;
use hooks_core::db::{Connection, notify_or_log, transaction};
use hooks_core::event::delivery::DeliveryId;
use hooks_core::event::ids;
use hooks_core::{FieldError, query};
use hooks_inspector_api::audit::AuditAction;
use hooks_inspector_api::events::{PushTargets, ReplayResult, ReplayTargets};
use hooks_inspector_api::sources::Listener;
use hooks_inspector_api::store::audit::{Actor, AuditEntry, record};
use hooks_subscribe_api::event_days::day_containing;
use serde_json::json;
use time::OffsetDateTime;
use uuid::Uuid;

/// An event to which a subscription's filter and ordering key were applied.
#[derive(Debug, Clone, Copy)]
pub struct Candidate {
    /// Number of the event within its source.
    pub sequence: i64,
    /// When the event was received.
    pub received_at: OffsetDateTime,
    /// Whether the filter matches.
    pub is_match: bool,
    /// The hash of its ordering key, if it has one.
    pub key_hash: Option<Uuid>,
}

/// An event that is in the log and not erased.
#[derive(Clone, Copy)]
struct ReplayableEvent<'a> {
    source: &'a str,
    sequence: i64,
    received_at: OffsetDateTime,
}

/// Replays an event to listeners, and to the subscriptions whose filter matches.
///
/// # Errors
/// [`OperatorError::InFlight`] if the only subscription is already sending it. Of several, such
/// ones are skipped. [`OperatorError::EventErased`] if the event was erased.
pub async fn replay_event(
    db: &Connection,
    actor: &Actor,
    source: &str,
    sequence: i64,
    targets: &ReplayTargets,
) -> Result<ReplayResult, OperatorError> {
    let event = require_replayable(db, source, sequence).await?;
    let recipients = find_recipients(db, actor, source, &targets.push).await?;
    let matches = recipients::matches(db, &recipients, source, sequence).await?;

    let mut result = ReplayResult {
        listeners: targets.listeners,
        ..ReplayResult::default()
    };
    for (recipient, is_match) in recipients.iter().zip(matches) {
        let id = recipient.id.clone();
        if !is_match && !targets.ignore_filter {
            result.filtered_out.push(id);
            continue;
        }

        if !targets.dry_run {
            match queue(db, actor, recipient, is_match, event).await {
                Ok(delivery) => result.deliveries.push(delivery),
                Err(
                    OperatorError::InFlight | OperatorError::Forbidden(EARLY_REPLAY_NEEDS_ADMIN),
                ) if recipients.len() > 1 => {
                    result.in_flight.push(id);
                    continue;
                }
                Err(error) => return Err(error),
            }
        }

        result.recipients.push(id);
        result.ignored_filter |= !is_match;
    }

    if targets.listeners && !targets.dry_run {
        replay_to_listeners(db, actor, event).await?;
        notify_or_log(db, "!replay").await;
    }
    if !result.deliveries.is_empty() {
        notify_or_log(db, "!push").await;
    }

    Ok(result)
}

/// Reads the subscriptions that a replay is addressed to.
///
/// # Errors
/// If a named one does not exist, or the actor may not replay to it.
pub async fn find_recipients(
    db: &Connection,
    actor: &Actor,
    source: &str,
    targets: &PushTargets,
) -> Result<Vec<Recipient>, OperatorError> {
    match targets {
        PushTargets::None => Ok(Vec::new()),
        PushTargets::All => Recipient::all(db, source).await,
        PushTargets::Only(ids) => {
            let mut recipients = Vec::new();
            for id in ids {
                authorize(db, actor, id, Action::Deliveries(Some(source))).await?;
                recipients.push(Recipient::find(db, id).await?);
            }
            Ok(recipients)
        }
    }
}

/// Queues an event for a subscription. Returns the id of the delivery.
async fn queue(
    db: &Connection,
    actor: &Actor,
    recipient: &Recipient,
    is_match: bool,
    event: ReplayableEvent<'_>,
) -> Result<DeliveryId, OperatorError> {
    let ReplayableEvent {
        source,
        sequence,
        received_at,
    } = event;
    let subscription = &recipient.id;
    let key_hash = recipient.key_hash(db, source, sequence).await?;

    transaction(db, async {
        let action = if is_match {
            Action::Replay { source, sequence }
        } else {
            Action::IgnoreFilter
        };
        lock_recipient(db, actor, recipient, action).await?;

        // While this waited for the lock, the event may have been erased.
        require_replayable(db, source, sequence).await?;

        let event = Candidate {
            sequence,
            received_at,
            is_match,
            key_hash,
        };
        let mut deliveries = queue_events(db, recipient, source, &[event]).await?;
        let delivery = deliveries.pop().ok_or(OperatorError::InFlight)?;
        db.run(query!(END_BACKOFF {
            subscription_id: subscription
        }))
        .await?;

        let details = json!({
            "source": source,
            "sequence": sequence,
            "delivery": delivery,
            "ignored_filter": !is_match,
        });
        let entry = AuditEntry::new(AuditAction::EventReplay, subscription).details(details);
        record(db, actor, entry).await?;
        Ok(delivery)
    })
    .await
}

/// Locks a subscription. Fails if the actor may not act, or the filter or key has changed.
pub(super) async fn lock_recipient(
    db: &Connection,
    actor: &Actor,
    recipient: &Recipient,
    action: Action<'_>,
) -> Result<(), OperatorError> {
    lock_live(db, &recipient.id).await?;
    authorize(db, actor, &recipient.id, action).await?;

    if Recipient::find(db, &recipient.id).await?.filter_id != recipient.filter_id {
        let message = "a subscription's filter or key has just changed; replay again";
        return Err(FieldError::new("push", message).into());
    }
    Ok(())
}

/// Makes the deliveries of events due, and returns their ids. Requires [`lock_recipient`].
pub(super) async fn queue_events(
    db: &Connection,
    recipient: &Recipient,
    source: &str,
    events: &[Candidate],
) -> Result<Vec<DeliveryId>, OperatorError> {
    let now = OffsetDateTime::now_utc();
    let new_ids: Vec<_> = events.iter().map(|_| ids::delivery_id(now)).collect();
    let sequences: Vec<_> = events.iter().map(|event| event.sequence).collect();
    let received_ats: Vec<_> = events.iter().map(|event| event.received_at).collect();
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
    let rows = db.rows(query).await?;

    // A matching event that the statement leaves out is sent anyway, but an excluded one is not.
    if rows.len() < events.len() && matches.contains(&false) {
        let message = "an excluded event is being sent, or would overtake earlier events; replay \
                       again when the subscription has caught up";
        return Err(FieldError::new("ignore_filter", message).into());
    }

    Ok(rows.iter().map(|row| row.get("id")).collect())
}

async fn replay_to_listeners(
    db: &Connection,
    actor: &Actor,
    event: ReplayableEvent<'_>,
) -> Result<(), OperatorError> {
    transaction(db, async {
        let number = next_replay_number(db).await?;
        let query = query!(INSERT_REPLAY_REQUEST {
            number,
            source: event.source,
            sequence: event.sequence,
            received_at: event.received_at,
            requested_by: actor.name
        });
        db.run(query).await?;

        let subject = format!("{}/{}", event.source, event.sequence);
        record(
            db,
            actor,
            AuditEntry::new(AuditAction::EventReplayToListeners, subject),
        )
        .await?;
        Ok(())
    })
    .await
}

/// Sends an event of the listener's source to that listener alone. The caller has checked that it
/// is a `forward` of the actor.
///
/// # Errors
/// If the event does not exist or was erased.
pub async fn send_to_forward(
    db: &Connection,
    actor: &Actor,
    listener: &Listener,
    sequence: i64,
) -> Result<(), OperatorError> {
    let event = require_replayable(db, &listener.source, sequence).await?;

    transaction(db, async {
        let number = next_replay_number(db).await?;
        let query = query!(INSERT_FORWARD_REQUEST {
            number,
            source: event.source,
            sequence,
            received_at: event.received_at,
            listener_id: listener.id,
            token_id: listener.token_id,
            target: listener.forward_target
        });
        db.run(query).await?;

        let subject = format!("{}/{sequence}", event.source);
        record(
            db,
            actor,
            AuditEntry::new(AuditAction::EventSendToForward, subject),
        )
        .await?;
        Ok::<_, OperatorError>(())
    })
    .await?;

    notify_or_log(db, "!replay").await;
    Ok(())
}

/// Takes the number of a replay to listeners, and keeps its lock until the transaction ends.
async fn next_replay_number(db: &Connection) -> Result<i64, OperatorError> {
    let head = db.row(query!(LOCK_REPLAY_HEAD)).await?;
    Ok(head.map_or(1, |row| row.get("last_number")))
}

/// Finds an event. Fails if it was erased. Reads only the day that contains its sequence.
async fn require_replayable<'a>(
    db: &Connection,
    source: &'a str,
    sequence: i64,
) -> Result<ReplayableEvent<'a>, OperatorError> {
    let missing = || OperatorError::NoEvent {
        source_name: source.to_owned(),
        sequence,
    };

    let day = day_containing(db, source, sequence)
        .await?
        .ok_or_else(missing)?;
    let row = db
        .row(query!(FIND_EVENT {
            source,
            sequence,
            day_start: day.start(),
            day_end: day.end()
        }))
        .await?;
    let row = row.ok_or_else(missing)?;

    if row.get("is_erased") {
        return Err(OperatorError::EventErased {
            source_name: source.to_owned(),
            sequence,
        });
    }
    Ok(ReplayableEvent {
        source,
        sequence,
        received_at: row.get("received_at"),
    })
}
