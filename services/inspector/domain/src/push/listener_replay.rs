//! Replays one stored event of any age to connected listeners.

use super::error::OperatorError;
use super::store::statements::{FIND_EVENT, INSERT_REPLAY_REQUEST, LOCK_REPLAY_HEAD};
use crate::store::audit::{Actor, AuditEntry, record};
use hooks_core::db::event_days::day_containing;
use hooks_core::db::notify_or_log;
use hooks_inspector_api::audit::AuditAction;
use hooks_inspector_api::sources::Listener;
use hooks_postgres::{Connection, query, transaction};
use serde_json::json;
use time::OffsetDateTime;

/// Replays an event to all listeners of its source, or just to the listener `only`. The caller must
/// have checked that `only` is one of the actor's own forwarders.
///
/// # Errors
/// If the event does not exist or was erased.
pub async fn replay_to_listeners(
    db: &Connection,
    actor: &Actor,
    source: &str,
    sequence: i64,
    only: Option<&Listener>,
) -> Result<(), OperatorError> {
    let received_at = require_replayable(db, source, sequence).await?;

    let subject = format!("{source}/{sequence}");
    let mut entry = AuditEntry::new(AuditAction::EventReplayToListeners, subject);
    if only.is_some() {
        entry = entry.details(json!({"own_forwarder": true}));
    }

    let listener_id = only.map(|listener| listener.id);
    let token_id = only.map(|listener| listener.token_id);
    let target = only.and_then(|listener| listener.forward_target.as_deref());

    transaction(db, async {
        let number: i64 = db.find_value(query!(LOCK_REPLAY_HEAD)).await?.unwrap_or(1);

        let query = query!(INSERT_REPLAY_REQUEST {
            number,
            source,
            sequence,
            received_at,
            listener_id,
            token_id,
            target
        });
        db.run(query).await?;

        record(db, actor, entry).await?;
        Ok::<_, OperatorError>(())
    })
    .await?;

    notify_or_log(db, "!replay").await;
    Ok(())
}

/// Checks that an event can be replayed, and returns when it was received.
///
/// # Errors
/// If the event does not exist or was erased.
pub async fn require_replayable(
    db: &Connection,
    source: &str,
    sequence: i64,
) -> Result<OffsetDateTime, OperatorError> {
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
    Ok(row.get("received_at"))
}
