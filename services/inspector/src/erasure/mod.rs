//! Erases the content of events, in two steps (docs/design/storage.md#erasure). A *plan* searches
//! for events and changes nothing. The *erasure* then lists its events one by one, so it erases
//! exactly what the administrator has seen, and never contains the text that was searched for.

pub mod api;
mod needle;
mod plan;
mod scan;
pub mod store;

use crate::http::error::Error;
use hooks_inspector_api::audit::AuditAction;
use hooks_inspector_api::erasure::{ErasureResult, EventKey, MAX_EVENTS, NewErasure};
use hooks_inspector_domain::store::audit::{Actor, AuditEntry, record};
use hooks_postgres::{Connection, transaction};
use serde_json::json;
use std::collections::BTreeSet;

/// Erases the events, deletes the rejected requests and adds one entry to the audit log, in one
/// transaction.
pub(crate) async fn erase(
    db: &Connection,
    actor: &Actor,
    erasure: &NewErasure,
) -> Result<ErasureResult, Error> {
    let NewErasure {
        events,
        rejected_requests,
    } = erasure;

    if rejected_requests.len() > MAX_EVENTS {
        return Err(Error::invalid(format!(
            "rejected_requests: must have at most {MAX_EVENTS} items"
        )));
    }
    let only_rejected_requests = events.is_empty() && !rejected_requests.is_empty();
    if !only_rejected_requests {
        check_count(events)?;
    }

    transaction(db, async {
        let result = store::erase(db, erasure).await?;
        if result.erased + result.deleted_rejected_requests > 0 {
            record(db, actor, audit_entry(events, result)).await?;
        }
        Ok(result)
    })
    .await
}

fn check_count(events: &[EventKey]) -> Result<(), Error> {
    if (1..=MAX_EVENTS).contains(&events.len()) {
        return Ok(());
    }
    Err(Error::invalid(format!(
        "events: must have 1 to {MAX_EVENTS} items"
    )))
}

fn audit_entry(events: &[EventKey], result: ErasureResult) -> AuditEntry {
    let subject = match events {
        [event] => event.to_string(),
        _ => "events".to_owned(),
    };
    let sources: BTreeSet<&str> = events.iter().map(|event| event.source.as_str()).collect();
    let details = json!({
        "events": result.erased,
        "sources": sources,
        "cancelled_deliveries": result.cancelled_deliveries,
        "deleted_rejected_requests": result.deleted_rejected_requests,
    });

    AuditEntry::new(AuditAction::EventErase, subject)
        .affected(result.erased)
        .details(details)
}
