//! Turns a published event into one that a writer can store.

use crate::sources::ReadySource;
use crate::store::event::{DedupeIdentity, DedupeRule, EventVariant, NewEvent};
use actix_web::http::header::{HeaderName, HeaderValue};
use bytes::Bytes;
use hooks_core::FieldError;
use hooks_core::config::DedupeWindow;
use hooks_core::event::encode_headers;
use hooks_ingest_api::cookies;
use hooks_verify::{Dedupe, DuplicatePolicy, Header};
use serde_json::{Map, Value};
use sha2::{Digest, Sha256};
use std::borrow::Cow;
use std::net::IpAddr;
use time::OffsetDateTime;
use time::format_description::well_known::Rfc3339;

/// The maximum length of an event's type or idempotency key.
const MAX_TEXT_BYTES: usize = 255;
/// The maximum total size of an event's headers.
const MAX_HEADER_BYTES: usize = 16 * 1024;
/// Headers that an application may not set, because they describe the body or the connection.
const RESERVED_HEADERS: [&str; 5] = [
    "content-type",
    "content-length",
    "transfer-encoding",
    "host",
    "connection",
];

/// An event as the application published it.
#[derive(Debug)]
pub struct PublishedEvent {
    pub event_id: String,
    pub event_type: String,
    /// The idempotency key. Two events with the same key, type and body are duplicates.
    pub key: Option<String>,
    pub headers: Map<String, Value>,
    pub body: Bytes,
    pub remote_addr: Option<IpAddr>,
}

impl PublishedEvent {
    /// Validates the event, and converts it into one that a writer can store.
    ///
    /// # Errors
    /// The event is invalid. The error says which part of it is wrong.
    pub fn into_event(mut self, source: &ReadySource) -> Result<NewEvent, FieldError> {
        self.check_limits(source)?;
        let headers = self.headers_to_store()?;

        // Hash the data before it is wrapped, because the envelope's timestamp would make
        // duplicates differ.
        let mut body_sha256 = Sha256::digest(&self.body).into();
        let rule = self.key.as_ref().map(|key| DedupeRule {
            dedupe: Cow::Owned(Dedupe::Ids(vec![key.clone(), self.event_type.clone()])),
            window: DedupeWindow::For(source.definition.idempotency_key_window),
        });
        let identity = DedupeIdentity::new(
            rule,
            DuplicatePolicy::SameBody,
            &body_sha256,
            &self.event_id,
        );

        if source.envelope {
            self.body = self.in_envelope();
            body_sha256 = Sha256::digest(&self.body).into();
        }

        Ok(NewEvent {
            source: source.name.clone(),
            dedupe_key: identity.dedupe_key,
            variant: EventVariant::default(),
            window_seconds: identity.window_seconds,
            event_id: self.event_id,
            provider_id: self.key,
            event_type: Some(self.event_type),
            provider_timestamp: None,
            verified_scheme: None,
            is_sample: false,
            method: "POST".to_owned(),
            target: format!("/publish/{}", source.name).into_bytes(),
            headers: encode_headers(&headers),
            has_raw_headers: true,
            remote_addr: self.remote_addr,
            body: self.body,
            body_sha256,
        })
    }

    fn check_limits(&self, source: &ReadySource) -> Result<(), FieldError> {
        check_text("type", &self.event_type)?;
        if let Some(key) = &self.key {
            check_text("key", key)?;
        }

        let size = self.body.len() as u64;
        let limit = source.configured_body_limit;
        if size > limit {
            let message =
                format!("the event has {size} bytes, but this source takes at most {limit}");
            return Err(message.into());
        }
        Ok(())
    }

    fn headers_to_store(&self) -> Result<Vec<Header>, FieldError> {
        let mut headers: Vec<Header> = validate_headers(&self.headers)?
            .into_iter()
            .map(|(name, value)| (name.into(), value.into()))
            .collect();

        // An application on the inspector's host may pass on the headers that it got from a
        // browser.
        cookies::remove_reserved(&mut headers);
        Ok(headers)
    }

    /// Wraps the data in the structure that Standard Webhooks recommends ("Payload structure"). The
    /// data keeps its bytes.
    fn in_envelope(&self) -> Bytes {
        let timestamp = OffsetDateTime::now_utc()
            .truncate_to_millisecond()
            .format(&Rfc3339)
            .unwrap_or_default();

        let start = format!(
            r#"{{"type":{},"timestamp":"{timestamp}","data":"#,
            Value::from(&*self.event_type)
        );
        [start.as_bytes(), &self.body, b"}"].concat().into()
    }
}

fn check_text(name: &str, text: &str) -> Result<(), FieldError> {
    let has_valid_length = (1..=MAX_TEXT_BYTES).contains(&text.len());
    if !has_valid_length || text.contains(char::is_control) {
        let message =
            format!("{name} must have 1 to {MAX_TEXT_BYTES} bytes without control characters");
        return Err(message.into());
    }
    Ok(())
}

/// Checks the application's headers, and returns them with `Content-Type` added at the front.
fn validate_headers(
    custom_headers: &Map<String, Value>,
) -> Result<Vec<(String, String)>, FieldError> {
    let mut headers = vec![("Content-Type".to_owned(), "application/json".to_owned())];

    for (name, value) in custom_headers {
        let lowercase_name = name.to_ascii_lowercase();
        if HeaderName::from_bytes(name.as_bytes()).is_err() {
            return Err("headers: a name is not valid in HTTP".into());
        }
        if RESERVED_HEADERS.contains(&lowercase_name.as_str())
            || lowercase_name.starts_with("x-hooks-")
        {
            return Err(format!("headers: {name} is reserved").into());
        }

        let Some(text) = value.as_str() else {
            return Err(format!("headers: {name} must be a string").into());
        };
        headers.push((name.clone(), text.to_owned()));
    }

    for (name, value) in &headers {
        if HeaderValue::from_bytes(value.as_bytes()).is_err() {
            let message =
                format!("headers: {name} contains a line break or another control character");
            return Err(message.into());
        }
    }

    let size: usize = headers
        .iter()
        .map(|(name, value)| name.len() + value.len())
        .sum();
    if size > MAX_HEADER_BYTES {
        let message = format!("headers: must have at most {MAX_HEADER_BYTES} bytes, not {size}");
        return Err(message.into());
    }
    Ok(headers)
}
