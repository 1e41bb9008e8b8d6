//! Lists the entries of a report, one page at a time.

use super::fields::BodyFields;
use super::{Batch, Scope};
use crate::event_log::store::events::{self, EventRow, ListPosition};
use crate::events::selection::SCAN_TIME;
use crate::http::RequestContext;
use crate::http::error::Error;
use hooks_core::Timestamp;
use hooks_core::timing::day::Day;
use hooks_inspector_api::report::{EventOutcome, ReportedEvent};
use hooks_inspector_domain::books::Entry;
use hooks_server::body_memory;
use hooks_subscribe_api::Order;
use std::collections::{BTreeMap, HashMap};
use std::time::{Duration, Instant};

/// A page ends once its fields have this many bytes, because every subscription's row repeats them.
const MAX_FIELD_BYTES: usize = 8 << 20;
/// The most bodies that are read between two looks at the limits of a page.
const BATCH_BODIES: usize = 200;

/// Which rows are listed, and with which fields.
#[derive(Debug)]
pub struct Listing {
    pub(super) scope: Scope,
    order: Order,
    /// Empty means all.
    outcomes: Vec<EventOutcome>,
    /// If set, only the events that have not arrived within this time are listed.
    late: Option<Duration>,
    fields: BodyFields,
}

/// Some rows, and where the next page begins. A page has all rows of its events.
#[derive(Debug)]
pub struct ListingPage {
    pub rows: Vec<ReportedEvent>,
    pub next: Option<ListPosition>,
}

/// The events that have rows in a page, each with its rows.
#[derive(Default)]
struct Matches {
    events: Vec<EventRow>,
    rows: Vec<Vec<ReportedEvent>>,
    next: Option<ListPosition>,
}

impl Matches {
    /// Leaves all but the first `count` events to the next page.
    fn end_after(&mut self, count: usize) {
        if count < self.events.len() {
            self.events.truncate(count);
            self.rows.truncate(count);
            self.next = self.events.last().map(EventRow::position);
        }
    }
}

impl Listing {
    pub fn new(scope: Scope, order: Order, outcomes: Vec<EventOutcome>) -> Self {
        Self {
            scope,
            order,
            outcomes,
            late: None,
            fields: BodyFields::default(),
        }
    }

    pub fn with_late(self, late: Option<Duration>) -> Self {
        Self { late, ..self }
    }

    /// Adds columns from the body. Fails unless the caller may read the bodies of all sources.
    pub fn with_fields(self, context: &RequestContext, names: &[String]) -> Result<Self, Error> {
        let fields = BodyFields::parse(names)?;
        if !fields.is_empty() {
            for source in self.scope.sources() {
                context.check_reads_bodies(source)?;
            }
        }
        Ok(Self { fields, ..self })
    }

    /// Reads about `limit` rows that follow a position. If they are rare, the page ends after a few
    /// seconds, and may be empty.
    pub async fn page(
        &self,
        below: Option<ListPosition>,
        limit: usize,
    ) -> Result<ListingPage, Error> {
        let mut matches = self.find(below, limit).await?;
        if !self.fields.is_empty() {
            self.add_fields(&mut matches).await?;
        }

        Ok(ListingPage {
            rows: matches.rows.into_iter().flatten().collect(),
            next: matches.next,
        })
    }

    async fn find(&self, below: Option<ListPosition>, limit: usize) -> Result<Matches, Error> {
        let deadline = Instant::now() + SCAN_TIME;
        let mut matches = Matches {
            next: below,
            ..Matches::default()
        };
        let mut found = 0;
        let mut batch_entries = limit;

        loop {
            let count = self.scope.events_for(batch_entries);
            let mut page = self.scope.select(self.order, matches.next, count).await?;
            matches.next = page.next.take();

            let Batch { events, entries } = self.scope.look_up(page).await?;
            for (event, entries) in events.into_iter().zip(entries) {
                let rows = self.rows_of(&event, entries);
                if rows.is_empty() {
                    continue;
                }
                if found >= limit {
                    matches.next = matches.events.last().map(EventRow::position);
                    return Ok(matches);
                }

                found += rows.len();
                matches.events.push(event);
                matches.rows.push(rows);
            }

            // A page that is half full is worth sending. Filling it would read events twice.
            if matches.next.is_none() || 2 * found > limit || Instant::now() > deadline {
                return Ok(matches);
            }
            batch_entries = batch_entries.saturating_mul(2);
        }
    }

    fn is_wanted(&self, event: &EventRow, entry: &Entry) -> bool {
        let is_late = |limit| entry.is_late(event.received_at + limit);
        (self.outcomes.is_empty() || self.outcomes.contains(&entry.outcome))
            && self.late.is_none_or(is_late)
    }

    fn rows_of(&self, event: &EventRow, entries: Vec<Entry>) -> Vec<ReportedEvent> {
        let of_event = || ReportedEvent {
            source: event.source.clone(),
            sequence: event.sequence,
            provider_id: event.provider_or_event_id().to_owned(),
            event_type: event.event_type.clone(),
            received_at: Timestamp(event.received_at),
            subscription: None,
            outcome: None,
            attempts: 0,
            delivered_at: None,
            first_failure: None,
            fields: BTreeMap::new(),
        };
        if entries.is_empty() && self.outcomes.is_empty() && self.late.is_none() {
            return vec![of_event()];
        }

        let subscriptions = self.scope.subscriptions_of(&event.source);
        (subscriptions.iter().zip(entries))
            .filter(|(_, entry)| self.is_wanted(event, entry))
            .map(|(subscription, entry)| ReportedEvent {
                subscription: Some(subscription.name.clone()),
                outcome: Some(entry.outcome),
                attempts: entry.attempts,
                delivered_at: entry.delivered_at.map(Timestamp),
                first_failure: entry.first_failure.map(String::from),
                ..of_event()
            })
            .collect()
    }

    /// Fills in the fields for as many events as time and memory allow, and ends the page there.
    async fn add_fields(&self, matches: &mut Matches) -> Result<(), Error> {
        let deadline = Instant::now() + SCAN_TIME;
        let mut done = 0;
        let mut bytes = 0;

        while done < matches.events.len() {
            let events = next_bodies(&matches.events[done..]);
            let mut values = self.read_fields(events, deadline).await?;
            for event in &events[..values.events_read] {
                let key = (event.source.clone(), event.sequence);
                let fields = values.by_event.remove(&key).unwrap_or_default();
                for row in &mut matches.rows[done] {
                    bytes += fields.values().map(String::len).sum::<usize>();
                    row.fields = fields.clone();
                }

                done += 1;
                if bytes > MAX_FIELD_BYTES {
                    break;
                }
            }

            if bytes > MAX_FIELD_BYTES || Instant::now() > deadline {
                matches.end_after(done);
            }
        }
        Ok(())
    }

    /// Reads the fields of these events, or of the first ones if the deadline passes.
    async fn read_fields(&self, events: &[EventRow], deadline: Instant) -> Result<Values, Error> {
        let _permit = body_memory::large_body_permit().await;
        let hits = events::contents(&*self.scope.connection().await?, events, true).await?;

        // Parsing a large body takes a while, which must not delay other requests.
        let (fields, schemes) = (self.fields.clone(), self.scope.filter.schemes.clone());
        let task = tokio::task::spawn_blocking(move || {
            let mut by_event = HashMap::new();
            for hit in &hits {
                let key = (hit.row.source.clone(), hit.row.sequence);
                by_event.insert(key, fields.read(&schemes, hit));
                if Instant::now() > deadline {
                    return (by_event, Some(hit.row.position()));
                }
            }
            (by_event, None)
        });

        let (by_event, stopped_at) = task.await.map_err(|_| Error::Internal)?;
        let last = stopped_at.and_then(|at| events.iter().position(|one| one.position() == at));
        Ok(Values {
            events_read: last.map_or(events.len(), |last| last + 1),
            by_event,
        })
    }
}

/// The fields of the first events of a batch. Erased events have none.
struct Values {
    events_read: usize,
    by_event: HashMap<(String, i64), BTreeMap<String, String>>,
}

/// The first events whose bodies one statement can read: those of one day that fit into memory.
fn next_bodies(events: &[EventRow]) -> &[EventRow] {
    let day = Day::containing(events[0].received_at);
    let of_day = events.iter().take(BATCH_BODIES);
    let count = of_day
        .take_while(|event| Day::containing(event.received_at) == day)
        .count();
    events::within_memory_limit(&events[..count])
}
