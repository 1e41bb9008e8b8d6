//! Reads stored events, and finds the credentials in them.

pub mod schemes;
pub mod store;

use hooks_core::event::Event;

/// Returns a stored event as filters see it.
pub fn filter_input(event: &Event) -> hooks_filter::EventParts<'_> {
    hooks_filter::EventParts {
        event_type: event.event_type.as_deref(),
        method: &event.method,
        target: &event.target,
        headers: &event.headers,
        body: event.body.clone(),
    }
}
