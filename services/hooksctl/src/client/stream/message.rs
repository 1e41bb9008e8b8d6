//! An event as the subscribe service returns it, both in the stream and on the fetch route.

use super::SleepAwareInstant;
use bytes::Bytes;
use hooks_core::{FieldError, Timestamp};
use hooks_filter::{Document, EventParts};
use hooks_subscribe_api::{Body, StreamEvent};
use hooks_verify::mask::MASK;
use hooks_verify::{Header, Locations};
use sha2::{Digest, Sha256};
use std::borrow::Cow;

/// Where the body is.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum MessageBody {
    Inline(Bytes),
    /// The body is too large for the stream, and must be fetched from this path of subscribe.
    Reference {
        path: String,
        bytes: u64,
    },
}

/// An event as hooksctl has received it from subscribe.
#[derive(Debug, Clone)]
pub struct Message {
    pub source: String,
    pub sequence: i64,
    /// Whether the event advances the reader's cursor. A replay doesn't, because it arrives out of
    /// order.
    pub moves_cursor: bool,
    pub provider_id: String,
    pub event_id: String,
    pub event_type: Option<String>,
    pub received_at: Timestamp,
    /// The time that the provider signed.
    pub signed_at: Option<Timestamp>,
    pub method: String,
    pub path: String,
    pub headers: Vec<Header>,
    /// Which headers contain the source's credentials and signature.
    pub locations: Locations,
    pub body: MessageBody,
    pub body_sha256: String,
    /// The original JSON.
    pub raw: String,
    /// When this process got the event.
    pub read_at: SleepAwareInstant,
}

impl Message {
    /// The event with this body, as filters see it.
    pub fn document(&self, body: Bytes) -> Document {
        Document::event(&EventParts {
            event_type: self.event_type.as_deref(),
            method: &self.method,
            target: self.path.as_bytes(),
            headers: &self.headers,
            body,
        })
    }

    /// Parses the JSON of an event. `id` is the sequence from the stream, if it has one.
    pub fn parse(source: &str, id: Option<i64>, raw: &str) -> Result<Self, FieldError> {
        let event: StreamEvent<'_> =
            serde_json::from_str(raw).map_err(|error| format!("not an event: {error}"))?;
        let body = match event.body {
            Body::Inline(bytes) => MessageBody::Inline(bytes.into_owned().into()),
            Body::Reference => MessageBody::Reference {
                path: body_path(source, event.body_ref)?,
                bytes: event.body_bytes.map_or(0, i64::unsigned_abs),
            },
        };

        Ok(Self {
            source: source.to_owned(),
            sequence: id.unwrap_or(event.sequence),
            moves_cursor: id.is_some() && !event.replay,
            provider_id: event.provider_id.into_owned(),
            event_id: event.event_id.into_owned(),
            event_type: event.event_type.map(Cow::into_owned),
            received_at: event.received_at,
            signed_at: event.provider_timestamp,
            method: event.method.into_owned(),
            path: event.path.into_owned(),
            headers: event.header_list.0.into_owned(),
            locations: Locations::from_headers(
                &event.credential_headers,
                event.scheme_headers.into_owned(),
            ),
            body,
            body_sha256: event.body_sha256,
            raw: raw.to_owned(),
            read_at: SleepAwareInstant::now(),
        })
    }

    /// Returns the event in the form from which a request to a target is built.
    pub fn outgoing<'a>(&'a self, body: &'a Bytes) -> hooks_outgoing::OutgoingEvent<'a> {
        hooks_outgoing::OutgoingEvent {
            source: &self.source,
            sequence: self.sequence,
            id: &self.event_id,
            provider_id: &self.provider_id,
            event_type: self.event_type.as_deref(),
            method: &self.method,
            target: self.path.as_bytes(),
            headers: &self.headers,
            body,
            body_sha256: &[],
            locations: &self.locations,
        }
    }

    /// Whether subscribe has masked this header, because the token lacks the scope `credentials`.
    pub fn is_masked(&self, (name, value): &Header) -> bool {
        value == MASK.as_bytes() && self.locations.is_reusable(name, &self.headers)
    }

    pub fn body_bytes(&self) -> u64 {
        match &self.body {
            MessageBody::Inline(bytes) => bytes.len() as u64,
            MessageBody::Reference { bytes, .. } => *bytes,
        }
    }

    /// Fails if these are not the bytes that ingest hashed.
    pub fn check_body(&self, body: &[u8]) -> Result<(), FieldError> {
        let actual_hash = hex::encode(Sha256::digest(body));
        if actual_hash.eq_ignore_ascii_case(&self.body_sha256) {
            return Ok(());
        }

        Err(format!(
            "its body has the SHA-256 {actual_hash}, not {} as stored",
            self.body_sha256
        )
        .into())
    }

    /// The service's JSON with `source` added as its first member, for `--json`. It is not parsed,
    /// so it keeps members that this build does not know.
    pub fn to_json(&self) -> serde_json::Result<String> {
        let members = self.raw.trim_start().strip_prefix('{').unwrap_or(&self.raw);
        let source = serde_json::to_string(&self.source)?;
        Ok(format!(r#"{{"source":{source},{members}"#))
    }

    /// An event with an empty body. The members of `changes` replace the defaults.
    #[cfg(test)]
    pub fn sample_json(changes: serde_json::Value) -> String {
        let mut event = serde_json::json!({
            "provider_id": "d",
            "event_id": "evt_1",
            "sequence": 3,
            "received_at": "2026-05-09T14:00:01Z",
            "method": "POST",
            "path": "/ingest/demo",
            "headers": {},
            "header_list": [],
            "replay": false,
            "body": "",
            "body_sha256": hex::encode(Sha256::digest(b"")),
        });

        for (name, value) in changes.as_object().expect("an object") {
            event[name] = value.clone();
        }
        event.to_string()
    }
}

/// Checks the path from which a large body is fetched.
fn body_path(source: &str, body_ref: Option<String>) -> Result<String, FieldError> {
    let path = body_ref.ok_or("its body is not inline, and it has no body_ref")?;
    // The request for the body carries the token, so the path must stay within this source's
    // routes.
    if !path.starts_with(&format!("/subscribe/{source}/")) || path.contains("..") {
        return Err("its body_ref does not belong to its source".into());
    }
    Ok(path)
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::{Value, json};

    fn parse(id: Option<i64>, changes: Value) -> Result<Message, FieldError> {
        Message::parse("demo", id, &Message::sample_json(changes))
    }

    fn by_reference(path: &str) -> Result<Message, FieldError> {
        let changes = json!({"body": "@ref", "body_ref": path, "body_bytes": 5});
        parse(Some(1), changes)
    }

    #[test]
    fn headers_keep_order_spelling_duplicates_and_bytes() {
        let headers = json!([["x-a", "1"], ["X-A", "2"], ["X-B", {"base64": "gP8="}]]);

        let message = parse(None, json!({"header_list": headers})).expect("an event");

        let expected: Vec<Header> = vec![
            (b"x-a".to_vec(), b"1".to_vec()),
            (b"X-A".to_vec(), b"2".to_vec()),
            (b"X-B".to_vec(), vec![0x80, 0xff]),
        ];
        assert_eq!(message.headers, expected);
        assert_eq!((message.sequence, message.moves_cursor), (3, false));
        assert_eq!(message.check_body(b""), Ok(()));
        assert!(message.check_body(b"x").is_err());
    }

    #[test]
    fn json_has_the_source_and_keeps_unknown_members() {
        let message = parse(Some(3), json!({"later": 1})).expect("an event");

        let json: Value = serde_json::from_str(&message.to_json().expect("text")).expect("JSON");

        assert_eq!(
            (&json["source"], &json["later"]),
            (&json!("demo"), &json!(1))
        );
    }

    #[test]
    fn body_reference_must_belong_to_the_source() {
        let path = "/subscribe/demo/events/1/body";
        let good = by_reference(path).expect("an event");
        assert_eq!(
            good.body,
            MessageBody::Reference {
                path: path.to_owned(),
                bytes: 5
            }
        );

        for bad in [
            "http://elsewhere/",
            "//elsewhere/x",
            "/subscribe/demo/../../x",
            "/api/tokens",
        ] {
            assert!(by_reference(bad).is_err(), "{bad}");
        }
    }

    #[test]
    fn invalid_events_are_rejected() {
        for text in ["", "[]", "{}"] {
            assert!(Message::parse("demo", Some(1), text).is_err(), "{text}");
        }
        assert!(parse(Some(1), json!({"body": "!"})).is_err());
        assert!(parse(None, json!({"sequence": null})).is_err());
    }
}
