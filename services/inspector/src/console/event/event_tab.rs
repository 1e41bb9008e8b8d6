//! The tabs of an event.

use super::detail_data::EventData;
use crate::http::RequestContext;
use crate::ui::links::event_path;
use crate::ui::list_address::ListAddress;

/// The parts of an event. The parameter `tab` chooses one.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Tab {
    Payload,
    Deliveries,
    Headers,
}

impl Tab {
    pub fn chosen(context: &RequestContext) -> Self {
        match context.query.get("tab") {
            Some("deliveries") => Self::Deliveries,
            Some("headers") => Self::Headers,
            _ => Self::Payload,
        }
    }

    /// The address of this tab of an event, with the list that is beside it now.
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
