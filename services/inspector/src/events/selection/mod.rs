//! The one way to select events, for lists, exports, replays and erasures. A period, sources, a
//! search and a state go in, and pages of events come out.
//!
//! The deliveries (`states.rs`) and the search index (`candidates.rs`) only rule events out. Each
//! remaining event is then checked (`page.rs`). A request checks a limited number of them, so a page
//! may end before it is full. The next page then continues where it stopped.

mod candidates;
mod page;
mod sequences;
mod states;

pub use page::{EventPage, SCAN_LIMIT};
pub(crate) use page::{SCAN_TIME, list};
pub use sequences::Sequences;

use crate::event_log::schemes::Schemes;
use crate::event_log::store::events::{self, EventRow, ListPosition, SubscriptionChoice};
use crate::events::search::{Judgement, Search};
use crate::http::caller::VisibleSources;
use crate::http::error::Error;
use crate::sources::visible_sources;
use hooks_core::config::SYSTEM_SOURCE;
use hooks_core::event::delivery::SubscriptionId;
use hooks_filter::EventParts;
use hooks_inspector_api::events::{DeliverySummary, EventState};
use hooks_postgres::Connection;
use hooks_subscribe_api::Order;
use std::collections::HashMap;
use std::sync::Arc;
use time::OffsetDateTime;

/// Selects one page of the list of events.
#[derive(Debug, Clone, Default)]
pub struct EventFilter {
    /// The source to list. None means all that the caller may see.
    pub source: Option<String>,
    /// Leaves out the relay's own events, unless `source` asks for them.
    pub without_system: bool,
    pub from: Option<OffsetDateTime>,
    pub until: Option<OffsetDateTime>,
    pub search: Search,
    /// The sources' schemes, which locate the credentials that the search must not see.
    pub schemes: Arc<Schemes>,
    /// Whether the search may test the bodies that have a source's credential. If not, such a
    /// search leaves those sources out.
    pub reads_credentials: bool,
    /// Only events for this subscription. `state` then refers to it alone.
    pub subscription: Option<SubscriptionId>,
    pub state: Option<EventState>,
    /// Whether the state `cancelled` includes deliveries that a newer event replaced or a script
    /// skipped.
    pub includes_skipped: bool,
    /// Leaves the summary of each row's deliveries empty, unless the filter itself needs it.
    pub without_deliveries: bool,
    /// If set, lists only these sources, and of each only the events with these sequences.
    pub sequences: Option<HashMap<String, Sequences>>,
    /// None means newest first.
    pub order: Option<Order>,
    /// The last position of the previous page.
    pub below: Option<ListPosition>,
    pub limit: usize,
}

impl EventFilter {
    fn order(&self) -> Order {
        self.order.unwrap_or(Order::NewestFirst)
    }

    /// Applies the search to an event. `event` has the headers and the body of `row`.
    pub fn judge(&self, row: &EventRow, event: &EventParts<'_>) -> Judgement {
        if row.erased_at.is_some() || !self.may_search(&row.source) {
            return Judgement::Excluded;
        }

        let locations = self.schemes.locations(&row.source);
        self.search.judge(&row.ids(), event, &locations)
    }

    /// Whether the search may be applied to this source. Otherwise `body.clientState^=a` would
    /// reveal a credential, one character at a time.
    pub fn may_search(&self, source: &str) -> bool {
        self.reads_credentials
            || !self.search.query().tests_body()
            || !self.schemes.locations(source).has_credential_in_body()
    }

    /// Whether the list includes this source.
    pub fn covers(&self, source: &str) -> bool {
        match &self.source {
            Some(name) => name == source,
            None => !self.without_system || source != SYSTEM_SOURCE,
        }
    }

    /// Whether it selects events by more than their source and time.
    pub fn has_conditions(&self) -> bool {
        !self.search.is_empty() || self.needs_deliveries()
    }

    /// Whether it selects events by their deliveries.
    fn needs_deliveries(&self) -> bool {
        self.state.is_some() || self.subscription.is_some()
    }

    /// Reads the chosen subscription. Fails with "not found" if the caller may not see it.
    pub async fn find_subscription(
        &self,
        db: &Connection,
        visible: &VisibleSources,
    ) -> Result<Option<SubscriptionChoice>, Error> {
        let Some(id) = &self.subscription else {
            return Ok(None);
        };

        match events::subscription_choice(db, id).await? {
            Some(subscription) if visible.covers(&subscription.source) => Ok(Some(subscription)),
            _ => Err(Error::NotFound("subscription")),
        }
    }

    /// The sources that it selects.
    pub async fn sources(
        &self,
        db: &Connection,
        visible: &VisibleSources,
    ) -> Result<Vec<String>, Error> {
        let mut sources = visible_sources(db, visible).await?;
        sources.retain(|source| self.covers(source));
        if let Some(subscription) = self.find_subscription(db, visible).await? {
            sources.retain(|source| *source == subscription.source);
        }
        Ok(sources)
    }

    fn matches_deliveries(&self, deliveries: &DeliverySummary) -> bool {
        match self.state {
            Some(EventState::Cancelled) if self.includes_skipped => {
                deliveries.cancelled + deliveries.replaced > 0
            }
            Some(state) => deliveries.matches(state),
            None => self.subscription.is_none() || deliveries.total() > 0,
        }
    }
}

/// The event that follows `event` in the list that `filter` describes, if it is read in this order.
/// None if there is none, or none nearby.
pub(crate) async fn neighbour(
    db: &Connection,
    visible: &VisibleSources,
    filter: &EventFilter,
    event: &ListPosition,
    order: Order,
) -> Result<Option<EventRow>, Error> {
    let filter = EventFilter {
        below: Some(event.clone()),
        order: Some(order),
        without_deliveries: true,
        limit: 1,
        ..filter.clone()
    };

    let page = list(db, visible, &filter).await?;
    Ok(page.rows.into_iter().next().map(|(row, _)| row))
}
