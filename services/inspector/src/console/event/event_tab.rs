//! The tabs of an event.

use super::detail_data::EventData;
use crate::http::RequestContext;
use crate::ui::links::event_path;
use crate::ui::list_address::ListAddress;

/// A tab of the event's page. The query parameter `tab` chooses it.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum EventTab {
    Payload,
    Deliveries,
    Headers,
}

impl EventTab {
    pub fn chosen(context: &RequestContext) -> Self {
        match context.query.get("tab") {
            Some("deliveries") => Self::Deliveries,
            Some("headers") => Self::Headers,
            _ => Self::Payload,
        }
    }

    /// The URL of this tab. It keeps the parameters of the list beside the event.
    pub fn path(self, context: &RequestContext, data: &EventData) -> String {
        let name = match self {
            Self::Payload => None,
            Self::Deliveries => Some("deliveries"),
            Self::Headers => Some("headers"),
        };
        let list = ListAddress::of(&context.query);
        let query = list.query().with("tab", name);
        event_path(&data.event.source, data.event.sequence, &query)
    }
}
