//! The types for ingest's `POST /publish/{source}`. A request has one or more events, and the
//! response has one line for each event.

use serde::{Deserialize, Serialize};
use serde_json::value::RawValue;
use serde_json::{Map, Value};

/// An event to publish.
#[derive(Debug, Clone, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct PublishRequest<'a> {
    /// The event's type, such as `order.placed`. It has 1 to 255 bytes.
    #[serde(rename = "type")]
    pub event_type: String,
    /// The payload. It is stored as it is written.
    #[serde(borrow)]
    pub data: &'a RawValue,
    /// The idempotency key. Two events with the same key, type and data are duplicates.
    pub key: Option<String>,
    /// Headers for receivers. Ingest rejects a value that is not a string, and names its header.
    #[serde(default)]
    pub headers: Map<String, Value>,
}

/// A stored event.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct PublishResponse {
    /// The event's id. For a duplicate, it is the id of the original.
    pub id: String,
    /// The event's position in its source.
    pub sequence: i64,
    /// Whether the event was already stored. The JSON omits this if it is false.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub duplicate: bool,
}
