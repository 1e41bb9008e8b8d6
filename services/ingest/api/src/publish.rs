//! The types for ingest's `POST /publish/{source}`. A request has one or more events, and the
//! response has one line for each event.

use serde::de::Error as _;
use serde::{Deserialize, Deserializer, Serialize};
use serde_json::value::RawValue;
use serde_json::{Map, Value};

/// The maximum length of the JSON text of `headers`. It is checked before that text is parsed,
/// because a parsed value can take thirty times the memory.
const MAX_HEADERS_TEXT_BYTES: usize = 256 << 10;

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
    #[serde(default, deserialize_with = "read_headers")]
    pub headers: Map<String, Value>,
}

fn read_headers<'de, D: Deserializer<'de>>(input: D) -> Result<Map<String, Value>, D::Error> {
    let text = <&RawValue>::deserialize(input)?.get();
    if text.len() > MAX_HEADERS_TEXT_BYTES {
        return Err(D::Error::custom("headers: too long"));
    }

    serde_json::from_str(text).map_err(|_| D::Error::custom("headers: must be an object"))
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
