//! Events in the stream and in responses.

use super::{HeaderList, JoinedHeaders};
use base64::Engine as _;
use base64::display::Base64Display;
use base64::engine::general_purpose::STANDARD;
use hooks_core::Timestamp;
use hooks_core::event::Duplicates;
use hooks_core::event::delivery::{DeliveryId, DeliveryState, FailureReason, SubscriptionId};
use serde::{Deserialize, Deserializer, Serialize, Serializer, de};
use std::borrow::Cow;
use utoipa::ToSchema;

/// The value of `body` when the body is too large for the message. It is deliberately not base64,
/// so that old clients skip the message as malformed.
const BY_REFERENCE: &str = "@ref";

/// An event as it was received.
// The order of the fields is part of the contract with clients. They are `Cow`s, so that the
// service can serialise an event without copying it.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[schema(as = Event)]
pub struct StreamEvent<'a> {
    /// The provider's id of the event, or `event_id` if the provider sent none.
    pub provider_id: Cow<'a, str>,
    /// The timestamp that the provider has signed, if there is one.
    pub provider_timestamp: Option<Timestamp>,
    /// When the relay stored the event.
    pub received_at: Timestamp,
    /// The headers by name, in canonical case (`Webhook-Id`). Repeated headers are joined by `, `.
    #[schema(value_type = HashMap<String, String>)]
    pub headers: JoinedHeaders<'a>,
    /// The body in base64, or `@ref` if the event is too long for a message. `body_ref` then says
    /// where the body is.
    #[schema(value_type = String)]
    pub body: Body<'a>,
    /// The SHA-256 of the body, in hexadecimal digits.
    pub body_sha256: String,
    /// The path from which to fetch the body. It is present only if `body` is `@ref`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub body_ref: Option<String>,
    /// The length of the body. It is present only if `body` is `@ref`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub body_bytes: Option<i64>,
    /// The relay's id of the event. It is the same in every attempt and replay, so use it to detect
    /// duplicates.
    pub event_id: Cow<'a, str>,
    /// The event's number within its source.
    pub sequence: i64,
    /// The HTTP method of the request.
    pub method: Cow<'a, str>,
    /// The path and query of the request, with credentials masked.
    pub path: Cow<'a, str>,
    /// `[name, value]` for every header, in order and as sent. A value that is not UTF-8 is
    /// `{"base64": …}`. Reusable credentials and cookies are `***`, unless the token has the scope
    /// `credentials` or `admin`.
    #[schema(value_type = Vec<Vec<Value>>)]
    pub header_list: HeaderList<'a>,
    /// The event's type, if it has one.
    pub event_type: Option<Cow<'a, str>>,
    /// Whether the event is sent again as a replay.
    pub replay: bool,
    /// The headers that the source's scheme reads or signs, in lower case. Omitted if empty.
    #[serde(default, skip_serializing_if = "<[_]>::is_empty")]
    #[schema(value_type = Option<Vec<String>>)]
    pub scheme_headers: Cow<'a, [String]>,
    /// The headers that hold the source's credential, in lower case. Omitted if empty.
    #[serde(default, skip_serializing_if = "<[_]>::is_empty")]
    #[schema(value_type = Option<Vec<String>>)]
    pub credential_headers: Cow<'a, [String]>,
}

/// The body of a [`StreamEvent`].
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Body<'a> {
    /// The bytes of the body, which are serialised as base64.
    Inline(Cow<'a, [u8]>),
    /// The body must be fetched from [`StreamEvent::body_ref`].
    Reference,
}

impl Serialize for Body<'_> {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        match self {
            Body::Inline(bytes) => serializer.collect_str(&Base64Display::new(bytes, &STANDARD)),
            Body::Reference => serializer.serialize_str(BY_REFERENCE),
        }
    }
}

impl<'de> Deserialize<'de> for Body<'_> {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let text = String::deserialize(deserializer)?;
        if text == BY_REFERENCE {
            return Ok(Self::Reference);
        }

        let bytes = STANDARD
            .decode(text)
            .map_err(|_| de::Error::custom("its body is not base64"))?;
        Ok(Self::Inline(bytes.into()))
    }
}

/// An event with its deliveries and its duplicates.
#[derive(Debug, Clone, Serialize, Deserialize, ToSchema)]
pub struct EventDetail<'a> {
    /// The event, in the same form as in a stream.
    #[serde(flatten)]
    pub event: StreamEvent<'a>,
    /// One entry for each subscription that delivers or delivered the event.
    pub deliveries: Vec<EventDelivery>,
    /// The duplicates that have arrived.
    pub duplicates: Duplicates,
}

/// The delivery of an event to one subscription.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[cfg_attr(feature = "rows", derive(postgres_from_row::FromRow))]
pub struct EventDelivery {
    /// The delivery's id.
    pub id: DeliveryId,
    /// The subscription's id.
    pub subscription_id: SubscriptionId,
    /// The subscription's name.
    pub subscription: String,
    /// The delivery's status.
    pub state: DeliveryState,
    /// The number of attempts so far.
    pub attempts: i32,
    /// When the next attempt is due. Null unless the delivery is pending.
    pub next_attempt_at: Option<Timestamp>,
    /// When the delivery ended.
    pub completed_at: Option<Timestamp>,
    /// Why the delivery was given up. Null unless it has failed.
    pub failure: Option<FailureReason>,
    /// With `debounce`: the sequence of the newer event for which the delivery was cancelled.
    pub replaced_by: Option<i64>,
}

/// An event without its headers and body.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct EventSummary {
    /// The provider's id of the event, or `event_id` if the provider sent none.
    pub provider_id: String,
    /// The timestamp that the provider has signed, if there is one.
    pub provider_timestamp: Option<Timestamp>,
    /// When the relay stored the event.
    pub received_at: Timestamp,
    /// The relay's id of the event.
    pub event_id: String,
    /// The event's number within its source.
    pub sequence: i64,
    /// The HTTP method of the request.
    pub method: String,
    /// The path and query of the request, with credentials masked.
    pub path: String,
    /// The event's type, if it has one.
    pub event_type: Option<String>,
    /// The length of the body.
    pub body_bytes: i64,
    /// The SHA-256 of the body, in hexadecimal digits.
    pub body_sha256: String,
    /// The sender's IP address.
    pub remote_addr: Option<String>,
}

/// A number of stored events.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct EventCount {
    /// The number of events.
    pub count: i64,
}

/// The sources that a token can read, sorted.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct SourceList {
    /// The names of the sources.
    pub sources: Vec<String>,
}
