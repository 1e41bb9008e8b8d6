//! Prepares sample events for *hints*, which explain why a search or filter finds nothing.

use super::schemes::Schemes;
use hooks_filter::{Document, EventParts, SampleEvent};

/// How many of the newest events are sampled for hints, in addition to the newest of each type.
pub const NEWEST_SAMPLES: usize = 20;

/// Turns an event into a sample for hints. Credentials in its path and headers are masked, and the
/// sample's `is_credential` recognizes the fields of its body that hold one.
pub fn sample(schemes: &Schemes, source: &str, event: &EventParts<'_>) -> SampleEvent {
    let locations = schemes.locations(source);
    let document = Document::event(&EventParts {
        event_type: event.event_type,
        method: event.method,
        target: locations.masked_target(event.target).as_bytes(),
        headers: &locations.masked_headers(event.target, event.headers),
        body: event.body.clone(),
    });

    let fields = locations.credential_fields();
    SampleEvent {
        document,
        is_credential: Box::new(move |name| fields.contains(name)),
    }
}

/// The advice to show if the source's provider encodes its data, so that no search or filter can
/// read it.
pub fn encoding_advice(schemes: &Schemes, source: &str) -> Option<&'static str> {
    let preset = hooks_verify::preset(&schemes.get(source)?.verifier)?;
    preset.setup?.search.as_deref()
}
