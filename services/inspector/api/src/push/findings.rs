//! What the failing events of a subscription have in common.

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

/// The findings of a subscription. They are up to a minute old.
#[derive(Debug, Clone, Serialize, Deserialize, ToSchema)]
pub struct Findings {
    /// Up to three findings for each of the three most frequent causes, most frequent first.
    pub items: Vec<Finding>,
}

/// What sets the events that fail with one cause apart from those that are delivered. Its texts
/// quote events, so treat them as untrusted.
#[derive(Debug, Clone, Serialize, Deserialize, ToSchema)]
pub struct Finding {
    /// The receiver's status, such as `500`, or a kind of error, such as `timeout`.
    pub cause: String,
    /// What the failed events have, as a sentence. Names and values are between backticks.
    pub message: String,
    /// What the delivered events have instead, and any further differences.
    pub comparison: String,
    /// The field of the body as a filter names it, unless the finding is about a type or the whole
    /// body.
    pub field: Option<String>,
    /// The text of the field's value, if the events have the same one.
    pub value: Option<String>,
    /// The search for such events, as for the parameter `q`. Null if filters can't express it.
    pub search: Option<String>,
    /// How many of the newest failed events were examined, at most 200.
    pub examined: i64,
    /// The sequences of the examined events that the finding describes, oldest first. They refer to
    /// the subscription's source. An event that fits several findings is listed in only one.
    pub sequences: Vec<i64>,
}
