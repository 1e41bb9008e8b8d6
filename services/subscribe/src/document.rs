//! Builds the [`Document`] that filters are applied to. It is built from the event's stream
//! message, in which credentials are masked, so a client can't use a filter to guess a credential.

use bytes::Bytes;
use hooks_core::event::header;
use hooks_filter::{Document, EventParts};
use hooks_subscribe_api::HeaderList;
use hooks_verify::Header;
use serde::Deserialize;

/// An event with a longer body counts as large. Filtering it takes milliseconds, so it needs a
/// thread of its own.
pub const LARGE_BODY_BYTES: usize = 64 << 10;
/// An event with a longer stream message counts as large too. This limit is higher, because a
/// message contains the headers twice, and the body in base64.
const LARGE_MESSAGE_BYTES: usize = 4 * LARGE_BODY_BYTES;

/// Whether filtering this event needs its own thread.
///
/// A compressed body always does, because its real size is unknown.
pub fn is_large(body_bytes: i64, headers: &[Header], message_bytes: usize) -> bool {
    is_large_body(body_bytes) || message_bytes > LARGE_MESSAGE_BYTES || is_compressed(headers)
}

pub fn is_large_body(body_bytes: i64) -> bool {
    body_bytes > LARGE_BODY_BYTES as i64
}

pub fn is_compressed(headers: &[Header]) -> bool {
    header(headers, "content-encoding").is_some()
}

/// The members of a message that filters see. Parsing the whole event would cost more.
#[derive(Default, Deserialize)]
struct FilterFields<'a> {
    method: String,
    path: String,
    event_type: Option<String>,
    header_list: HeaderList<'static>,
    body: &'a str,
}

/// Builds the document of an event from its stream message. If `body` is given, it is used instead
/// of the body in the message, because the message of a large event may only refer to its body.
pub fn document(message: &[u8], body: Option<Bytes>) -> Document {
    let json_start = message
        .iter()
        .position(|byte| *byte == b'{')
        .unwrap_or(message.len());
    // This service wrote the message, so it is valid.
    let event: FilterFields<'_> =
        serde_json::from_slice(message[json_start..].trim_ascii_end()).unwrap_or_default();

    Document::event(&EventParts {
        event_type: event.event_type.as_deref(),
        method: &event.method,
        target: event.path.as_bytes(),
        headers: &event.header_list.0,
        body: body.unwrap_or_else(|| decode(event.body).into()),
    })
}

fn decode(text: &str) -> Vec<u8> {
    use base64::Engine as _;
    base64::engine::general_purpose::STANDARD
        .decode(text)
        .unwrap_or_default()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::frame::{MessageKind, message, tests::stored};
    use hooks_filter::Filter;

    #[test]
    fn document_has_the_values_of_the_message() {
        let stored = stored(b"{\"a\":[1]}");

        for kind in [MessageKind::InOrder, MessageKind::Replay] {
            let document = document(&message(&stored, kind), None);

            for (filter, expected) in [
                (
                    r#"{"type": "deploy_ended", "method": "POST", "path": "/ingest/render",
                        "query": {"a": "/"}}"#,
                    true,
                ),
                (
                    r#"{"headers": {"x-twice": [{"$eq": "a"}, {"$eq": "b"}],
                        "x-bytes": "\ufffd!"}}"#,
                    true,
                ),
                (r#"{"body": {"a": 1}}"#, true),
                (r#"{"query": {"key": "***"}}"#, true),
                (r#"{"query": {"key": {"$startsWith": "s"}}}"#, false),
            ] {
                let matches = Filter::parse(filter).expect("a filter").matches(&document);
                assert_eq!(matches, expected, "{filter}");
            }
        }
    }
}
