//! Erasing the content of events takes two requests. A *plan* finds the events that match a query,
//! and an *erasure* then lists the events to erase by source and sequence.

use hooks_core::Timestamp;
use serde::{Deserialize, Serialize};
use std::fmt;
use utoipa::ToSchema;

/// The maximum number of events in one erasure. The same limit applies to rejected requests. It is
/// limited because deliveries of the events' sources are blocked while the erasure runs.
pub const MAX_EVENTS: usize = 1000;

/// Names an event. Displays as `demo/2`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct EventKey {
    /// Name of the source.
    pub source: String,
    /// Number of the event within its source.
    pub sequence: i64,
}

impl fmt::Display for EventKey {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}/{}", self.source, self.sequence)
    }
}

/// Selects the events to erase. Exactly one of `events`, `q` and `containing` is required.
#[derive(Clone, Default, Serialize, Deserialize, ToSchema)]
#[serde(default, deny_unknown_fields)]
pub struct ErasureQuery {
    /// A list of at most 1,000 events.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub events: Vec<EventKey>,
    /// The events that match this search or filter, as in the list of events, but a bare value must
    /// be the whole value of a field.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub q: Option<String>,
    /// With `q`: let its bare values match as words too, as in the list of events.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub words: bool,
    /// The events whose body, headers or path have this text of 3 to 1,000 characters as a whole
    /// address, id or word, in any case and Unicode normal form.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub containing: Option<String>,
    /// With `containing`: also select the events that would otherwise be listed in `partial`.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub include_partial: bool,
    /// With `q` or `containing`: only events of these sources. Default: all.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub sources: Vec<String>,
    /// With `q` or `containing`: received at or after this time (RFC 3339).
    #[serde(skip_serializing_if = "Option::is_none")]
    pub from: Option<Timestamp>,
    /// With `q` or `containing`: received before this time (RFC 3339).
    #[serde(skip_serializing_if = "Option::is_none")]
    pub until: Option<Timestamp>,
    /// The `next` of the previous response.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub cursor: Option<String>,
}

/// Leaves out the searched text, which is personal data.
impl fmt::Debug for ErasureQuery {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("ErasureQuery")
            .field("sources", &self.sources)
            .finish_non_exhaustive()
    }
}

/// One page of the events that a query selects. Events that are erased already are left out.
#[derive(Debug, Clone, Default, Serialize, Deserialize, ToSchema)]
pub struct ErasurePlan {
    /// The events that this request has found.
    pub events: Vec<PlannedEvent>,
    /// With `containing`: events that are not selected, because they have the text only as a part
    /// of a longer address, id or word, or with other accents.
    pub partial: Vec<PlannedEvent>,
    /// With `containing`: how many events this request has read.
    pub scanned: i64,
    /// With `containing`: events that may contain the text, because their body is binary or cannot
    /// be decoded. With `q`: up to 20 events that may match, because it cannot read their body.
    pub unreadable: Vec<EventKey>,
    /// With `containing`: ids of the rejected requests that contain the text, or whose body cannot
    /// be read.
    pub rejected_requests: Vec<i64>,
    /// With `containing`: how many other rejected requests have the text only as a part.
    pub partial_rejected_requests: i64,
    /// Null if the plan is complete. Otherwise repeat the request with this as `cursor`, even if
    /// `events` is empty.
    pub next: Option<String>,
}

/// An event that a plan has found.
#[derive(Debug, Clone, Serialize, Deserialize, ToSchema)]
pub struct PlannedEvent {
    /// Name of the source.
    pub source: String,
    /// Number of the event within its source.
    pub sequence: i64,
    /// The type of the event, such as `invoice.paid`, if it has one.
    pub event_type: Option<String>,
    /// When the event was received.
    pub received_at: Timestamp,
    /// With `containing`: where the event has the text.
    #[serde(rename = "match", default, skip_serializing_if = "Option::is_none")]
    pub text_match: Option<TextMatch>,
}

/// One place where an event has the searched text. A whole match is preferred to a partial one.
#[derive(Clone, Serialize, Deserialize, ToSchema, derive_more::Debug)]
pub struct TextMatch {
    /// False if the event has the text only as a part, or with other accents.
    pub whole: bool,
    /// Text for people: `body`, `path`, or `header` and the header's name.
    pub place: String,
    /// The match with its surroundings, decoded, and with credentials masked.
    #[debug(skip)]
    pub excerpt: String,
}

impl PlannedEvent {
    /// The source and sequence that identify this event in an erasure.
    pub fn key(&self) -> EventKey {
        EventKey {
            source: self.source.clone(),
            sequence: self.sequence,
        }
    }
}

/// One event in the *receipt* of an erasure, from which it can be erased again after a restore.
/// Displays as `demo/2 2026-01-31T09:30:00.123456Z`.
///
/// It has the time because another relay, or this one after an unnoticed restore, can give the same
/// number to a different event.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ReceiptLine {
    /// The event's source and sequence.
    pub event: EventKey,
    /// When the event was received.
    pub received_at: Timestamp,
}

impl fmt::Display for ReceiptLine {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} {}", self.event, self.received_at)
    }
}

/// The events to erase and the rejected requests to delete, in one transaction. It needs at least
/// one of either.
#[derive(Debug, Clone, Default, Serialize, Deserialize, ToSchema)]
#[serde(default, deny_unknown_fields)]
pub struct NewErasure {
    /// At most 1,000 events. Those that are missing or erased already are skipped, so a request is
    /// safe to repeat. Events that lie far apart take longer: if the request times out, name 50 at
    /// a time. With several requests, erase the newest events first: erasing an event lets those
    /// that wait behind it be sent.
    pub events: Vec<EventKey>,
    /// Ids of at most 1,000 rejected requests. Those that are missing are skipped.
    pub rejected_requests: Vec<i64>,
}

/// What an erasure has changed.
#[derive(Debug, Clone, Copy, Default, Serialize, Deserialize, ToSchema)]
#[cfg_attr(feature = "rows", derive(postgres_from_row::FromRow))]
pub struct ErasureResult {
    /// Number of events whose content was erased.
    pub erased: i64,
    /// Number of their deliveries that were pending, being sent or failed, and are now cancelled.
    pub cancelled_deliveries: i64,
    /// Number of rejected requests that were deleted.
    pub deleted_rejected_requests: i64,
}
