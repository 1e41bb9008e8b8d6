//! An event as a row in the preview of a filter, which lists the events that match.

use super::schemes::Schemes;
use super::store::events::ListPosition;
use super::titles::Title;
use hooks_core::event::Event;

/// An event's position in the list, and its title.
#[derive(Debug, Clone)]
pub struct PreviewRow {
    pub event: ListPosition,
    pub title: Title,
}

impl PreviewRow {
    pub fn of(schemes: &Schemes, event: &Event) -> Self {
        Self {
            event: ListPosition::of_event(event),
            title: Title::of(schemes, event),
        }
    }
}
