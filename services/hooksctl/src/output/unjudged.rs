//! Says which events a filter has left out, because it cannot read them.

use super::{note, printable};
use hooks_core::api::Unjudged;
use hooks_filter::UnreadableBody;

/// Names the events of a list, if there are any.
pub fn note_unjudged(events: &Unjudged) {
    if let Some(text) = events.describe() {
        note(&printable(&text));
    }
}

/// The line for one event of a stream.
pub fn describe_unjudged(source: &str, sequence: i64, reason: UnreadableBody) -> String {
    format!("{source}/{sequence} left out, because the filter cannot read the body: {reason}")
}
