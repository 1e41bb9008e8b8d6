//! What an operator may do with a subscription (docs/design/console.md#operators).

use super::error::OperatorError;
use super::store::statements::ACTOR_RIGHTS;
use crate::store::audit::Actor;
use hooks_core::event::delivery::SubscriptionId;
use hooks_inspector_api::Role;
use hooks_postgres::{Connection, FromRow, query};

/// The error for a member who tries an operator's action.
pub const NEEDS_OPERATOR: &str = "this requires an operator or an administrator";
/// The error for an operator who sends an event that the subscription's filter excludes.
pub const IGNORE_FILTER_NEEDS_ADMIN: &str = "ignoring a filter requires an administrator";
/// The error for an operator who cancels events that have no delivery yet.
pub const SKIP_BACKLOG_NEEDS_ADMIN: &str =
    "skipping a backlog requires an administrator; set `until` to cancel only existing deliveries";
const DISMISS_NEEDS_ADMIN: &str = "dismissing events requires an administrator";
const RESUME_NEEDS_ADMIN: &str =
    "an administrator has paused this subscription, so resuming it requires an administrator";
const OTHER_SOURCE_NEEDS_ADMIN: &str =
    "deliveries to a subscription of another source require an administrator";

/// What an actor wants to do with a subscription.
#[derive(Debug, Clone, Copy)]
pub(super) enum OperatorAction<'a> {
    Test,
    PauseOrResume,
    /// Replay, retry or cancel the events of this source. `None` stands for every source.
    Deliveries(Option<&'a str>),
    IgnoreFilter,
    SkipBacklog,
    DismissUnreadable,
}

/// An actor's role, and the state of the subscription that decides what the role allows.
#[derive(FromRow)]
struct Rights {
    source: String,
    paused_by_admin: bool,
    is_admin: bool,
    is_operator: bool,
    sees_source: bool,
}

impl Rights {
    /// Returns why only an administrator may take this action, or `None` if an operator may.
    fn why_admin_only(&self, action: OperatorAction<'_>) -> Option<&'static str> {
        match action {
            OperatorAction::IgnoreFilter => Some(IGNORE_FILTER_NEEDS_ADMIN),
            OperatorAction::SkipBacklog => Some(SKIP_BACKLOG_NEEDS_ADMIN),
            OperatorAction::DismissUnreadable => Some(DISMISS_NEEDS_ADMIN),
            OperatorAction::PauseOrResume if self.paused_by_admin => Some(RESUME_NEEDS_ADMIN),
            OperatorAction::Deliveries(source) if source != Some(self.source.as_str()) => {
                Some(OTHER_SOURCE_NEEDS_ADMIN)
            }
            OperatorAction::Test
            | OperatorAction::PauseOrResume
            | OperatorAction::Deliveries(_) => None,
        }
    }
}

/// Checks the actor's current rights, and returns the actor's role. Call it in each transaction
/// after locking the subscription, so that a demotion also stops an action that is waiting or
/// running. An actor outside of any HTTP request may do everything.
pub(super) async fn authorize(
    db: &Connection,
    actor: &Actor,
    subscription: &SubscriptionId,
    action: OperatorAction<'_>,
) -> Result<Role, OperatorError> {
    if actor.request_id.is_none() {
        return Ok(Role::Admin);
    }

    let query = query!(ACTOR_RIGHTS {
        subscription_id: subscription,
        token_id: actor.token_id,
        session_id: actor.session_id
    });
    let rights: Option<Rights> = db.find(query).await?;
    let rights = rights
        .filter(|rights| rights.sees_source)
        .ok_or_else(|| OperatorError::NoSubscription(subscription.clone()))?;

    if rights.is_admin {
        return Ok(Role::Admin);
    }
    if !rights.is_operator {
        return Err(OperatorError::Forbidden(NEEDS_OPERATOR));
    }
    if let Some(reason) = rights.why_admin_only(action) {
        return Err(OperatorError::Forbidden(reason));
    }
    Ok(Role::Operator)
}
