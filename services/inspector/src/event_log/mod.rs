//! Stored events as every feature reads them: rows, positions in the log, and the masking of credentials.

pub mod position;
pub mod schemes;
pub mod store;
pub mod titles;

use hooks_core::event::Event;

/// A stored event as filters see it.
pub fn filter_input(event: &Event) -> hooks_filter::Event<'_> {
    hooks_filter::Event {
        event_type: event.event_type.as_deref(),
        method: &event.method,
        target: &event.target,
        headers: &event.headers,
        body: event.body.clone(),
    }
}
