//! Lists the events that have not reached a subscription, with one entry for each pair of event and
//! subscription.
//!
//! The tab *Failures* has the deliveries that were given up or wait for a retry. The tab *Waiting*
//! has the deliveries that wait for their first attempt or behind their ordering key, and the
//! backlog after each subscription's cursor. For both tabs, this module reads a limited number of
//! deliveries and then filters them.

use super::api::{cursor_key, parse_cursor_key};
use super::selection::Sequences;
use super::{EventFilter, list};
use crate::event_log::store::events::{ListPosition, SequenceRange};
use crate::http::caller::VisibleSources;
use crate::http::error::Error;
use crate::http::paging;
use crate::push::store::undelivered::{self, UndeliveredRow};
use hooks_core::event::delivery::{DeliveryId, SubscriptionId};
use hooks_inspector_api::push::{MAX_COUNTED, Subscription};
use hooks_postgres::Connection;
use hooks_push_api::SubscriptionState;
use serde::{Deserialize, Serialize};
use std::collections::HashSet;

/// One event for one subscription.
#[derive(Debug, Clone)]
pub struct UndeliveredEntry {
    pub event: ListPosition,
    pub subscription_id: SubscriptionId,
    /// The event's delivery. None for an event in the backlog, which has no delivery yet.
    pub delivery_id: Option<DeliveryId>,
    pub is_retrying: bool,
}

impl From<UndeliveredRow> for UndeliveredEntry {
    fn from(row: UndeliveredRow) -> Self {
        Self {
            event: row.position(),
            is_retrying: row.is_retrying(),
            subscription_id: row.subscription_id,
            delivery_id: Some(row.id),
        }
    }
}

/// Entries in the order of their events, newest first.
#[derive(Debug, Clone, Default)]
pub struct UndeliveredEntries {
    pub items: Vec<UndeliveredEntry>,
    /// The last event that was considered, if older ones may have entries too.
    pub end: Option<ListPosition>,
}

impl UndeliveredEntries {
    /// Sorts the items, and drops those beyond the end.
    fn new(mut items: Vec<UndeliveredEntry>, end: Option<ListPosition>) -> Self {
        items.sort_by(|a, b| (&a.event, &a.subscription_id).cmp(&(&b.event, &b.subscription_id)));
        items.retain(|entry| end.as_ref().is_none_or(|end| entry.event <= *end));
        Self { items, end }
    }

    /// Combines two lists. The result stops at the newer `end`, because one list is incomplete
    /// after it.
    pub fn merge(mut self, other: Self) -> Self {
        self.items.extend(other.items);
        let end = [self.end, other.end].into_iter().flatten().min();
        Self::new(self.items, end)
    }

    /// Keeps the first `length` entries, and a few more if needed to keep all entries of the last
    /// event.
    pub fn first(self, length: usize) -> Self {
        let Some(last) = self.items.get(length - 1).map(|entry| entry.event.clone()) else {
            return self;
        };

        let has_more = self.items.iter().any(|entry| entry.event > last);
        let end = if has_more { Some(last) } else { self.end };
        Self::new(self.items, end)
    }

    /// Keeps the entries whose event the filter's search finds. It ends early once it has more
    /// events than the filter's `limit`.
    pub async fn search(mut self, db: &Connection, filter: &EventFilter) -> Result<Self, Error> {
        if filter.search.is_empty() {
            return Ok(self);
        }

        let events = self.items.iter().map(|entry| &entry.event);
        let ranges = events.map(|at| SequenceRange::new(&at.source, at.sequence..=at.sequence));
        let filter = EventFilter {
            search: filter.search.clone(),
            schemes: filter.schemes.clone(),
            reads_credentials: filter.reads_credentials,
            sequences: Some(Sequences::by_source(ranges)),
            without_deliveries: true,
            limit: filter.limit + 1,
            ..EventFilter::default()
        };
        // The entries are all of sources that the caller may see.
        let page = list(db, &VisibleSources::All, &filter).await?;

        let matches: Vec<_> = page.rows.iter().map(|(row, _)| row.position()).collect();
        self.items
            .retain(|entry| matches.binary_search(&entry.event).is_ok());
        Ok(Self::new(self.items, page.next.or(self.end)))
    }
}

/// Selects one part of the failures: up to [`MAX_COUNTED`] given-up deliveries, and as many open
/// ones. No index sorts failures by their events, so the Failures tab reads one part at a time and
/// sorts it.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
pub struct FailuresPart {
    /// Selects the failed deliveries whose id is lower than this.
    failed_before: Option<String>,
    /// Selects the retries that are due before this Unix time, in nanoseconds.
    due_before: Option<i128>,
}

/// Where a page of the Failures tab begins.
#[derive(Debug, Clone, Default)]
pub struct FailedCursor {
    pub part: FailuresPart,
    pub below: Option<ListPosition>,
}

impl FailedCursor {
    pub fn parse(text: Option<&str>) -> Result<Self, Error> {
        let (part, below): (FailuresPart, _) = paging::decode(text)?.unwrap_or_default();
        // PostgreSQL rejects text with NUL.
        if part
            .failed_before
            .as_ref()
            .is_some_and(|id| id.contains('\0'))
        {
            return Err(paging::invalid_cursor());
        }

        let below = parse_cursor_key(below)?;
        Ok(Self { part, below })
    }

    pub fn encode(&self) -> String {
        paging::encode(&(&self.part, self.below.as_ref().map(cursor_key)))
    }
}

/// Selects the subscriptions and events whose deliveries are listed. The filter's search is not
/// applied to deliveries here; [`UndeliveredEntries::search`] does that.
#[derive(Debug, Clone, Copy)]
pub struct UndeliveredScope<'a> {
    pub subscriptions: &'a [Subscription],
    pub visible: &'a VisibleSources,
    pub filter: &'a EventFilter,
}

impl<'a> UndeliveredScope<'a> {
    /// Reads a part of the failures. Also returns the next part, if there is one.
    pub async fn failed(
        self,
        db: &Connection,
        part: &FailuresPart,
    ) -> Result<(UndeliveredEntries, Option<FailuresPart>), Error> {
        let open_ids = self.ids(|subscription| subscription.open > 0);
        let due_before = part.due_before.map(paging::parse_time).transpose()?;
        let due = undelivered::due(db, &open_ids, due_before).await?;

        // Read these last, so that a delivery that is given up in the meantime is not missed.
        let failing_ids = self.ids(|subscription| subscription.failed > 0 || subscription.open > 0);
        let before_id = part.failed_before.as_deref();
        let failed = undelivered::failed(db, &failing_ids, before_id).await?;

        // If one of the two lists is exhausted, its next part must be empty. The empty id and the
        // time 0 achieve that, because nothing comes before them.
        let last_failed = last_if_cut(&failed);
        let last_due = last_if_cut(&due).and_then(|row| row.due_at);
        let next_part = FailuresPart {
            failed_before: Some(
                last_failed
                    .map(|row| row.id.to_string())
                    .unwrap_or_default(),
            ),
            due_before: Some(last_due.map_or(0, |at| at.unix_timestamp_nanos())),
        };
        let has_more = last_failed.is_some() || last_due.is_some();

        let given_up: HashSet<_> = failed.iter().map(|row| row.id.clone()).collect();
        let retrying = due
            .into_iter()
            .filter(|row| row.is_retrying() && !given_up.contains(&row.id));
        let entries = self.entries(failed.into_iter().chain(retrying), None);
        Ok((entries, has_more.then_some(next_part)))
    }

    /// Reads the open deliveries that are not waiting for a retry, starting at the filter's
    /// position.
    pub async fn untried(self, db: &Connection) -> Result<UndeliveredEntries, Error> {
        let EventFilter {
            from, until, below, ..
        } = self.filter;
        let ids = self.ids(|subscription| subscription.open > 0);
        let rows = undelivered::open(db, &ids, *from, *until, below.as_ref()).await?;

        let end = last_if_cut(&rows).map(UndeliveredRow::position);
        let untried = rows.into_iter().filter(|row| !row.is_retrying());
        Ok(self.entries(untried, end))
    }

    /// The subscriptions that have not reached all events of a listed source.
    pub fn lagging(self) -> impl Iterator<Item = &'a Subscription> {
        self.subscriptions.iter().filter(move |subscription| {
            subscription.behind > 0
                && subscription.state != SubscriptionState::Deleted
                && self.covers(&subscription.source)
        })
    }

    /// Reads about `limit` entries of the backlogs, starting at the filter's position. This applies
    /// the search, but not the subscriptions' own filters.
    pub async fn backlog(self, db: &Connection, limit: usize) -> Result<UndeliveredEntries, Error> {
        let sequences = Sequences::by_source(self.lagging().map(|subscription| {
            SequenceRange::new(&subscription.source, subscription.cursor + 1..=i64::MAX)
        }));
        if sequences.is_empty() {
            return Ok(UndeliveredEntries::default());
        }

        let filter = EventFilter {
            sequences: Some(sequences),
            without_system: false,
            subscription: None,
            state: None,
            without_deliveries: true,
            limit,
            ..self.filter.clone()
        };
        let page = list(db, self.visible, &filter).await?;

        let mut items = Vec::new();
        for (event, _) in page.rows.iter().filter(|(row, _)| row.erased_at.is_none()) {
            let waiting = self.lagging().filter(|subscription| {
                subscription.source == event.source && subscription.cursor < event.sequence
            });
            items.extend(waiting.map(|subscription| UndeliveredEntry {
                event: event.position(),
                subscription_id: subscription.id.clone(),
                delivery_id: None,
                is_retrying: false,
            }));
        }
        let mut entries = UndeliveredEntries::new(items, page.next).first(limit);

        // Drop events that already have a delivery, which a replay can create ahead of the cursor.
        let pairs: Vec<_> = entries
            .items
            .iter()
            .map(|entry| (&entry.subscription_id, &entry.event))
            .collect();
        let mut has_delivery = undelivered::have_delivery(db, &pairs).await?.into_iter();
        entries.items.retain(|_| has_delivery.next() == Some(false));
        Ok(entries)
    }

    fn ids(self, is_wanted: fn(&Subscription) -> bool) -> Vec<&'a SubscriptionId> {
        let wanted = self
            .subscriptions
            .iter()
            .filter(|subscription| is_wanted(subscription));
        wanted.map(|subscription| &subscription.id).collect()
    }

    /// Whether the events of this source are listed. Unlike the All tab, these tabs include the
    /// relay's own events, because a failed alert matters.
    fn covers(self, source: &str) -> bool {
        let is_chosen = self
            .filter
            .source
            .as_ref()
            .is_none_or(|name| name == source);
        is_chosen && self.visible.covers(source)
    }

    fn entries(
        self,
        rows: impl Iterator<Item = UndeliveredRow>,
        end: Option<ListPosition>,
    ) -> UndeliveredEntries {
        let filter = self.filter;
        let listed = rows.filter(|row| {
            self.covers(&row.source)
                && filter.from.is_none_or(|from| row.received_at >= from)
                && filter.until.is_none_or(|until| row.received_at < until)
        });
        UndeliveredEntries::new(listed.map(UndeliveredEntry::from).collect(), end)
    }
}

/// The last row, if the statement has reached its limit.
fn last_if_cut(rows: &[UndeliveredRow]) -> Option<&UndeliveredRow> {
    rows.last().filter(|_| rows.len() as i64 >= MAX_COUNTED)
}
