//! Says which bulk action a request is for, and how long it may work on it
//! (docs/design/delivery.md#bulk-actions).

use crate::http::error::Error;
use crate::http::{Pairs, RequestContext};
use hooks_inspector_domain::push::bulk_action::ActionKey;
use serde_json::{Value, json};
use sha2::{Digest, Sha256};
use std::time::{Duration, Instant};
use uuid::Uuid;

/// A request begins no further step after this time. That leaves the last step plenty of the time
/// limit of a request, and is far less than the hold between two steps.
const WORK_TIME: Duration = Duration::from_secs(5);

/// One request for a bulk action.
pub struct BulkRequest {
    pub key: ActionKey,
    /// When to respond, even if steps are left. A client without an `action_id` could not continue
    /// the action, so its request has no deadline.
    pub deadline: Option<Instant>,
    /// Whether the request may start the action. If not, it continues one that exists.
    pub may_start: bool,
}

impl BulkRequest {
    /// A request that does all steps of a new action.
    pub fn whole() -> Self {
        Self {
            key: ActionKey::random(),
            deadline: None,
            may_start: true,
        }
    }

    /// A request for a retry or a cancellation. `kind` tells them apart.
    pub fn new(
        context: &RequestContext,
        kind: &str,
        action_id: Option<Uuid>,
        resume: bool,
    ) -> Result<Self, Error> {
        let Some(action_id) = action_id else {
            if resume {
                return Err(Error::invalid_field("resume", "needs an `action_id`"));
            }
            return Ok(Self::whole());
        };

        let key = ActionKey {
            id: stored_id(context, &json!([kind, action_id])),
            request_hash: Sha256::digest(&context.body).to_vec(),
        };
        Ok(Self {
            key,
            deadline: Some(deadline()),
            may_start: !resume,
        })
    }
}

/// The deadline of a request that begins now.
pub fn deadline() -> Instant {
    Instant::now() + WORK_TIME
}

/// The id under which the caller's action with this `name` is stored. It depends on the caller, so
/// nobody can continue or read the action of somebody else.
pub fn stored_id(context: &RequestContext, name: &Value) -> Uuid {
    let actor = context.actor();
    let owner = actor.user_id.or(actor.token_id);
    let hash = Sha256::digest(json!([owner, name]).to_string());

    let mut bytes = [0; 16];
    bytes.copy_from_slice(&hash[..16]);
    Uuid::from_bytes(bytes)
}

/// The field of a form that has its `action_id`.
pub const ACTION_ID: &str = "action_id";

/// Reads the `action_id` of a form.
pub fn action_id(form: &Pairs) -> Result<Option<Uuid>, Error> {
    let id = form.get(ACTION_ID).map(Uuid::parse_str).transpose();
    id.map_err(|_| Error::invalid_field(ACTION_ID, "must be a UUID"))
}
