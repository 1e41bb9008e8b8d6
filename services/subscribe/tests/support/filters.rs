//! Events with a type to filter by.

use super::fresh_event;
use hooks_testkit::events::NewEvent;

pub fn with_type(event_type: &'static str) -> NewEvent<'static> {
    NewEvent {
        event_type: Some(event_type),
        ..fresh_event()
    }
}
