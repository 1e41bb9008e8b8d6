//! Prepares stored events for the hints about a search or filter that finds nothing.

use super::schemes::Schemes;
use hooks_filter::{Document, EventParts, Sample};

/// How many of the newest events hints read, besides the newest of each type.
pub const NEWEST_SAMPLES: usize = 20;

/// An event of this source as hints may see it, which is without its credentials.
pub fn sample(schemes: &Schemes, source: &str, event: &EventParts<'_>) -> Sample {
    let locations = schemes.locations(source);
    let document = Document::event(&EventParts {
        event_type: event.event_type,
        method: event.method,
        target: locations.masked_target(event.target).as_bytes(),
        headers: &locations.masked_headers(event.target, event.headers),
        body: event.body.clone(),
    });

    let fields = locations.credential_fields();
    Sample {
        document,
        is_credential: Box::new(move |name| fields.contains(name)),
    }
}

/// Says that a source's provider encodes its data, so that no search or filter can read it.
pub fn encoding_advice(schemes: &Schemes, source: &str) -> Option<&'static str> {
    let preset = hooks_verify::preset(&schemes.get(source)?.verifier)?;
    preset.setup?.search.as_deref()
}
