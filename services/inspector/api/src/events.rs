//! Stored events, as the inspector's API lists, shows and replays them.

use crate::push::{Delivery, LastOutcome};
use crate::query;
use hooks_core::api::MAX_PAGE_SIZE;
use hooks_core::event::Duplicates;
use hooks_core::event::delivery::SubscriptionId;
use hooks_core::{Timestamp, text_enum};
use hooks_push_api::ErrorKind;
use hooks_subscribe_api::Order;
use serde::{Deserialize, Serialize};
use utoipa::openapi::RefOr;
use utoipa::openapi::schema::{ArrayBuilder, ObjectBuilder, OneOfBuilder, Schema, Type};
use utoipa::{IntoParams, PartialSchema, ToSchema};

/// The parameters of `GET /api/events`.
#[derive(Debug, Clone, Default, Serialize, Deserialize, IntoParams)]
#[serde(default)]
pub struct SearchQuery {
    /// Only events of this source.
    pub source: Option<String>,
    /// Search conditions, such as `body.data.id=evt-1 and headers.x-github-event=push`. A bare
    /// value, such as `cus_123` or `müller`, matches as whole words in any field.
    pub q: Option<String>,
    /// Whether a bare value must be the whole value of a field. Default: false.
    pub whole_values: Option<bool>,
    /// Only events of this type, or of types such as `invoice.*,charge.failed`.
    #[serde(rename = "type")]
    pub event_type: Option<String>,
    /// Only the event with this id, either the provider's id or the event id.
    pub provider_id: Option<String>,
    /// Only events for the subscription with this id. `state` then refers to it alone, here and
    /// in the results.
    #[param(value_type = Option<String>)]
    pub subscription: Option<SubscriptionId>,
    /// Only events whose deliveries are in this state.
    #[param(inline)]
    pub state: Option<EventState>,
    /// Received within this period before now, such as `15m`, `24h` or `7d`.
    pub last: Option<String>,
    /// Received at or after this time (RFC 3339).
    #[param(inline)]
    pub from: Option<Timestamp>,
    /// Received before this time (RFC 3339).
    #[param(inline)]
    pub until: Option<Timestamp>,
    /// Only events with a higher sequence. Needs `source`.
    pub after: Option<i64>,
    /// Only events with a lower sequence. Needs `source`.
    pub before: Option<i64>,
    /// `desc` lists the newest events first, and `asc` the oldest. Default: `desc`.
    #[param(inline)]
    pub order: Option<Order>,
    /// Whether to add `summary` to each event. A page then has at most 50 events.
    pub summaries: Option<bool>,
    /// Maximum number of results per page, 1 to 500. Default: 100.
    #[serde(deserialize_with = "query::number::<_, MAX_PAGE_SIZE>")]
    #[param(minimum = 1, maximum = 500)]
    pub limit: Option<i64>,
    /// Start of the page. Follow the `next` link instead of setting it yourself.
    pub cursor: Option<String>,
}

/// The parameters of `GET /api/events/completions`.
#[derive(Debug, Clone, Default, Serialize, Deserialize, IntoParams)]
#[serde(default)]
pub struct CompletionQuery {
    /// Only from events of this source. Default: all sources except `hooks.system`.
    pub source: Option<String>,
    /// The part of the current word that has been typed so far. A completion can contain it
    /// anywhere, in upper or lower case.
    pub prefix: Option<String>,
}

/// Suggestions for a word of a search.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct Completions {
    /// At most 20 suggestions. Event types come before fields, and shorter ones come first.
    pub items: Vec<Completion>,
}

/// A suggestion for a word of a search.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct Completion {
    /// The text that replaces the word, such as `type=push` or `body.data.id`.
    pub text: String,
    /// Whether the text is complete, or still needs an operator.
    pub kind: CompletionKind,
}

text_enum! {
    /// What a completion suggests.
    CompletionKind {
        /// A condition on the event type.
        Type = "type",
        /// The path of a field, without an operator.
        Field = "field",
    }
}

/// The parameters of `GET /api/events/live`.
#[derive(Debug, Clone, Default, Serialize, Deserialize, IntoParams)]
#[serde(default)]
pub struct LiveEventQuery {
    /// Only events of this source.
    pub source: Option<String>,
    /// Search conditions, such as `body.data.id=evt-1 and headers.x-github-event=push`. A bare
    /// value, such as `cus_123` or `müller`, matches as whole words in any field.
    pub q: Option<String>,
    /// Whether a bare value must be the whole value of a field. Default: false.
    pub whole_values: Option<bool>,
    /// Only events of this type, or of types such as `invoice.*,charge.failed`.
    #[serde(rename = "type")]
    pub event_type: Option<String>,
    /// Only the event with this id, either the provider's id or the event id.
    pub provider_id: Option<String>,
    /// Received at or after this time (RFC 3339).
    #[param(inline)]
    pub from: Option<Timestamp>,
    /// Received before this time (RFC 3339).
    #[param(inline)]
    pub until: Option<Timestamp>,
    /// Start after this position, the `id` of an earlier message. `Last-Event-ID` does the same.
    /// Default: new events only.
    pub after: Option<String>,
}

text_enum! {
    /// Selects events by their deliveries.
    EventState {
        /// At least one was delivered, and none has failed, is pending or was cancelled by a user.
        Delivered = "delivered",
        /// At least one has failed.
        Failed = "failed",
        /// At least one is pending or being sent.
        Pending = "pending",
        /// At least one is pending, and has not been tried since it was queued.
        Waiting = "waiting",
        /// At least one is pending or being sent after a failed attempt.
        Retrying = "retrying",
        /// Any of `retrying` and `failed`.
        Failures = "failures",
        /// A user has cancelled at least one. Scripts and `debounce` do not count.
        Cancelled = "cancelled",
        /// A newer event has replaced at least one, with `debounce`.
        Replaced = "replaced",
        /// A subscription's filter could not read the body, and nobody has sent or dismissed the
        /// event since.
        Unreadable = "unreadable",
        /// Any of `failed`, `pending`, `cancelled` and `unreadable`.
        Undelivered = "undelivered",
        /// The event has no deliveries.
        None = "none",
    }
}

/// An event without its headers and body.
#[derive(Debug, Clone, Serialize, Deserialize, ToSchema)]
pub struct EventSummary {
    /// Name of the source.
    pub source: String,
    /// Number of the event within its source. Later events have higher numbers; numbers may be
    /// skipped.
    pub sequence: i64,
    /// The id that the relay gave the event.
    pub event_id: String,
    /// The provider's id, or `event_id` if there is none.
    pub provider_id: String,
    /// The type of the event, such as `invoice.paid`, if it has one.
    pub event_type: Option<String>,
    /// When the event was received.
    pub received_at: Timestamp,
    /// When the provider signed the request, if its signature contains a time.
    pub provider_timestamp: Option<Timestamp>,
    /// HTTP method of the request.
    pub method: String,
    /// Path and query of the request. Credentials are masked.
    pub path: String,
    /// IP address of the sender.
    pub remote_addr: Option<String>,
    /// Size of the body in bytes.
    pub body_bytes: i64,
    /// SHA-256 of the body.
    pub body_sha256: String,
    /// When the event was erased, or null. An erased event has an empty path, and no headers, body
    /// or sender.
    pub erased_at: Option<Timestamp>,
    /// The state of its deliveries.
    pub delivery_summary: DeliverySummary,
    /// What happened, such as `pull_request opened · acme/shop #12`. Only with `summaries=true`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub summary: Option<String>,
}

/// The event as the subscribe service lists it.
impl From<EventSummary> for hooks_subscribe_api::EventSummary {
    fn from(event: EventSummary) -> Self {
        Self {
            provider_id: event.provider_id,
            provider_timestamp: event.provider_timestamp,
            received_at: event.received_at,
            event_id: event.event_id,
            sequence: event.sequence,
            method: event.method,
            path: event.path,
            event_type: event.event_type,
            body_bytes: event.body_bytes,
            body_sha256: event.body_sha256,
            remote_addr: event.remote_addr,
        }
    }
}

/// The deliveries of an event: their number by state, and what holds the event up.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize, ToSchema)]
#[cfg_attr(feature = "rows", derive(postgres_from_row::FromRow))]
pub struct DeliverySummary {
    /// Number of successful deliveries.
    pub delivered: i64,
    /// Number of failed deliveries.
    pub failed: i64,
    /// Deliveries that are pending or being sent, and subscriptions that have not reached the
    /// event.
    #[cfg_attr(feature = "rows", from_row(rename = "open"))]
    pub pending: i64,
    /// How many of the `pending` deliveries follow a failed attempt.
    pub retrying: i64,
    /// Number of cancelled deliveries, including those of a cancelled backlog, but no replaced
    /// ones.
    pub cancelled: i64,
    /// How many of the `cancelled` deliveries a script has cancelled.
    pub cancelled_by_script: i64,
    /// Number of deliveries that a newer event has replaced, with `debounce`.
    pub replaced: i64,
    /// The sequence of that newer event. If there are several, the lowest.
    pub replaced_by: Option<i64>,
    /// Number of subscriptions whose filter could not read the body, and for which nobody has sent
    /// or dismissed the event since.
    #[serde(default)]
    pub unreadable: i64,
    /// Name of the subscription that has not received the event. If there are several, a failed one
    /// comes first.
    pub subscription: Option<String>,
    /// Whether that subscription has a filter that was not applied to the event, and may exclude
    /// it.
    pub filter_unchecked: bool,
    /// HTTP status of that subscription's last response.
    pub last_status: Option<i32>,
    /// Outcome of its last attempt, as in a delivery.
    pub last_outcome: Option<LastOutcome>,
    /// Why the last attempt failed.
    pub last_error: Option<String>,
    /// The cause of `last_error`, if the relay knows it.
    pub last_error_kind: Option<ErrorKind>,
}

impl DeliverySummary {
    /// The number of deliveries in any state, and of subscriptions that may still need one.
    pub fn total(&self) -> i64 {
        self.delivered
            + self.failed
            + self.pending
            + self.cancelled
            + self.replaced
            + self.unreadable
    }

    /// Whether a user has cancelled the event for a subscription.
    pub fn is_cancelled(&self) -> bool {
        self.cancelled > self.cancelled_by_script
    }

    /// Whether a subscription should have received the event but hasn't. Events that a filter or
    /// script excluded, or that a newer event replaced, don't count.
    pub fn is_undelivered(&self) -> bool {
        self.failed > 0 || self.pending > 0 || self.unreadable > 0 || self.is_cancelled()
    }

    /// Names the subscription that hasn't received the event: `billing`, or
    /// `billing, if its filter matches`.
    pub fn subscription_label(&self) -> Option<String> {
        let name = self.subscription.as_ref()?;
        if self.filter_unchecked {
            return Some(format!("{name}, if its filter matches"));
        }
        Some(name.clone())
    }

    /// Whether a list that is filtered by this state includes the event.
    pub fn matches(&self, filter: EventState) -> bool {
        match filter {
            EventState::Delivered => self.delivered > 0 && !self.is_undelivered(),
            EventState::Cancelled => self.is_cancelled(),
            EventState::Replaced => self.replaced > 0,
            EventState::Unreadable => self.unreadable > 0,
            EventState::Undelivered => self.is_undelivered(),
            EventState::Failed => self.failed > 0,
            EventState::Pending => self.pending > 0,
            EventState::Waiting => self.pending > self.retrying,
            EventState::Retrying => self.retrying > 0,
            EventState::Failures => self.retrying > 0 || self.failed > 0,
            EventState::None => self.total() == 0,
        }
    }
}

/// An event with its request and its deliveries.
#[derive(Debug, Clone, Serialize, Deserialize, ToSchema)]
pub struct EventDetail {
    /// Name of the source.
    pub source: String,
    /// Number of the event within its source. Later events have higher numbers; numbers may be
    /// skipped.
    pub sequence: i64,
    /// The id that the relay gave the event.
    pub event_id: String,
    /// The provider's id, or `event_id` if there is none.
    pub provider_id: String,
    /// The type of the event, such as `invoice.paid`, if it has one.
    pub event_type: Option<String>,
    /// When the event was received.
    pub received_at: Timestamp,
    /// When the provider signed the request, if its signature contains a time.
    pub provider_timestamp: Option<Timestamp>,
    /// HTTP method of the request.
    pub method: String,
    /// Path and query of the request. Credentials are masked.
    pub path: String,
    /// IP address of the sender.
    pub remote_addr: Option<String>,
    /// All headers in their original order, duplicates included.
    pub headers: Vec<Header>,
    /// Whether order and spelling of the headers are exactly as the provider sent them.
    pub exact: bool,
    /// The body in Base64. Missing if it is larger than 1 MiB; download it from `body_url` instead.
    /// Also missing if it has the source's credential, and the token lacks the scope `credentials`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub body: Option<String>,
    /// Path from which to download the body.
    pub body_url: String,
    /// Size of the body in bytes.
    pub body_bytes: i64,
    /// SHA-256 of the body.
    pub body_sha256: String,
    /// When the event was erased, or null. An erased event has an empty path, and no headers, body
    /// or sender.
    pub erased_at: Option<Timestamp>,
    /// Its deliveries to subscriptions.
    pub deliveries: Vec<Delivery>,
    /// Subscriptions without a delivery whose current filter excludes the event. Empty for an
    /// erased event.
    pub excluded: Vec<ExcludedSubscription>,
    /// Number of connected listeners of the source that are past this event.
    pub listeners_past: i64,
    /// The later requests that repeated this event.
    pub duplicates: Duplicates,
}

/// A subscription whose filter excludes an event.
#[derive(Debug, Clone, Serialize, Deserialize, ToSchema)]
pub struct ExcludedSubscription {
    /// Id of the subscription.
    pub subscription_id: SubscriptionId,
    /// Name of the subscription.
    pub subscription_name: String,
    /// The condition that the event fails, such as `body.amount: {"$gte":1000}`, or why its body
    /// cannot be read.
    pub condition: String,
    /// Whether the event might match, but the filter cannot read its body.
    #[serde(default)]
    pub unreadable: bool,
}

/// A request header. Credentials are masked.
#[derive(Debug, Clone, Serialize, Deserialize, ToSchema)]
pub struct Header {
    /// Name of the header.
    pub name: String,
    /// Its value. Invalid UTF-8 is replaced.
    pub value: String,
    /// `true` if `value` is hidden.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub masked: bool,
}

/// The subscriptions that receive the event.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub enum ReplayTargets {
    /// All subscriptions of the source that are not deleted and whose filter matches.
    #[default]
    All,
    /// The subscriptions with these ids.
    Only(Vec<SubscriptionId>),
}

impl Serialize for ReplayTargets {
    fn serialize<S: serde::Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        match self {
            Self::All => serializer.serialize_str("all"),
            Self::Only(ids) => ids.serialize(serializer),
        }
    }
}

impl<'de> Deserialize<'de> for ReplayTargets {
    fn deserialize<D: serde::Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        #[derive(Deserialize)]
        #[serde(untagged)]
        enum Written {
            Word(String),
            Ids(Vec<SubscriptionId>),
        }

        match Written::deserialize(deserializer)? {
            Written::Word(word) if word == "all" => Ok(ReplayTargets::All),
            Written::Word(_) => Err(serde::de::Error::custom(
                "must be `all` or a list of subscription ids",
            )),
            Written::Ids(ids) => Ok(ReplayTargets::Only(ids)),
        }
    }
}

impl PartialSchema for ReplayTargets {
    fn schema() -> RefOr<Schema> {
        let all = ObjectBuilder::new()
            .schema_type(Type::String)
            .enum_values(Some(["all"]));
        let ids = ArrayBuilder::new().items(ObjectBuilder::new().schema_type(Type::String));

        let description = "Subscriptions that receive the event: `all`, or a list of ids. \
                           Their filters apply, unless `ignore_filter` is set.";

        OneOfBuilder::new()
            .item(all)
            .item(ids)
            .description(Some(description))
            .into()
    }
}

impl ToSchema for ReplayTargets {}
