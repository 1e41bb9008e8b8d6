//! Summarises events for agents, and shortens text that comes from third parties.

use crate::client::stream::Message;
use hooks_core::Timestamp;
use hooks_subscribe_api::EventSummary;
use serde::Serialize;

/// The length limit for any text from a third party, except bodies. It is enough for a signature
/// or for the first lines of an error.
const MAX_TEXT_BYTES: usize = 512;

/// An event without its headers and body.
#[derive(Debug, Serialize)]
pub struct McpEventSummary {
    /// The name to give to `get_event`, such as `stripe/42`.
    event: String,
    event_id: String,
    received_at: Timestamp,
    body_bytes: u64,
    untrusted: Untrusted,
}

/// The part of a summary that the sender has chosen.
#[derive(Debug, Serialize)]
struct Untrusted {
    event_type: Option<String>,
}

impl McpEventSummary {
    pub fn from_list_entry(source: &str, event: &EventSummary) -> Self {
        Self {
            event: format!("{source}/{}", event.sequence),
            event_id: event.event_id.clone(),
            received_at: event.received_at,
            body_bytes: event.body_bytes.unsigned_abs(),
            untrusted: Untrusted {
                event_type: event.event_type.as_deref().map(short),
            },
        }
    }

    pub fn from_message(event: &Message) -> Self {
        Self {
            event: format!("{}/{}", event.source, event.sequence),
            event_id: event.event_id.clone(),
            received_at: event.received_at,
            body_bytes: event.body_bytes(),
            untrusted: Untrusted {
                event_type: event.event_type.as_deref().map(short),
            },
        }
    }
}

/// Cuts a third party's text to [`MAX_TEXT_BYTES`].
pub fn short(text: &str) -> String {
    shortened(text, MAX_TEXT_BYTES)
}

/// Returns at most `max_bytes` of a text, followed by `…` if it is longer.
pub fn shortened(text: &str, max_bytes: usize) -> String {
    let end = text.floor_char_boundary(max_bytes);
    if end < text.len() {
        format!("{}…", &text[..end])
    } else {
        text.to_owned()
    }
}
