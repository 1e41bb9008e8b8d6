//! Scans stored events for those that match a filter or a search. It reads every event, because only
//! the inspector may use the search index.

use crate::document::{LARGE_BODY_BYTES, document, is_compressed, is_large_body};
use crate::frame::{MessageKind, message};
use crate::store::{self, ListPage, ListedEvent, StoredEvent};
use futures_util::stream::{self, StreamExt as _};
use hooks_core::api::{SearchHint, Unjudged};
use hooks_core::event::Event;
use hooks_core::event::search::{filter_input, sample, with_searchable};
use hooks_core::timing::day::Day;
use hooks_filter::{Decision, EventSearch, Filter, Hint, RecentEvents};
use hooks_postgres::Connection;
use hooks_server::body_memory;
use hooks_subscribe_api::ListQuery;
use hooks_verify::Locations;
use std::collections::{HashMap, HashSet};
use std::sync::Arc;
use std::time::{Duration, Instant};
use tokio_postgres::Error;

/// How many events and bytes one request checks, and for how long. When a limit is reached, the
/// client continues with the `next` link.
pub const MAX_EVENTS: i64 = 1_000;
const MAX_BYTES: i64 = 32 << 20;
const TIME_LIMIT: Duration = Duration::from_secs(5);
/// The maximum size of the events in one page of an export, which stays in memory until it is sent.
/// A single event can be larger.
const MAX_EXPORT_BYTES: i64 = 4 << 20;
/// How many events one statement reads. It leaves out large bodies.
const BATCH_EVENTS: usize = 32;
/// How many statements are sent without waiting for earlier results.
const PIPELINE_DEPTH: usize = 2;
/// How many sample events are read to explain why a search found nothing. One sample per type is
/// enough, because events of one type mostly have the same fields.
const MAX_SAMPLES: usize = 30;

/// The conditions of a request that need the content of events.
#[derive(Debug)]
pub struct ContentConditions {
    /// The filter from `where`. It sees the event with the same values as in a stream message.
    pub filter: Option<Filter>,
    /// The search from `q`. It sees the event as in an export, with all credentials masked.
    pub search: EventSearch,
}

impl ContentConditions {
    /// See [`EventSearch::tests_body`].
    pub fn tests_body(&self) -> bool {
        self.search.tests_body() || self.filter.as_ref().is_some_and(Filter::needs_body)
    }

    fn decide(&self, stored: &StoredEvent, locations: &Locations) -> Decision {
        let event = &stored.event;
        let by_filter = self.filter.as_ref().map_or(Decision::Match, |filter| {
            let message = message(stored, MessageKind::InOrder);
            filter.decide(&document(&message, Some(event.body.clone())))
        });
        if self.search.is_empty() {
            return by_filter;
        }

        let ids = [&event.event_id, event.provider_or_event_id()];
        by_filter.and(|| {
            with_searchable(&ids, &filter_input(event), locations, |event, _| {
                self.search.decide(event)
            })
        })
    }
}

/// Reads one page of a source's matching events. It ignores `filter` and `q` in `query`, because
/// `conditions` holds their parsed form.
#[derive(Debug)]
pub struct EventScan<'a> {
    connection: &'a Connection,
    source: &'a str,
    query: &'a ListQuery,
    conditions: Arc<ContentConditions>,
    pub locations: Arc<Locations>,
}

/// The result of a scan: one item for each matching event, and the sequence after which the next
/// page starts.
#[derive(Debug)]
pub struct ScanPage<T> {
    pub items: Vec<T>,
    pub next_cursor: Option<i64>,
    pub unjudged: Unjudged,
}

/// Turns an event that matches into an item of the page.
pub type ToItem<T> = fn(ListedEvent, StoredEvent, &Locations) -> T;

impl<'a> EventScan<'a> {
    /// Prepares a scan by reading the locations of the source's credentials, so that it can mask
    /// them.
    pub async fn new(
        connection: &'a Connection,
        source: &'a str,
        query: &'a ListQuery,
        conditions: Arc<ContentConditions>,
    ) -> Result<Self, Error> {
        let locations = Arc::new(store::locations(connection, source).await?);
        Ok(Self {
            connection,
            source,
            query,
            conditions,
            locations,
        })
    }

    /// Lists the events that match, without their content.
    pub async fn list(&self) -> Result<ScanPage<ListedEvent>, Error> {
        if self.conditions.filter.is_none() && self.conditions.search.is_empty() {
            let page = store::list(self.connection, self.source, self.query).await?;
            return Ok(ScanPage {
                items: page.events,
                next_cursor: page.next_cursor,
                unjudged: Unjudged::default(),
            });
        }

        let candidates = candidates(
            self.connection,
            self.source,
            self.query,
            MAX_EVENTS,
            MAX_BYTES,
        )
        .await?;
        self.collect_matches(candidates, self.query.limit(), |listed, _, _| listed)
            .await
    }

    /// Says why the search may have found nothing, if `page` is the first one and empty.
    pub async fn hints(&self, page: &ScanPage<ListedEvent>) -> Result<Vec<SearchHint>, Error> {
        let is_first = self.query.before.is_none() && self.query.after.is_none();
        if self.conditions.search.is_empty() || !page.items.is_empty() || !is_first {
            return Ok(Vec::new());
        }

        let newest = ListQuery {
            limit: Some(ListQuery::MAX_LIMIT),
            ..ListQuery::default()
        };
        let listed = store::list(self.connection, self.source, &newest).await?;
        let mut recent = RecentEvents::default();
        for event in &listed.events {
            recent.add_type(event.event_type.as_deref());
        }

        let events = self.samples(listed.events).await?;
        let conditions = self.conditions.clone();
        let locations = self.locations.clone();
        let hints = tokio::task::spawn_blocking(move || {
            for event in &events {
                recent.add_sample(sample(&filter_input(event), &locations));
            }
            conditions.search.hints(&recent)
        });

        let hints = hints.await.unwrap_or_default().into_iter();
        Ok(hints
            .map(|Hint { text, search }| SearchHint {
                message: text,
                search,
            })
            .collect())
    }

    /// Reads the first small event of each type in the list.
    async fn samples(&self, mut listed: Vec<ListedEvent>) -> Result<Vec<Event>, Error> {
        let mut types = HashSet::new();
        listed.retain(|event| {
            !is_large_body(event.body_bytes) && types.insert(event.event_type.clone())
        });
        listed.truncate(MAX_SAMPLES);

        let mut events = Vec::new();
        for ListedEvent {
            sequence,
            received_at,
            ..
        } in listed
        {
            let day = Day::containing(received_at);
            let stored =
                store::event(self.connection, self.source, sequence, day, i64::MAX).await?;
            events.extend(stored.map(|stored| stored.event));
        }
        events.retain(|event| !is_compressed(&event.headers));
        Ok(events)
    }

    /// Checks the candidates in order, until `limit` of them match or [`TIME_LIMIT`] has passed.
    pub async fn collect_matches<T: Send + 'static>(
        &self,
        candidates: ListPage,
        limit: i64,
        convert: ToItem<T>,
    ) -> Result<ScanPage<T>, Error> {
        let mut items = Vec::new();
        let mut unjudged = Unjudged::default();
        let started = Instant::now();
        let last = candidates.events.last().map(|event| event.sequence);
        let day = |event: &ListedEvent| Day::containing(event.received_at);
        let batches: Vec<Vec<ListedEvent>> = (candidates.events)
            .chunk_by(|one, next| day(one) == day(next))
            .flat_map(|of_day| of_day.chunks(BATCH_EVENTS).map(<[_]>::to_vec))
            .collect();
        let mut batches = stream::iter(batches)
            .map(|batch| self.read_batch(batch))
            .buffered(PIPELINE_DEPTH);

        while let Some(batch) = batches.next().await {
            for (listed, stored) in batch? {
                let sequence = listed.sequence;
                match self.check(listed, stored, convert).await? {
                    Ok(item) => items.push(item),
                    Err(Decision::Unreadable(_)) => unjudged.add(self.source, sequence),
                    Err(_) => {}
                }

                let is_over = items.len() as i64 == limit || started.elapsed() > TIME_LIMIT;
                if is_over && Some(sequence) != last {
                    return Ok(ScanPage {
                        items,
                        next_cursor: Some(sequence),
                        unjudged,
                    });
                }
            }
        }

        Ok(ScanPage {
            items,
            next_cursor: candidates.next_cursor,
            unjudged,
        })
    }

    /// Reads events of one day, without their large bodies. Leaves out those that were deleted or
    /// erased since they were listed.
    async fn read_batch(
        &self,
        batch: Vec<ListedEvent>,
    ) -> Result<Vec<(ListedEvent, StoredEvent)>, Error> {
        let sequences: Vec<i64> = batch.iter().map(|event| event.sequence).collect();
        let day = Day::containing(batch[0].received_at);
        let max_bytes = LARGE_BODY_BYTES as i64;
        let found = store::events(self.connection, self.source, &sequences, day, max_bytes).await?;

        let found = found.into_iter().map(|one| (one.event.sequence, one));
        let mut found: HashMap<i64, StoredEvent> = found.collect();
        let with_content = |listed: ListedEvent| {
            let stored = found.remove(&listed.sequence)?;
            Some((listed, stored))
        };
        Ok(batch.into_iter().filter_map(with_content).collect())
    }

    /// Converts an event from [`Self::read_batch`] into an item, or says why it is none.
    async fn check<T: Send + 'static>(
        &self,
        listed: ListedEvent,
        mut stored: StoredEvent,
        convert: ToItem<T>,
    ) -> Result<Result<T, Decision>, Error> {
        // A large or compressed body needs a permit, which limits how many of them are in memory.
        let is_large = is_large_body(stored.body_bytes);
        let mut permit = None;
        if is_large || is_compressed(&stored.event.headers) {
            permit = Some(body_memory::large_body_permit().await);
        }

        if is_large {
            let day = Day::containing(listed.received_at);
            match store::body(self.connection, self.source, listed.sequence, day).await? {
                Some(body) => stored.event.body = body,
                None => return Ok(Err(Decision::Excluded)),
            }
        }

        let conditions = self.conditions.clone();
        let locations = self.locations.clone();
        let check = move || match conditions.decide(&stored, &locations) {
            Decision::Match => Ok(convert(listed, stored, &locations)),
            other => Err(other),
        };

        if permit.is_none() {
            return Ok(check());
        }

        match tokio::task::spawn_blocking(check).await {
            Ok(item) => Ok(item),
            // The request must fail, or an export would silently lack this event.
            Err(error) => std::panic::resume_unwind(Box::new(error)),
        }
    }
}

/// Lists the events that the next page with content, such as that of an export, will check.
pub async fn export_candidates(
    connection: &Connection,
    source: &str,
    query: &ListQuery,
) -> Result<ListPage, Error> {
    let has_conditions = query.q.is_some() || query.filter.is_some();
    let limit = query
        .limit
        .filter(|_| !has_conditions)
        .unwrap_or(MAX_EVENTS);
    candidates(connection, source, query, limit, MAX_EXPORT_BYTES).await
}

/// Lists the next events to check. It stops after the event that takes their total size above
/// `max_bytes`.
async fn candidates(
    connection: &Connection,
    source: &str,
    query: &ListQuery,
    max_events: i64,
    max_bytes: i64,
) -> Result<ListPage, Error> {
    let query = ListQuery {
        limit: Some(max_events),
        ..query.clone()
    };
    let mut page = store::list(connection, source, &query).await?;

    let mut bytes = 0;
    let last = page.events.iter().position(|event| {
        bytes += event.content_bytes();
        bytes > max_bytes
    });
    if let Some(last) = last {
        page.events.truncate(last + 1);
        page.next_cursor = Some(page.events[last].sequence);
    }
    Ok(page)
}
