//! Previews of what a filter does with stored events.

use crate::query;
use hooks_core::Timestamp;
use serde::{Deserialize, Serialize};
use utoipa::{IntoParams, ToSchema};

/// The maximum number of events that a preview checks, because it has to read each event's body.
const MAX_EVENTS: i64 = 1_000;

/// The parameters of `GET /api/sources/{source}/filter`.
#[derive(Debug, Clone, Default, Serialize, Deserialize, IntoParams)]
#[serde(default)]
pub struct FilterPreviewQuery {
    /// The filter, as JSON or in the short form, such as `type=push`. Required.
    #[serde(rename = "where")]
    pub filter: Option<String>,
    /// How many of the newest events to check, 1 to 1,000. Default: 500.
    #[serde(deserialize_with = "query::number::<_, MAX_EVENTS>")]
    #[param(minimum = 1, maximum = 1000)]
    pub last: Option<i64>,
}

/// What a filter does with the newest events of a source.
#[derive(Debug, Clone, Default, Serialize, Deserialize, ToSchema)]
pub struct FilterPreview {
    /// Number of events that were checked. Fewer than requested if the source has no more, or if
    /// they are very large.
    pub checked: i64,
    /// How many of them match.
    pub matching: i64,
    /// The newest matching events.
    pub examples: Vec<ExampleEvent>,
    /// The conditions that excluded the others, the most frequent first.
    pub excluded: Vec<ExcludedBy>,
    /// Advice on a likely mistake in the filter, such as a path into a string that holds JSON.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub hint: Option<String>,
}

/// An event that a filter matched or excluded.
#[derive(Debug, Clone, Serialize, Deserialize, ToSchema)]
pub struct ExampleEvent {
    /// Number of the event within its source.
    pub sequence: i64,
    /// When the event was received.
    pub received_at: Timestamp,
    /// The type of the event, such as `invoice.paid`, if it has one.
    pub event_type: Option<String>,
}

/// A condition, and the events that it excluded.
#[derive(Debug, Clone, Serialize, Deserialize, ToSchema)]
pub struct ExcludedBy {
    /// The condition with its path, such as `body.amount: {"$gte":1000}`.
    pub condition: String,
    /// Whether the events were excluded because their body cannot be read. If so, `condition` says
    /// why.
    pub unreadable: bool,
    /// Number of events that it excluded.
    pub events: i64,
    /// The newest of them.
    pub examples: Vec<ExampleEvent>,
}
