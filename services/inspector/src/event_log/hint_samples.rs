//! Prepares sample events for *hints*, which explain why a search or filter finds nothing.

use super::schemes::Schemes;
use hooks_filter::{EventParts, SampleEvent};

/// How many of the newest events are sampled for hints, in addition to the newest of each type.
pub const NEWEST_SAMPLES: usize = 20;

/// Turns an event of this source into a sample for hints.
pub fn sample(schemes: &Schemes, source: &str, event: &EventParts<'_>) -> SampleEvent {
    hooks_core::event::search::sample(event, &schemes.locations(source))
}

/// The advice to show if the source's provider encodes its data, so that no search or filter can
/// read it.
pub fn encoding_advice(schemes: &Schemes, source: &str) -> Option<&'static str> {
    let preset = hooks_verify::preset(&schemes.get(source)?.verifier)?;
    preset.setup?.search.as_deref()
}
