//! Previews of what a script does with stored events.

use hooks_core::Timestamp;
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

/// The body of `POST /api/subscriptions/{id}/preview`.
#[derive(Clone, Default, Serialize, Deserialize, ToSchema, derive_more::Debug)]
#[serde(deny_unknown_fields)]
pub struct ScriptPreviewRequest {
    /// The script. Default: the one that the subscription has.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[debug(skip)]
    pub transform: Option<String>,
    /// How many of the newest events to use, 1 to 20. Default: 3.
    #[schema(minimum = 1, maximum = 20)]
    #[serde(skip_serializing_if = "Option::is_none")]
    pub last: Option<i64>,
}

impl ScriptPreviewRequest {
    /// The default number of events: as many as fit on a screen.
    pub const DEFAULT_EVENTS: i64 = 3;
    /// The maximum number of events. A script may take a second for each, and the caller waits for
    /// all of them.
    pub const MAX_EVENTS: i64 = 20;
}

/// What a script does with the newest events that match the subscription's filter.
#[derive(Debug, Clone, Default, Serialize, Deserialize, ToSchema)]
pub struct ScriptPreview {
    /// The events, newest first. There are fewer than requested if no more of the newest 500 events
    /// match, or if the script is slow.
    pub events: Vec<PreviewedEvent>,
}

/// What a script does with one event.
#[derive(Debug, Clone, Serialize, Deserialize, ToSchema)]
pub struct PreviewedEvent {
    /// Number of the event within its source.
    pub sequence: i64,
    /// When the event was received.
    pub received_at: Timestamp,
    /// The type of the event, such as `invoice.paid`, if it has one.
    pub event_type: Option<String>,
    /// What would happen to the event's delivery.
    pub result: ScriptResult,
    /// The output of `console.log`, one entry for each call.
    pub logs: Vec<String>,
}

/// What would happen to a delivery.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(tag = "outcome", rename_all = "snake_case")]
pub enum ScriptResult {
    /// The relay would add credentials, signatures and its own headers to this request, and send
    /// it.
    Send {
        /// HTTP method of the request.
        method: String,
        /// Where the request would go.
        url: String,
        /// Names and values, in their order.
        headers: Vec<[String; 2]>,
        /// The first 64 KiB of the body.
        body: String,
        /// The size of the whole body.
        body_bytes: usize,
    },
    /// The script cancels the delivery.
    Cancel,
    /// The script fails, so nothing would be sent.
    Error {
        /// What went wrong, with the line of the script if it is known.
        message: String,
    },
}
