//! A verified event that is about to be stored. The verifier has made its id and type short and
//! printable, and the rest is stored as bytes, so that the database has no value to reject.

use bytes::Bytes;
use hooks_core::config::{DedupeWindow, SYSTEM_SOURCE};
use hooks_core::event::ids;
use hooks_verify::{Dedupe, DuplicatePolicy, Endpoint};
use sha2::{Digest as _, Sha256};
use std::borrow::Cow;
use std::net::IpAddr;
use std::sync::Arc;
use time::OffsetDateTime;

/// The memory that a held event takes besides its content: its `StoreJob` of 400 bytes, in a B-tree
/// whose nodes are half full, and its entry in a hash map.
const OVERHEAD_BYTES: usize = 1024;
/// The size of the body in a test write: four of PostgreSQL's pages.
const TEST_WRITE_BODY_BYTES: usize = 32 << 10;

/// An event as a writer stores it.
#[derive(Debug)]
pub struct NewEvent {
    pub source: Arc<str>,
    pub event_id: String,
    pub dedupe_key: [u8; 32],
    pub variant: EventVariant,
    /// For how many seconds an event with the same `dedupe_key` can be a duplicate; 0 if
    /// deduplication is off.
    pub window_seconds: i64,
    pub provider_id: Option<String>,
    pub event_type: Option<String>,
    pub provider_timestamp: Option<OffsetDateTime>,
    /// The scheme that verified the event. See [`hooks_verify::VerifiedEvent::scheme`].
    pub verified_scheme: Option<i64>,
    /// True if the event doesn't prove that the provider's webhook works, because it has the
    /// [`hooks_core::event::SAMPLE_HEADER`] or was fetched from the provider's API.
    pub is_sample: bool,
    pub method: String,
    pub target: Vec<u8>,
    /// The headers, encoded by [`hooks_core::event::encode_headers`].
    pub headers: Vec<u8>,
    /// Whether the headers have the sender's order and spelling.
    pub has_raw_headers: bool,
    pub remote_addr: Option<IpAddr>,
    pub body: Bytes,
    pub body_sha256: [u8; 32],
}

impl NewEvent {
    /// Approximate size in a batch or in memory, in bytes.
    pub fn size(&self) -> usize {
        let id_bytes = self.provider_id.as_ref().map_or(0, String::len);
        let type_bytes = self.event_type.as_ref().map_or(0, String::len);
        let request_bytes = self.body.len() + self.headers.len() + self.target.len();

        request_bytes + id_bytes + type_bytes + OVERHEAD_BYTES
    }

    /// A hash of everything that identifies the event. Two events of a source with the same hash
    /// are duplicates. The log recognises a few more, such as a retry with a new credential.
    pub fn identity(&self) -> [u8; 32] {
        if self.window_seconds == 0 {
            return self.dedupe_key;
        }

        let event_type = match &self.event_type {
            Some(event_type) if self.variant.compares_type => event_type,
            _ => "",
        };
        let mut hash = Sha256::new_with_prefix(self.dedupe_key);
        hash.update(event_type.len().to_be_bytes());
        hash.update(event_type);

        match self.variant.endpoint {
            Endpoint::Url => hash.update(&self.target),
            Endpoint::Signed(id) => hash.update(id.to_be_bytes()),
            Endpoint::Unknown => {}
        }
        hash.finalize().into()
    }

    /// A hash of the whole request and its sender's address, which lets the queue merge identical
    /// held webhooks. None if deduplication is on, because `identity` then serves that purpose.
    pub fn fingerprint(&self) -> Option<[u8; 32]> {
        if self.window_seconds > 0 {
            return None;
        }

        let sender = self.remote_addr.map(|address| address.to_string());
        let sender = sender.unwrap_or_default();
        let parts = [
            sender.as_bytes(),
            self.method.as_bytes(),
            &self.target,
            &self.headers,
        ];

        let mut hash = Sha256::new_with_prefix(self.body_sha256);
        for part in parts {
            hash.update(part.len().to_be_bytes());
            hash.update(part);
        }
        Some(hash.finalize().into())
    }

    /// An event that tests the database, and is never committed. Its body cannot be compressed and
    /// needs several new pages, so a full disk rejects it.
    pub fn for_test_write(now: OffsetDateTime) -> Self {
        let event_id = ids::event_id(now);
        let body: Vec<u8> = rand::random_iter().take(TEST_WRITE_BODY_BYTES).collect();

        Self {
            source: SYSTEM_SOURCE.into(),
            dedupe_key: Sha256::digest(&event_id).into(),
            event_id,
            variant: EventVariant::default(),
            window_seconds: 0,
            provider_id: None,
            event_type: None,
            provider_timestamp: None,
            verified_scheme: None,
            is_sample: false,
            method: "POST".to_owned(),
            target: b"/".to_vec(),
            headers: Vec::new(),
            has_raw_headers: true,
            remote_addr: None,
            body_sha256: Sha256::digest(&body).into(),
            body: body.into(),
        }
    }
}

/// What makes an event new although a stored one has its `dedupe_key`. By default, nothing does.
/// `is_other_event()` in the database applies this.
#[derive(Debug, Default)]
pub struct EventVariant {
    /// Whether another type makes it new.
    pub compares_type: bool,
    /// Whether another URL makes it new.
    pub endpoint: Endpoint,
    /// The names of the query parameters that don't count as part of the URL, because they hold the
    /// source's credential. They are in lower case, and separated by `&`.
    pub credential_parameters: Option<String>,
}

/// What makes a later event a duplicate of this one, and for how long.
pub struct DedupeRule<'a> {
    pub dedupe: Cow<'a, Dedupe>,
    pub window: DedupeWindow,
}

/// The fields of a [`NewEvent`] that the log uses to recognise duplicates.
pub struct DedupeIdentity {
    pub dedupe_key: [u8; 32],
    pub window_seconds: i64,
}

impl DedupeIdentity {
    pub fn new(
        rule: Option<DedupeRule<'_>>,
        policy: DuplicatePolicy,
        body_sha256: &[u8; 32],
        event_id: &str,
    ) -> Self {
        if let Some(rule) = rule
            && let DedupeWindow::For(window) = rule.window
        {
            let has_fraction = window.subsec_nanos() > 0;
            return Self {
                dedupe_key: rule.dedupe.key(policy, body_sha256),
                window_seconds: window.as_secs() as i64 + i64::from(has_fraction),
            };
        }

        // This key is unique, so it matches only if the writer sends this same event again.
        Self {
            dedupe_key: Sha256::digest(event_id).into(),
            window_seconds: 0,
        }
    }
}

/// Whether a duplicate has caused its stored event to be delivered again.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Redelivery {
    /// The duplicate was only recorded, because the provider retries by itself, or ingest requested
    /// the delivery.
    NotRequested,
    /// Listeners and subscriptions get the event again.
    Started,
    /// The event was delivered too recently or too often.
    RateLimited,
}
