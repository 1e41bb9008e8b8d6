//! The inputs for building a request: the stored event, the settings for its receiver, and the
//! reason for sending it.

use crate::signing::Signing;
use bytes::Bytes;
use hooks_core::event::Event;
use hooks_verify::{Header, Locations, Secret};
use sha2::{Digest as _, Sha256};
use url::Url;

/// The headers that carry credentials whatever the source's scheme is. Scripts never see them.
pub const CREDENTIAL_HEADERS: [&str; 2] = ["authorization", "cookie"];

/// Whether a header's name is one of `names`, ignoring case.
pub fn is_among(name: &[u8], names: &[&str]) -> bool {
    names
        .iter()
        .any(|candidate| name.eq_ignore_ascii_case(candidate.as_bytes()))
}

/// The parts of a stored event that a request is built from.
#[derive(derive_more::Debug, Clone, Copy)]
pub struct OutgoingEvent<'a> {
    /// The name of its source.
    pub source: &'a str,
    /// Its number within the source.
    pub sequence: i64,
    /// The id that the relay gave the event.
    pub id: &'a str,
    /// The provider's id for the event, or the relay's id if the provider sent none.
    pub provider_id: &'a str,
    /// Its type, if it has one.
    pub event_type: Option<&'a str>,
    /// The method as received.
    pub method: &'a str,
    /// Path and query as received.
    #[debug(skip)]
    pub target: &'a [u8],
    /// The headers as received.
    #[debug(skip)]
    pub headers: &'a [Header],
    /// The body as received.
    #[debug(skip)]
    pub body: &'a Bytes,
    /// The stored SHA-256 of `body`. Leave it empty if there is none, or if `body` was changed.
    pub body_sha256: &'a [u8],
    /// Where the source's requests carry credentials and signatures, now or under earlier settings.
    pub locations: &'a Locations,
}

impl<'a> OutgoingEvent<'a> {
    /// Borrows the parts of a stored event.
    pub fn new(event: &'a Event, locations: &'a Locations) -> Self {
        Self {
            source: &event.source,
            sequence: event.sequence,
            id: &event.event_id,
            provider_id: event.provider_or_event_id(),
            event_type: event.event_type.as_deref(),
            method: &event.method,
            target: &event.target,
            headers: &event.headers,
            body: &event.body,
            body_sha256: &event.body_sha256,
            locations,
        }
    }

    /// The SHA-256 of the body that is sent. Reuses the stored digest if the body is unchanged.
    pub(crate) fn digest_of(&self, sent_body: &Bytes) -> [u8; 32] {
        // Comparing pointers is enough: `Bytes` is immutable, so a changed body has a new address.
        let is_stored_body = std::ptr::eq::<[u8]>(&sent_body[..], &self.body[..]);
        if is_stored_body && let Ok(stored_digest) = self.body_sha256.try_into() {
            return stored_digest;
        }

        Sha256::digest(sent_body).into()
    }
}

/// The settings for turning events into requests to one receiver. It has no `Default` on purpose,
/// so that adding a field forces every caller to choose a value.
#[derive(derive_more::Debug)]
pub struct RequestPlan {
    /// The receiver's URL.
    #[debug(skip)]
    pub url: Url,
    /// Sends the stored method instead of `POST`.
    pub preserve_method: bool,
    /// Appends the event's path and query to `url`.
    pub preserve_path: bool,
    /// Also sends the provider's credentials. Scripts never see them.
    pub forward_credentials: bool,
    /// Also sends the headers that proxies in front of the relay have added.
    pub keep_proxy_headers: bool,
    /// Headers to set after the script has run. They replace headers of the same name.
    pub headers: Vec<(String, Secret)>,
    /// How to sign the request anew in a provider's format. `None` keeps the stored signature.
    pub signing: Option<Signing>,
    /// The secrets for `X-Hooks-Signature`, newest first. Without any, the request has no such
    /// header.
    pub secrets: Vec<Secret>,
}

/// Why a request is sent. This decides some of the relay's own headers.
#[derive(Debug, Clone, Copy)]
pub enum SendReason<'a> {
    /// An attempt to deliver an event to a subscription.
    Attempt {
        /// The id of the delivery.
        delivery: &'a str,
        /// The attempt's number, counted from 1. The history can show another number, because it is
        /// assigned when the attempt is recorded, and a late attempt of another worker may be
        /// recorded first.
        number: i32,
        /// Whether an operator has requested the event again.
        replay: bool,
    },
    /// A test request for a subscription. The test event has no sequence.
    Test,
    /// `hooksctl forward` sends the event to a developer's own handler.
    Forward {
        /// Whether the event is sent again.
        replay: bool,
    },
}

impl SendReason<'_> {
    pub(crate) fn is_replay(self) -> bool {
        match self {
            Self::Attempt { replay, .. } | Self::Forward { replay } => replay,
            Self::Test => false,
        }
    }
}
