//! The report, which accounts for every event (docs/design/search-and-reports.md#books). The
//! selection finds the events, the books say what has become of each, and `totals` counts or
//! `listing` lists the result. Both work in batches, so their memory doesn't grow with the period.

pub mod api;
mod fields;
pub mod listing;
mod tally;
pub mod totals;

use crate::event_log::store::events::{EventRow, ListPosition, SubscriptionChoice};
use crate::events::{EventFilter, EventPage, list};
use crate::http::RequestContext;
use crate::http::caller::VisibleSources;
use crate::http::error::Error;
use crate::state::AppState;
use hooks_core::Timestamp;
use hooks_core::api::Unjudged;
use hooks_inspector_domain::books::{self, Entry, Subscriptions};
use hooks_postgres::PooledConnection;
use hooks_subscribe_api::Order;
use parking_lot::Mutex;
use std::collections::BTreeMap;

/// The most events in a batch.
const BATCH_EVENTS: usize = 5_000;
/// The most entries in a batch. If they all have failed, reading them takes about half a second.
const BATCH_ENTRIES: usize = 50_000;

/// The events and the subscriptions that a report is about.
#[derive(Debug)]
pub struct Scope {
    state: AppState,
    may_use_standby: bool,
    visible: VisibleSources,
    /// Selects events only. The books also cover those that have no delivery.
    filter: EventFilter,
    /// Has every selected source, even one without subscriptions.
    subscriptions: Subscriptions,
    /// The events so far on which the search couldn't decide.
    unjudged: Mutex<Unjudged>,
}

/// Events, each with the entries of its source's subscriptions.
struct Batch {
    events: Vec<EventRow>,
    entries: Vec<Vec<Entry>>,
}

impl Scope {
    /// The part of a selection that the caller may see.
    pub async fn of_request(context: &RequestContext, filter: EventFilter) -> Result<Self, Error> {
        let visible = context.caller.visible_sources();
        let scope = Self::read(&context.state, context.may_use_standby, visible, filter).await?;

        // A list leaves out a source that may not be searched, but here it would look empty.
        for source in scope.sources() {
            if !scope.filter.may_search(source) {
                context.check_reads_bodies(source)?;
            }
        }
        Ok(scope)
    }

    /// Finds the sources and subscriptions of a selection. Fails if it names one that doesn't exist,
    /// because an empty report would say that all is well.
    pub async fn read(
        state: &AppState,
        may_use_standby: bool,
        visible: VisibleSources,
        mut filter: EventFilter,
    ) -> Result<Self, Error> {
        let db = state.read_connection(may_use_standby).await?;
        let chosen = filter.find_subscription(&db, &visible).await?;
        if let Some(subscription) = &chosen {
            let source = filter
                .source
                .get_or_insert_with(|| subscription.source.clone());
            if *source != subscription.source {
                let message = format!("the subscription belongs to {}", subscription.source);
                return Err(Error::invalid_field("source", message));
            }
        }
        filter.subscription = None;
        filter.without_system = true;
        filter.without_deliveries = true;

        let sources = filter.sources(&db, &visible).await?;
        if filter.source.is_some() && sources.is_empty() {
            return Err(Error::NotFound("source"));
        }
        let found = match chosen {
            Some(subscription) => vec![subscription],
            None => books::store::subscriptions(&db, &sources).await?,
        };

        let mut subscriptions: Subscriptions =
            sources.into_iter().map(|name| (name, Vec::new())).collect();
        for subscription in found {
            let source = subscription.source.clone();
            subscriptions.entry(source).or_default().push(subscription);
        }

        Ok(Self {
            state: state.clone(),
            may_use_standby,
            // A source that is added meanwhile stays out.
            visible: VisibleSources::Only(subscriptions.keys().cloned().collect()),
            filter,
            subscriptions,
            unjudged: Mutex::default(),
        })
    }

    fn sources(&self) -> impl Iterator<Item = &String> {
        self.subscriptions.keys()
    }

    fn unjudged(&self) -> Unjudged {
        self.unjudged.lock().clone()
    }

    fn subscriptions_of(&self, source: &str) -> &[SubscriptionChoice] {
        self.subscriptions.get(source).map_or(&[], Vec::as_slice)
    }

    /// How many events may have this many entries. At least one.
    fn events_for(&self, entries: usize) -> usize {
        let widest = self.subscriptions.values().map(Vec::len).max().unwrap_or(0);
        (entries.min(BATCH_ENTRIES) / widest.max(1)).clamp(1, BATCH_EVENTS)
    }

    /// Takes a connection. Each batch takes its own, so that other requests get their turn.
    async fn connection(&self) -> Result<PooledConnection, Error> {
        Ok(self.state.read_connection(self.may_use_standby).await?)
    }

    /// Selects up to `limit` events that follow a position.
    async fn select(
        &self,
        order: Order,
        below: Option<ListPosition>,
        limit: usize,
    ) -> Result<EventPage, Error> {
        let filter = EventFilter {
            order: Some(order),
            below,
            limit,
            ..self.filter.clone()
        };
        let page = list(&*self.connection().await?, &self.visible, &filter).await?;
        self.unjudged.lock().extend(page.unjudged.clone());
        Ok(page)
    }

    /// The sources whose retention has cut into the period, each with the time before which its
    /// events may be gone. Read it last, so that it covers what was deleted meanwhile.
    async fn deleted_before(&self) -> Result<BTreeMap<String, Timestamp>, Error> {
        let sources: Vec<String> = self.sources().cloned().collect();
        let db = self.connection().await?;
        Ok(books::store::retention_marks(&db, &sources, self.filter.from).await?)
    }

    /// Looks up these events in the books.
    async fn look_up(&self, page: EventPage) -> Result<Batch, Error> {
        let events: Vec<EventRow> = page.rows.into_iter().map(|(event, _)| event).collect();
        let db = self.connection().await?;
        let entries = books::entries(&db, &self.subscriptions, &events).await?;
        Ok(Batch { events, entries })
    }
}
