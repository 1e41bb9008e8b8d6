//! How a search sees an event. It must not reveal a credential, which `query.key^=a` could do one
//! character at a time. So credentials in the path and the headers are masked, and bare values skip
//! those in the body. Conditions can't skip them: see [`hooks_filter::EventSearch::tests_body`].

use super::Event;
use hooks_filter::{Document, EventParts, SampleEvent, SearchableEvent};
use hooks_verify::Locations;

/// The parts of an event that a filter sees.
pub fn filter_input(event: &Event) -> EventParts<'_> {
    EventParts {
        event_type: event.event_type.as_deref(),
        method: &event.method,
        target: &event.target,
        headers: &event.headers,
        body: event.body.clone(),
    }
}

/// Passes the event with these ids to `read` as a search may see it, together with its masked parts.
pub fn with_searchable<T>(
    ids: &[&str],
    event: &EventParts<'_>,
    locations: &Locations,
    read: impl FnOnce(&SearchableEvent<'_>, &EventParts<'_>) -> T,
) -> T {
    let fields = locations.credential_fields();
    with_masked(event, locations, |masked| {
        let searchable = SearchableEvent {
            ids,
            document: &Document::event(masked),
            is_credential: &|name| fields.contains(name),
            has_credential_in_body: locations.has_credential_in_body(),
        };
        read(&searchable, masked)
    })
}

/// The event as a sample for the hints on a search.
pub fn sample(event: &EventParts<'_>, locations: &Locations) -> SampleEvent {
    let fields = locations.credential_fields();
    SampleEvent {
        document: with_masked(event, locations, Document::event),
        is_credential: Box::new(move |name| fields.contains(name)),
    }
}

fn with_masked<T>(
    event: &EventParts<'_>,
    locations: &Locations,
    read: impl FnOnce(&EventParts<'_>) -> T,
) -> T {
    read(&EventParts {
        target: locations.masked_target(event.target).as_bytes(),
        headers: &locations.masked_headers(event.target, event.headers),
        ..event.clone()
    })
}
