//! Lists and searches the events of several sources, newest first, reading one day of the event log
//! at a time. Each request reads a limited number of rows, so a page may end before it is full. The
//! next page then continues where it stopped.

pub mod api;
pub mod bulk_replay;
pub mod feed;
pub mod listeners;
pub mod search;
pub mod store;
pub mod undelivered;

use crate::event_log::schemes::Schemes;
use crate::event_log::store::days::{self, MAX_DAYS};
use crate::event_log::store::events::{
    self, DayFilter, EventRow, ListPosition, SequenceRange, SubscriptionChoice,
};
use crate::events::search::{Search, hints, lookup};
use crate::events::store::index;
use crate::http::caller::VisibleSources;
use crate::http::error::Error;
use crate::sources::visible_sources;
use hooks_core::api::SearchHint;
use hooks_core::config::SYSTEM_SOURCE;
use hooks_core::event::decode_headers;
use hooks_core::event::delivery::SubscriptionId;
use hooks_core::timing::day::Day;
use hooks_filter::EventParts;
use hooks_inspector_api::events::{DeliverySummary, EventState};
use hooks_postgres::Connection;
use hooks_server::body_memory;
use std::collections::{HashMap, HashSet};
use std::sync::Arc;
use std::time::Instant;
use time::{Date, Duration, OffsetDateTime};

/// A filtered page ends once this many rows have been read, even if it is not full.
pub const SCAN_LIMIT: usize = 2_000;
/// Searching large and compressed bodies is slow, so a filtered page also ends after this time.
const SCAN_TIME: std::time::Duration = std::time::Duration::from_secs(3);
/// How many rows a filtered page reads at a time.
const BATCH_ROWS: i64 = 200;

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
    /// If set, lists only these sources, and for each only the events after the given sequence.
    pub after: Option<HashMap<String, i64>>,
    /// The last position of the previous page.
    pub below: Option<ListPosition>,
    pub limit: usize,
}

impl EventFilter {
    /// Whether the search finds the event. `event` has the headers and the body of `row`.
    pub fn matches(&self, row: &EventRow, event: &EventParts<'_>) -> bool {
        if row.erased_at.is_some() || !self.may_search(&row.source) {
            return false;
        }

        let locations = self.schemes.locations(&row.source);
        self.search.matches(&row.ids(), event, &locations)
    }

    /// Whether the search may be applied to this source. Otherwise `body.clientState^=a` would
    /// reveal a credential, one character at a time.
    fn may_search(&self, source: &str) -> bool {
        self.reads_credentials
            || !self.search.tests_body()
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

    /// Says why the search may have found nothing. Without a search, there are no hints.
    pub async fn hints(
        &self,
        db: &Connection,
        visible: &VisibleSources,
    ) -> Result<Vec<SearchHint>, Error> {
        let search = self.search.query().clone();
        if search.is_empty() {
            return Ok(Vec::new());
        }

        let sources = self.sources(db, visible).await?.into_iter();
        let (searched, left_out): (Vec<_>, Vec<_>) =
            sources.partition(|source| self.may_search(source));

        let mut hints = Vec::new();
        if !left_out.is_empty() {
            let message = format!(
                "The events of {} were not searched. They have their credential in the body, so \
                 conditions on it require an administrator or the scope `credentials`.",
                left_out.join(", ")
            );
            hints.push(SearchHint {
                message,
                search: None,
            });
        }
        if left_out.is_empty() || !searched.is_empty() {
            hints.extend(hints::read(db, &searched, self.schemes.clone(), search).await?);
        }
        Ok(hints)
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

    /// The oldest day on which the page can have events.
    fn first_day(&self) -> Date {
        Day::containing(self.from.unwrap_or(OffsetDateTime::UNIX_EPOCH)).0
    }

    /// The newest day on which the page can have events.
    fn last_day(&self) -> Date {
        let previous_page_end = self.below.as_ref().map(|position| position.at);
        match [self.until, previous_page_end].into_iter().flatten().min() {
            Some(at) => Day::containing(at).0,
            None => Date::MAX,
        }
    }
}

/// A page of events with their deliveries, and where the next page begins.
#[derive(Debug, Default)]
pub struct EventPage {
    pub rows: Vec<(EventRow, DeliverySummary)>,
    pub next: Option<ListPosition>,
}

/// Reads one page of the events that match the filter, newest first.
pub(crate) async fn list(
    db: &Connection,
    visible: &VisibleSources,
    filter: &EventFilter,
) -> Result<EventPage, Error> {
    let mut sources = filter.sources(db, visible).await?;
    sources.retain(|source| filter.may_search(source));
    if let Some(after) = &filter.after {
        sources.retain(|source| after.contains_key(source));
    }

    let mut page = EventPage::default();
    if sources.is_empty() {
        return Ok(page);
    }

    let mut days = days::days(db, &sources, filter.first_day(), filter.last_day()).await?;
    let next_page_day = if days.len() as i64 > MAX_DAYS {
        days.pop()
    } else {
        None
    };

    let mut reader = PageReader {
        db,
        filter,
        sources: &sources,
        rows_read: 0,
        started_at: Instant::now(),
        previous_end: filter.below.clone(),
        ended_sources: HashSet::new(),
    };
    for day in days {
        if let Some(next) = reader.read_day(day, &mut page).await? {
            page.next = Some(next);
            return Ok(page);
        }
        if reader.ended_sources.len() == sources.len() {
            return Ok(page);
        }
    }

    // The next page begins at the end of the newest unread day. In a list that goes from new to
    // old, that position comes before all of the day's events.
    page.next = next_page_day.map(|day| ListPosition {
        at: day.end(),
        source: String::new(),
        sequence: i64::MAX,
    });
    Ok(page)
}

/// The next older event in the list that `filter` describes.
pub(crate) async fn older(
    db: &Connection,
    visible: &VisibleSources,
    filter: &EventFilter,
    event: &ListPosition,
) -> Result<Option<EventRow>, Error> {
    let filter = EventFilter {
        below: Some(event.clone()),
        without_deliveries: true,
        limit: 1,
        ..filter.clone()
    };

    let page = list(db, visible, &filter).await?;
    Ok(page.rows.into_iter().next().map(|(row, _)| row))
}

/// The length of the first period in which [`newer`] looks.
const FIRST_PERIOD: Duration = Duration::MINUTE;
/// The factor by which the period then grows or shrinks.
const GROWTH: i32 = 8;
/// The maximum number of periods that [`newer`] reads.
const MAX_PERIODS: usize = 20;
/// The maximum number of events that [`newer`] reads from one period.
const MAX_PERIOD_EVENTS: usize = 100;

/// The next newer event in the list that `filter` describes. None if there is none, or none nearby.
///
/// Lists can only be read newest first, so this lists a short period after `event` and takes its
/// oldest event. If the period is empty, it tries a longer one after it.
pub(crate) async fn newer(
    db: &Connection,
    visible: &VisibleSources,
    filter: &EventFilter,
    event: &ListPosition,
) -> Result<Option<EventRow>, Error> {
    let end = filter.until.unwrap_or_else(OffsetDateTime::now_utc);
    let mut from = event.at.max(filter.from.unwrap_or(event.at));
    let mut period = FIRST_PERIOD;

    for _ in 0..MAX_PERIODS {
        let until = from
            .saturating_add(period)
            .min(end.saturating_add(FIRST_PERIOD));
        let period_filter = EventFilter {
            from: Some(from),
            until: Some(until.min(filter.until.unwrap_or(until))),
            without_deliveries: true,
            limit: MAX_PERIOD_EVENTS,
            ..filter.clone()
        };

        let page = list(db, visible, &period_filter).await?;
        if page.next.is_some() {
            // The period has more events than one page.
            period /= GROWTH;
            continue;
        }

        let mut rows = page.rows.into_iter().map(|(row, _)| row);
        if let Some(row) = rows.rfind(|row| row.position().is_before(event)) {
            return Ok(Some(row));
        }

        if until > end {
            return Ok(None);
        }
        from = until;
        period *= GROWTH;
    }
    Ok(None)
}

/// Fills one page, within the limits on rows and time.
struct PageReader<'a> {
    db: &'a Connection,
    filter: &'a EventFilter,
    sources: &'a [String],
    rows_read: usize,
    started_at: Instant,
    /// Where the previous batch ended.
    previous_end: Option<ListPosition>,
    /// The sources that have been read back to the filter's `after`, so older days have nothing to
    /// add.
    ended_sources: HashSet<String>,
}

impl PageReader<'_> {
    /// Adds the events of a day to the page. If the page is full or enough rows were read, returns
    /// where to continue.
    async fn read_day(
        &mut self,
        day: Day,
        page: &mut EventPage,
    ) -> Result<Option<ListPosition>, Error> {
        let is_filtered = self.filter.has_conditions();

        loop {
            let missing_rows = self.filter.limit - page.rows.len();
            // Without a filter, read one extra row to learn whether there are more.
            let limit = if is_filtered {
                BATCH_ROWS
            } else {
                missing_rows as i64 + 1
            };
            let RowBatch {
                rows_read,
                rows,
                end,
            } = self.read_batch(day, limit).await?;
            self.rows_read += rows_read;

            let mut states = self.delivery_summaries(&rows, missing_rows).await?;
            for row in rows {
                let deliveries = states
                    .remove(&(row.source.clone(), row.sequence))
                    .unwrap_or_default();
                if !self.filter.matches_deliveries(&deliveries) {
                    continue;
                }
                if page.rows.len() == self.filter.limit {
                    return Ok(page.rows.last().map(|(row, _)| row.position()));
                }
                page.rows.push((row, deliveries));
            }

            if end.is_none() {
                return Ok(None);
            }
            let is_over_budget =
                self.rows_read >= SCAN_LIMIT || self.started_at.elapsed() > SCAN_TIME;
            if is_filtered && is_over_budget {
                return Ok(end);
            }
            self.previous_end = end;
        }
    }

    /// Reads the delivery summaries of the rows, into a map by source and sequence. It reads only
    /// those that the filter or the page needs, because each costs a look-up for every
    /// subscription.
    async fn delivery_summaries(
        &self,
        rows: &[EventRow],
        missing_rows: usize,
    ) -> Result<HashMap<(String, i64), DeliverySummary>, Error> {
        let needed = if self.filter.needs_deliveries() {
            rows.len()
        } else if self.filter.without_deliveries {
            0
        } else {
            rows.len().min(missing_rows)
        };

        let subscription = self.filter.subscription.as_ref();
        Ok(events::delivery_summaries(self.db, &rows[..needed], subscription).await?)
    }

    /// Reads the next `limit` events of a day that can match, and keeps those that do.
    async fn read_batch(&mut self, day: Day, limit: i64) -> Result<RowBatch, Error> {
        let day_filter = DayFilter {
            sources: self.sources,
            day,
            from: self.filter.from,
            until: self.filter.until,
            below: self.previous_end.as_ref(),
        };
        let mut ranges = events::ranges(self.db, &day_filter).await?;
        self.apply_after(&mut ranges);

        let search = &self.filter.search;
        if search.is_empty() {
            let rows = events::list(self.db, day, &ranges, limit).await?;
            let end = if rows.len() as i64 == limit {
                rows.last().map(EventRow::position)
            } else {
                None
            };
            return Ok(RowBatch {
                rows_read: rows.len(),
                rows,
                end,
            });
        }

        let candidates = self.candidates(day, ranges, limit).await?;
        read_matches(
            self.db,
            self.filter,
            day,
            &candidates,
            limit,
            &mut self.started_at,
        )
        .await
    }

    /// Removes the events up to the filter's `after` from the ranges.
    fn apply_after(&mut self, ranges: &mut Vec<SequenceRange>) {
        let Some(after) = &self.filter.after else {
            return;
        };

        for range in ranges.iter_mut() {
            let sequence = after[&range.source];
            if sequence >= range.after {
                range.after = sequence;
                self.ended_sources.insert(range.source.clone());
            }
        }
        ranges.retain(|range| range.after < range.last);
    }

    /// The source and sequence of the newest events that the search index cannot rule out.
    async fn candidates(
        &self,
        day: Day,
        mut ranges: Vec<SequenceRange>,
        limit: i64,
    ) -> Result<Vec<(String, i64)>, Error> {
        let search = &self.filter.search;
        let can_use_index = !search.terms().is_empty() || !search.body_terms().is_empty();
        let unindexed_ranges = if can_use_index {
            index::split_off_unindexed(self.db, &mut ranges).await?
        } else {
            std::mem::take(&mut ranges)
        };

        let mut candidates = Vec::new();
        if !unindexed_ranges.is_empty() {
            let rows = events::list(self.db, day, &unindexed_ranges, limit).await?;

            // A source's indexed events are older than its unindexed ones, so skip the index for a
            // source whose unindexed events already fill the batch.
            ranges.retain(|range| {
                let source_rows = rows.iter().filter(|row| row.source == range.source);
                source_rows.count() as i64 != limit
            });
            candidates.extend(rows.into_iter().map(|row| (row.source, row.sequence)));
        }

        candidates.extend(lookup::newest(self.db, ranges, search, limit as usize).await?);
        Ok(candidates)
    }
}

/// Events that were read together.
#[derive(Default)]
struct RowBatch {
    rows_read: usize,
    /// The events that match the search.
    rows: Vec<EventRow>,
    /// The last event that was read, if the day may have more.
    end: Option<ListPosition>,
}

/// Reads up to `limit` of these events of a day, and keeps those that the search finds.
async fn read_matches(
    db: &Connection,
    filter: &EventFilter,
    day: Day,
    candidates: &[(String, i64)],
    limit: i64,
    started_at: &mut Instant,
) -> Result<RowBatch, Error> {
    let needs_body = filter.search.needs_body();

    // Time spent waiting for the permit doesn't count against this search's time limit.
    let waiting_since = Instant::now();
    let _permit = if needs_body {
        Some(body_memory::large_body_permit().await)
    } else {
        None
    };
    *started_at += waiting_since.elapsed();

    let hits = events::hits(db, day, candidates, limit, needs_body).await?;

    let filter = filter.clone();
    let started_at = *started_at;
    // Parsing a large body takes a while, which must not delay other requests.
    tokio::task::spawn_blocking(move || keep_matches(&filter, hits, limit, started_at))
        .await
        .map_err(|_| Error::Internal)
}

/// The result of `search_among`.
#[derive(Debug, Default)]
pub struct SearchMatches {
    /// The source and sequence of each event that matches.
    pub events: HashSet<(String, i64)>,
    /// The last event that was compared, if the search stopped early.
    pub end: Option<ListPosition>,
}

/// Applies the filter's search to these events, which must be sorted newest first. It stops early
/// once it has found more than the filter's `limit`, or its time is up.
pub(crate) async fn search_among(
    db: &Connection,
    filter: &EventFilter,
    mut events: &[ListPosition],
) -> Result<SearchMatches, Error> {
    let mut matches = SearchMatches::default();
    let mut started_at = Instant::now();

    while let Some(first) = events.first() {
        let day = Day::containing(first.at);
        let candidates: Vec<(String, i64)> = events
            .iter()
            .take(BATCH_ROWS as usize)
            .take_while(|event| Day::containing(event.at) == day)
            .map(|event| (event.source.clone(), event.sequence))
            .collect();

        // The limit is never reached, so the batch has an end only if it was cut short.
        let limit = BATCH_ROWS + 1;
        let batch = read_matches(db, filter, day, &candidates, limit, &mut started_at).await?;
        let found = batch.rows.into_iter().map(|row| (row.source, row.sequence));
        matches.events.extend(found);

        let cut_at = events
            .iter()
            .position(|event| Some(event) == batch.end.as_ref());
        let (compared, rest) = events.split_at(cut_at.map_or(candidates.len(), |index| index + 1));
        events = rest;

        let is_enough = matches.events.len() > filter.limit || started_at.elapsed() > SCAN_TIME;
        if is_enough && !rest.is_empty() {
            matches.end = compared.last().cloned();
            break;
        }
    }
    Ok(matches)
}

/// Keeps the candidates that match. Stops early if the time for the page is up.
fn keep_matches(
    filter: &EventFilter,
    hits: Vec<events::SearchHit>,
    limit: i64,
    started_at: Instant,
) -> RowBatch {
    let mut batch = RowBatch::default();
    for hit in hits {
        let row = &hit.row;
        let headers = decode_headers(&hit.headers);
        let is_match = filter.matches(row, &hit.filter_input(&headers));

        batch.rows_read += 1;
        let may_have_more = hit.found == limit || hit.found > batch.rows_read as i64;
        batch.end = if may_have_more {
            Some(row.position())
        } else {
            None
        };
        if is_match {
            batch.rows.push(hit.row);
        }

        if started_at.elapsed() > SCAN_TIME {
            break;
        }
    }
    batch
}
