//! Writes the audit log. Call [`record`] in the transaction of the action, if there is one.

use hooks_inspector_api::audit::{AuditAction, AuditOutcome};
use hooks_postgres::{Connection, query};
use serde_json::Value;
use std::net::IpAddr;
use uuid::Uuid;

hooks_postgres::statements! {
    /// Adds an action, done or rejected.
    RECORD_AUDIT =
        "insert into hooks_relay.audit (
             actor, user_id, token_id, session_id, address, request_id, action, subject,
             outcome, affected, details)
         values (
             $actor, $user_id, $token_id, $session_id, $address, $request_id, $action, $subject,
             $outcome, $affected, $details)";
}

/// Who acts, with which credential, and in which request.
#[derive(Debug, Clone, Default)]
pub struct Actor {
    /// An email address, `token NAME`, `anonymous`, or a command.
    pub name: String,
    /// Id of the user who acted.
    pub user_id: Option<Uuid>,
    /// Id of the token that the request used.
    pub token_id: Option<Uuid>,
    /// Id of the browser session that the request used.
    pub session_id: Option<Uuid>,
    /// The client's IP address.
    pub address: Option<IpAddr>,
    /// Identifies the request in the server's log.
    pub request_id: Option<String>,
}

impl Actor {
    /// An actor outside of any request, such as a command that uses the database.
    pub fn named(name: &str) -> Self {
        Self {
            name: name.to_owned(),
            ..Self::default()
        }
    }
}

/// An entry of the audit log. Details contain names and numbers, never secrets.
#[derive(Debug)]
pub struct AuditEntry {
    action: AuditAction,
    subject: String,
    outcome: AuditOutcome,
    affected: i64,
    details: Option<Value>,
}

impl AuditEntry {
    /// An action that was done to one object.
    pub fn new(action: AuditAction, subject: impl ToString) -> Self {
        Self {
            action,
            subject: subject.to_string(),
            outcome: AuditOutcome::Done,
            affected: 1,
            details: None,
        }
    }

    /// Marks the action as rejected, so it has changed nothing.
    pub fn rejected(self) -> Self {
        Self {
            outcome: AuditOutcome::Rejected,
            affected: 0,
            ..self
        }
    }

    /// Sets the number of objects changed.
    pub fn affected(self, affected: i64) -> Self {
        Self { affected, ..self }
    }

    /// Sets the details, which must not contain secrets.
    pub fn details(self, details: impl Into<Option<Value>>) -> Self {
        Self {
            details: details.into(),
            ..self
        }
    }
}

/// Adds an entry.
///
/// # Errors
/// If the statement fails. The action must then fail, too.
pub async fn record(
    connection: &Connection,
    actor: &Actor,
    entry: AuditEntry,
) -> Result<(), tokio_postgres::Error> {
    let query = query!(RECORD_AUDIT {
        actor: actor.name,
        user_id: actor.user_id,
        token_id: actor.token_id,
        session_id: actor.session_id,
        address: actor.address,
        request_id: actor.request_id,
        action: entry.action,
        subject: entry.subject,
        outcome: entry.outcome,
        affected: entry.affected,
        details: entry.details
    });

    connection.run(query).await?;
    Ok(())
}
