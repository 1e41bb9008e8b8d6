//! Counts the entries of a report, by source, group and subscription.

use super::tally::Tally;
use super::{BATCH_ENTRIES, Batch, Scope};
use crate::event_log::store::events::{EventRow, ListPosition};
use crate::events::EventPage;
use crate::http::error::Error;
use futures_util::future::try_join;
use hooks_core::Timestamp;
use hooks_input::moment::Zone;
use hooks_inspector_api::report::{
    Group, GroupBalance, Grouping, Report, SourceCount, SourceReport, SubscriptionReport,
};
use hooks_inspector_domain::books::Entry;
use hooks_subscribe_api::Order;
use parking_lot::Mutex;
use std::collections::{BTreeMap, HashMap};
use std::time::{Duration, Instant};
use time::{Date, OffsetDateTime, Time};

/// The most rows of a report. Senders choose the types, so their number has no other limit.
const MAX_ROWS: usize = 20_000;

/// A count that is under way. It begins with the newest event, so that it ends although events keep
/// arriving.
#[derive(Debug)]
pub struct Count {
    scope: Scope,
    progress: tokio::sync::Mutex<Progress>,
    groups: Mutex<Groups>,
}

#[derive(Debug, Clone)]
enum Progress {
    /// The events after this position are left, or all of them.
    Continues(Option<ListPosition>),
    Complete,
}

impl Count {
    pub fn new(scope: Scope, by: Vec<Grouping>, zone: Zone) -> Self {
        let groups = Groups {
            by,
            zone,
            sources: HashMap::new(),
            rows: 0,
            is_truncated: false,
        };
        Self {
            scope,
            progress: Progress::Continues(None).into(),
            groups: groups.into(),
        }
    }

    /// Counts for about this long, and at least one batch. Returns whether the count is complete.
    pub async fn advance(&mut self, time: Duration) -> Result<bool, Error> {
        let deadline = Instant::now() + time;

        // Two batches at a time, each on its own connection, let the database use two cores.
        try_join(self.add_batches(deadline), self.add_batches(deadline)).await?;
        Ok(matches!(self.progress.get_mut(), Progress::Complete))
    }

    async fn add_batches(&self, deadline: Instant) -> Result<(), Error> {
        while let Some(page) = self.next_page().await? {
            let batch = self.scope.look_up(page).await?;
            self.groups.lock().add(&batch);
            if Instant::now() > deadline {
                break;
            }
        }
        Ok(())
    }

    async fn next_page(&self) -> Result<Option<EventPage>, Error> {
        let mut progress = self.progress.lock().await;
        let Progress::Continues(below) = progress.clone() else {
            return Ok(None);
        };

        let limit = self.scope.events_for(BATCH_ENTRIES);
        let page = self.scope.select(Order::NewestFirst, below, limit).await?;
        *progress = match &page.next {
            Some(next) => Progress::Continues(Some(next.clone())),
            None => Progress::Complete,
        };
        Ok(Some(page))
    }

    /// Counts for about this long. If older events are left then, the report's period begins where
    /// the count has stopped.
    pub async fn finish_within(mut self, time: Duration) -> Result<Report, Error> {
        self.advance(time).await?;
        if let Progress::Continues(Some(position)) = self.progress.get_mut() {
            // The other events of that instant belong to the period, too.
            self.scope.filter.from = Some(position.at);
            while !self.advance(time).await? {}
        }
        self.finish().await
    }

    /// The report of a complete count.
    pub async fn finish(self) -> Result<Report, Error> {
        let scope = self.scope;
        let mut groups = self.groups.into_inner();

        let marks = scope.deleted_before().await?;
        let sources = scope.sources().map(|source| SourceReport {
            deleted_before: marks.get(source).copied(),
            ..groups.take_source(&scope, source.clone())
        });
        Ok(Report {
            sources: sources.collect(),
            from: scope.filter.from.map(Timestamp),
            until: scope.filter.until.map(Timestamp),
            zone: groups.zone.name(),
            by: groups.by,
            is_truncated: groups.is_truncated,
            unreadable: scope.unjudged(),
        })
    }
}

/// What the events of a group have in common. The default is the key of a report without groups.
#[derive(Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
struct GroupKey {
    /// The start of the hour, with its local offset.
    hour: Option<OffsetDateTime>,
    day: Option<Date>,
    event_type: Option<String>,
}

impl GroupKey {
    fn into_group(self) -> Group {
        Group {
            hour: self.hour.and_then(|at| at.format(Group::HOUR_FORMAT).ok()),
            day: self.day.map(|day| day.to_string()),
            event_type: self.event_type,
        }
    }
}

/// Some events of one source.
#[derive(Debug, Default)]
struct Counted {
    received: i64,
    /// One for each subscription of the source.
    tallies: Vec<Tally>,
}

impl Counted {
    fn add(&mut self, event: &EventRow, entries: &[Entry]) {
        self.received += 1;
        self.tallies.resize_with(entries.len(), Tally::default);
        for (tally, entry) in self.tallies.iter_mut().zip(entries) {
            tally.add(event.received_at, entry);
        }
    }
}

#[derive(Debug, Default)]
struct SourceGroups {
    listed: BTreeMap<GroupKey, Counted>,
    /// The events that have no row, because the report has no groups or too many.
    rest: Counted,
}

#[derive(Debug)]
struct Groups {
    by: Vec<Grouping>,
    zone: Zone,
    sources: HashMap<String, SourceGroups>,
    /// How many rows the listed groups will have.
    rows: usize,
    is_truncated: bool,
}

impl Groups {
    fn add(&mut self, batch: &Batch) {
        for (event, entries) in batch.events.iter().zip(&batch.entries) {
            self.group_of(event, entries.len()).add(event, entries);
        }
    }

    fn group_of(&mut self, event: &EventRow, subscriptions: usize) -> &mut Counted {
        let key = self.key_of(event);
        let source = self.sources.entry(event.source.clone()).or_default();
        let Some(key) = key else {
            return &mut source.rest;
        };

        if !source.listed.contains_key(&key) {
            let rows = self.rows + subscriptions.max(1);
            if rows > MAX_ROWS {
                self.is_truncated = true;
                return &mut source.rest;
            }
            self.rows = rows;
        }
        source.listed.entry(key).or_default()
    }

    /// None if the report has no groups.
    fn key_of(&self, event: &EventRow) -> Option<GroupKey> {
        let local = || self.zone.local(event.received_at);

        let mut key: Option<GroupKey> = None;
        for by in &self.by {
            match by {
                Grouping::Hour => {
                    let at = local();
                    let start = Time::from_hms(at.hour(), 0, 0).unwrap_or(at.time());
                    key.get_or_insert_default().hour = Some(at.replace_time(start));
                }
                Grouping::Day => key.get_or_insert_default().day = Some(local().date()),
                Grouping::Type => {
                    key.get_or_insert_default().event_type = event.event_type.clone();
                }
                Grouping::Source | Grouping::Subscription => {}
            }
        }
        key
    }

    fn take_source(&mut self, scope: &Scope, source: String) -> SourceReport {
        let SourceGroups { listed, rest } = self.sources.remove(&source).unwrap_or_default();
        let listed = listed.into_iter().map(|(key, one)| (key.into_group(), one));
        let listed: Vec<(Group, Counted)> = listed.collect();

        let subscriptions = scope.subscriptions_of(&source).iter().enumerate();
        let subscriptions = subscriptions.map(|(place, subscription)| {
            let mut total = rest.tallies.get(place).cloned().unwrap_or_default();
            let mut rows = Vec::new();
            for (group, counted) in &listed {
                total.add_all(&counted.tallies[place]);
                rows.push(GroupBalance {
                    group: group.clone(),
                    balance: counted.tallies[place].balance(),
                });
            }

            SubscriptionReport {
                id: subscription.id.clone(),
                name: subscription.name.clone(),
                total: total.balance(),
                rows,
                is_retry_exact: false,
            }
        });

        let rows = listed.iter().map(|(group, counted)| SourceCount {
            group: group.clone(),
            received: counted.received,
        });
        let rows: Vec<SourceCount> = rows.collect();
        SourceReport {
            received: rest.received + rows.iter().map(|row| row.received).sum::<i64>(),
            deleted_before: None,
            subscriptions: subscriptions.collect(),
            rows,
            source,
        }
    }
}
