//! Fills one page of a selection, one day of the log at a time.

use super::candidates::Candidates;
use super::sequences::Sequences;
use super::{EventFilter, states};
use crate::event_log::store::days::{self, MAX_DAYS};
use crate::event_log::store::events::{self, DayFilter, EventRow, ListPosition, SearchHit};
use crate::events::search::Judgement;
use crate::http::caller::VisibleSources;
use crate::http::error::Error;
use hooks_core::api::Unjudged;
use hooks_core::event::decode_headers;
use hooks_core::timing::day::Day;
use hooks_inspector_api::events::DeliverySummary;
use hooks_postgres::Connection;
use hooks_server::body_memory;
use hooks_subscribe_api::Order;
use std::collections::HashMap;
use std::ops::RangeInclusive;
use std::sync::Arc;
use std::time::{Duration, Instant};
use time::{Date, OffsetDateTime};

/// A filtered page ends once this many events have been checked, even if it is not full.
pub const SCAN_LIMIT: usize = 2_000;
/// Searching large and compressed bodies is slow, so a filtered page also ends after this time.
pub(crate) const SCAN_TIME: Duration = Duration::from_secs(3);
/// The most events that a filtered page checks at a time.
const BATCH_ROWS: usize = 200;

/// A page of events with their deliveries, and where the next page begins.
#[derive(Debug, Default)]
pub struct EventPage {
    pub rows: Vec<(EventRow, DeliverySummary)>,
    pub next: Option<ListPosition>,
    /// The events on which the search can't decide. The next page may name the last ones again.
    pub unjudged: Unjudged,
}

/// Reads one page of the events that the filter selects.
pub(crate) async fn list(
    db: &Connection,
    visible: &VisibleSources,
    filter: &EventFilter,
) -> Result<EventPage, Error> {
    let mut page = read(db, visible, filter).await?;

    // Once enough unreadable events are named, the index rules the others out. Otherwise a source
    // that sends XML would use up every page of every search.
    if page.unjudged.is_full() && page.rows.len() < filter.limit && page.next.is_some() {
        let rest = EventFilter {
            search: filter.search.clone().skipping_unreadable(),
            below: page.next,
            limit: filter.limit - page.rows.len(),
            ..filter.clone()
        };
        let rest = read(db, visible, &rest).await?;
        page.rows.extend(rest.rows);
        page.next = rest.next;
    }
    Ok(page)
}

/// Reads until the page is full, its limits are reached, or it names enough unreadable events.
async fn read(
    db: &Connection,
    visible: &VisibleSources,
    filter: &EventFilter,
) -> Result<EventPage, Error> {
    let sequences = selected_sequences(db, visible, filter).await?;
    let spans = sequences.iter().filter_map(|(name, all)| all.span(name));
    let spans: Vec<_> = spans.collect();
    if spans.is_empty() {
        return Ok(EventPage::default());
    }

    let oldest_first = filter.order() == Order::OldestFirst;
    let days = days::days(db, &spans, dates(filter), oldest_first).await?;
    let sources: Vec<String> = spans.into_iter().map(|span| span.source).collect();

    let mut reader = PageReader {
        db,
        filter: Arc::new(filter.clone()),
        page: EventPage::default(),
        checked: 0,
        ambiguous: Vec::new(),
        started_at: Instant::now(),
    };
    for (number, day) in days.into_iter().enumerate() {
        if number == MAX_DAYS || (number > 0 && reader.is_over_budget()) {
            reader.page.next = Some(before_day(day, filter.order()));
            break;
        }

        let day_filter = DayFilter {
            sources: &sources,
            day,
            from: filter.from,
            until: filter.until,
            position: filter.below.as_ref(),
            oldest_first,
        };
        let ranges = events::ranges(db, &day_filter).await?.into_iter();
        let of_day = ranges.map(|range| {
            let of_day = Sequences::between(range.after, range.last);
            let selected = of_day.intersection(&sequences[&range.source]);
            (range.source, selected)
        });

        let candidates = Candidates::new(db, day, filter.order(), &filter.search, of_day);
        reader.page.next = reader.read_day(candidates).await?;
        if reader.page.next.is_some() {
            break;
        }
    }
    reader.finish().await
}

/// The sequences of each source that the filter's numbers and state leave possible.
async fn selected_sequences(
    db: &Connection,
    visible: &VisibleSources,
    filter: &EventFilter,
) -> Result<HashMap<String, Sequences>, Error> {
    let mut sources = filter.sources(db, visible).await?;
    sources.retain(|source| filter.may_search(source));
    let in_state = states::candidates(db, filter, &sources).await?;

    let selected = sources.into_iter().filter_map(|source| {
        let mut sequences = Sequences::between(0, i64::MAX);
        for restriction in filter.sequences.iter().chain(&in_state) {
            sequences = sequences.intersection(restriction.get(&source)?);
        }
        Some((source, sequences))
    });
    Ok(selected.collect())
}

/// The days on which the page can have events.
fn dates(filter: &EventFilter) -> RangeInclusive<Date> {
    let position = filter.below.as_ref().map(|position| position.at);
    let (from, until) = match filter.order() {
        Order::OldestFirst => (filter.from.max(position), filter.until),
        Order::NewestFirst => (filter.from, filter.until.into_iter().chain(position).min()),
    };

    let date = |at: OffsetDateTime| Day::containing(at).0;
    date(from.unwrap_or(OffsetDateTime::UNIX_EPOCH))..=until.map_or(Date::MAX, date)
}

/// The position that comes just before all events of a day, in a list with this order.
fn before_day(day: Day, order: Order) -> ListPosition {
    let midnight = match order {
        Order::OldestFirst => day.start(),
        Order::NewestFirst => day.end(),
    };

    // The empty name sorts first, so this lies between the two days in either order.
    ListPosition {
        at: midnight - time::Duration::MICROSECOND,
        source: String::new(),
        sequence: i64::MAX,
    }
}

/// Fills one page, within the limits on rows and time.
struct PageReader<'a> {
    db: &'a Connection,
    filter: Arc<EventFilter>,
    page: EventPage,
    checked: usize,
    /// The matches that are [`Judgement::Ambiguous`].
    ambiguous: Vec<ListPosition>,
    started_at: Instant,
}

impl PageReader<'_> {
    fn is_over_budget(&self) -> bool {
        let has_named_enough =
            self.filter.search.finds_unreadable() && self.page.unjudged.is_full();
        self.filter.has_conditions()
            && (self.checked >= SCAN_LIMIT
                || self.started_at.elapsed() > SCAN_TIME
                || has_named_enough)
    }

    /// Adds the matches among a day's candidates to the page. If the page is full or enough events
    /// were checked, returns where to continue.
    async fn read_day(
        &mut self,
        mut candidates: Candidates<'_>,
    ) -> Result<Option<ListPosition>, Error> {
        loop {
            // One extra match shows whether there is a next page. Many searches match all their
            // candidates, so batches grow only as candidates fail.
            let missing = self.filter.limit + 1 - self.page.rows.len();
            let count = if self.filter.has_conditions() {
                let remaining = SCAN_LIMIT.saturating_sub(self.checked).max(1);
                (missing + 3 * self.checked).min(BATCH_ROWS).min(remaining)
            } else {
                missing
            };

            let rows = candidates.next(count).await?;
            let mut unchecked = rows.as_slice();
            while !unchecked.is_empty() {
                let (checked, rest) = unchecked.split_at(self.check(unchecked).await?);
                unchecked = rest;

                if self.page.rows.len() > self.filter.limit {
                    self.page.rows.truncate(self.filter.limit);
                    return Ok(self.page.rows.last().map(|(row, _)| row.position()));
                }
                if self.is_over_budget() && (!rest.is_empty() || candidates.has_more()) {
                    return Ok(checked.last().map(EventRow::position));
                }
            }

            if !candidates.has_more() {
                return Ok(None);
            }
        }
    }

    /// Checks at least the first of these events, and adds those that match to the page. Returns
    /// how many it has checked.
    async fn check(&mut self, rows: &[EventRow]) -> Result<usize, Error> {
        let (checked, matches) = if self.filter.search.is_empty() {
            (rows.len(), rows.to_vec())
        } else {
            self.search(rows).await?
        };
        self.checked += checked;

        let mut matches: Vec<_> = (matches.into_iter())
            .map(|row| (row, DeliverySummary::default()))
            .collect();
        if self.filter.needs_deliveries() {
            add_summaries(self.db, &self.filter, &mut matches).await?;
            matches.retain(|(_, deliveries)| self.filter.matches_deliveries(deliveries));
        }
        self.page.rows.extend(matches);
        Ok(checked)
    }

    /// Applies the search to as many of these events as memory and time allow. Returns their number
    /// and the matches.
    async fn search(&mut self, rows: &[EventRow]) -> Result<(usize, Vec<EventRow>), Error> {
        let needs_body = |row: &EventRow| self.filter.search.needs_body(row.event_type.as_deref());
        let with_bodies = rows.iter().any(needs_body);

        // Time spent waiting for the permit doesn't count against this search's time limit.
        let waiting_since = Instant::now();
        let (_permit, rows) = if with_bodies {
            let permit = body_memory::large_body_permit().await;
            (Some(permit), events::within_memory_limit(rows))
        } else {
            (None, rows)
        };
        self.started_at += waiting_since.elapsed();

        let hits = events::contents(self.db, rows, with_bodies).await?;
        let filter = self.filter.clone();
        let deadline = self.started_at + SCAN_TIME;

        // Parsing a large body takes a while, which must not delay other requests.
        let task = tokio::task::spawn_blocking(move || judge(&filter, hits, deadline));
        let (judged, stopped_at) = task.await.map_err(|_| Error::Internal)?;

        let mut matches = Vec::new();
        for (row, judgement) in judged {
            if judgement == Judgement::Ambiguous {
                self.ambiguous.push(row.position());
            }
            if judgement != Judgement::Unreadable {
                matches.push(row);
            } else if self.page.rows.len() + matches.len() <= self.filter.limit
                || self.filter.needs_deliveries()
            {
                self.page.unjudged.add(&row.source, row.sequence);
            }
        }

        let last = stopped_at.and_then(|at| rows.iter().position(|row| row.position() == at));
        Ok((last.map_or(rows.len(), |last| last + 1), matches))
    }

    async fn finish(mut self) -> Result<EventPage, Error> {
        let mut rows = self.page.rows.iter().map(|(row, _)| row);
        if let Some(ambiguity) = self.filter.search.ambiguity()
            && let Some(row) = rows.find(|row| self.ambiguous.contains(&row.position()))
        {
            let event = format!("{}/{}", row.source, row.sequence);
            return Err(Error::invalid(ambiguity.refusal(event)));
        }

        if !self.filter.needs_deliveries() && !self.filter.without_deliveries {
            add_summaries(self.db, &self.filter, &mut self.page.rows).await?;
        }
        Ok(self.page)
    }
}

/// Fills in the summary of each event's deliveries.
async fn add_summaries(
    db: &Connection,
    filter: &EventFilter,
    rows: &mut [(EventRow, DeliverySummary)],
) -> Result<(), Error> {
    let events: Vec<EventRow> = rows.iter().map(|(row, _)| row.clone()).collect();
    let subscription = filter.subscription.as_ref();
    let mut summaries = events::delivery_summaries(db, &events, subscription).await?;

    for (row, deliveries) in rows {
        let key = (row.source.clone(), row.sequence);
        *deliveries = summaries.remove(&key).unwrap_or_default();
    }
    Ok(())
}

/// Keeps the events that the search doesn't exclude. If it stops at the deadline, it also returns the
/// last event that it has checked.
fn judge(
    filter: &EventFilter,
    hits: Vec<SearchHit>,
    deadline: Instant,
) -> (Vec<(EventRow, Judgement)>, Option<ListPosition>) {
    let mut kept = Vec::new();
    for hit in hits {
        let headers = decode_headers(&hit.headers);
        let judgement = filter.judge(&hit.row, &hit.filter_input(&headers));
        if judgement != Judgement::Excluded {
            kept.push((hit.row.clone(), judgement));
        }
        if Instant::now() > deadline {
            return (kept, Some(hit.row.position()));
        }
    }
    (kept, None)
}
