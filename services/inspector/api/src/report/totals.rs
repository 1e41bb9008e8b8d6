//! The totals of a report, and their form as a table.

use super::{EventOutcome, Grouping};
use crate::spreadsheet::{self, BYTE_ORDER_MARK, Quotes};
use hooks_core::Timestamp;
use hooks_core::api::Unjudged;
use hooks_core::event::delivery::SubscriptionId;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use utoipa::ToSchema;

/// What has become of the events of a period.
#[derive(Debug, Clone, Serialize, Deserialize, ToSchema)]
pub struct Report {
    /// The start of the period, if it has one.
    pub from: Option<Timestamp>,
    /// The end of the period, if it has one.
    pub until: Option<Timestamp>,
    /// The time zone of hours and days.
    pub zone: String,
    /// What the totals are split by.
    pub by: Vec<Grouping>,
    /// The sources, by name.
    pub sources: Vec<SourceReport>,
    /// Whether groups of older events are missing from `rows`, because there would be more than
    /// 20,000. The rows that are listed, and all totals, are complete.
    pub is_truncated: bool,
    /// The events that are left out, because `q` cannot read their body.
    #[serde(default, skip_serializing_if = "Unjudged::is_empty")]
    pub unreadable: Unjudged,
}

/// The events of one source.
#[derive(Debug, Clone, Serialize, Deserialize, ToSchema)]
pub struct SourceReport {
    /// Name of the source.
    pub source: String,
    /// Number of its stored events.
    pub received: i64,
    /// Set if retention has cut into the period: events from before this time may have been
    /// deleted, and are then not counted.
    pub deleted_before: Option<Timestamp>,
    /// Its events by hour, day or type. Empty unless `by` has one of those.
    pub rows: Vec<SourceCount>,
    /// Its subscriptions, by name.
    pub subscriptions: Vec<SubscriptionReport>,
}

/// The number of events in a group.
#[derive(Debug, Clone, Serialize, Deserialize, ToSchema)]
pub struct SourceCount {
    /// Which events are counted.
    pub group: Group,
    /// Their number.
    pub received: i64,
}

/// What has become of a source's events for one subscription.
#[derive(Debug, Clone, Serialize, Deserialize, ToSchema)]
pub struct SubscriptionReport {
    /// Id of the subscription.
    pub id: SubscriptionId,
    /// Name of the subscription.
    pub name: String,
    /// The balance of all events.
    pub total: Balance,
    /// The balances by hour, day or type. Empty unless `by` has one of those.
    pub rows: Vec<GroupBalance>,
    /// Whether a retry of the subscription's `failed` deliveries of this period is known to select
    /// exactly the events that are counted as `given_up`.
    pub is_retry_exact: bool,
}

/// The balance of a group of events.
#[derive(Debug, Clone, Serialize, Deserialize, ToSchema)]
pub struct GroupBalance {
    /// Which events are counted.
    pub group: Group,
    /// What has become of them.
    pub balance: Balance,
}

/// The events of an hour, a day or a type. What `by` doesn't name is null.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct Group {
    /// The hour with its offset, such as `2026-05-09 14:00 +02:00`.
    pub hour: Option<String>,
    /// The day, such as `2026-05-09`.
    pub day: Option<String>,
    /// The type. Also null for events without one.
    #[serde(rename = "type")]
    pub event_type: Option<String>,
}

/// How many events have each outcome, and how long the ones that have arrived took.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct Balance {
    /// Number of events, which is the sum of `outcomes`.
    pub received: i64,
    /// The number of events for every outcome.
    pub outcomes: BTreeMap<EventOutcome, i64>,
    /// The median time from accepting an event to its first success, to three digits. Null if no
    /// event has arrived.
    pub delay_p50_seconds: Option<f64>,
    /// The time within which 95 % of those events have arrived.
    pub delay_p95_seconds: Option<f64>,
}

impl Balance {
    /// The number of events with this outcome.
    pub fn count(&self, outcome: EventOutcome) -> i64 {
        self.outcomes.get(&outcome).copied().unwrap_or(0)
    }

    /// The number of events that have not arrived although they should, or may not have.
    pub fn unsettled(&self) -> i64 {
        EventOutcome::UNSETTLED
            .map(|one| self.count(one))
            .iter()
            .sum()
    }

    /// The numbers that are not 0, in words: `504 delivered, 6 given up`.
    pub fn in_words(&self) -> String {
        let present = self.outcomes.iter().filter(|(_, count)| **count > 0);
        let parts = present.map(|(outcome, count)| {
            let title = outcome.title().to_lowercase();
            format!("{} {title}", crate::quantity::grouped(*count))
        });
        parts.collect::<Vec<_>>().join(", ")
    }
}

/// One row of a table of totals.
#[derive(Debug, Clone, Copy)]
pub struct Line<'a> {
    /// Name of the source.
    pub source: &'a str,
    /// The subscription's name and its balance. None if the line only counts the source's events.
    pub subscription: Option<(&'a str, &'a Balance)>,
    /// None if the line is about all events of the source.
    pub group: Option<&'a Group>,
    /// Number of events.
    pub received: i64,
}

impl<'a> Line<'a> {
    /// What the line has in this column. None if it has nothing.
    pub fn label(&self, column: Grouping) -> Option<&'a str> {
        match column {
            Grouping::Hour => self.group?.hour.as_deref(),
            Grouping::Day => self.group?.day.as_deref(),
            Grouping::Type => self.group?.event_type.as_deref(),
            Grouping::Source => Some(self.source),
            Grouping::Subscription => Some(self.subscription?.0),
        }
    }
}

impl SourceReport {
    /// The line for all events of the source.
    pub fn total_line(&self) -> Line<'_> {
        Line {
            source: &self.source,
            subscription: None,
            group: None,
            received: self.received,
        }
    }

    /// A line for each group of events.
    pub fn group_lines(&self) -> impl Iterator<Item = Line<'_>> {
        self.rows.iter().map(|row| Line {
            group: Some(&row.group),
            received: row.received,
            ..self.total_line()
        })
    }
}

impl SubscriptionReport {
    /// The line for all events of the subscription's source.
    pub fn total_line<'a>(&'a self, source: &'a SourceReport) -> Line<'a> {
        Line {
            subscription: Some((&self.name, &self.total)),
            ..source.total_line()
        }
    }

    /// A line for each group of events.
    pub fn group_lines<'a>(&'a self, source: &'a SourceReport) -> impl Iterator<Item = Line<'a>> {
        self.rows.iter().map(|row| Line {
            source: &source.source,
            subscription: Some((&self.name, &row.balance)),
            group: Some(&row.group),
            received: row.balance.received,
        })
    }
}

impl Report {
    /// Every subscription with its source.
    pub fn subscriptions(&self) -> impl Iterator<Item = (&SourceReport, &SubscriptionReport)> {
        let sources = self.sources.iter();
        sources.flat_map(|source| source.subscriptions.iter().map(move |one| (source, one)))
    }

    /// Whether the totals are split into groups of events.
    pub fn has_groups(&self) -> bool {
        self.by.iter().any(|by| by.splits_events())
    }

    /// The columns of `by`, after those of `leading` that it doesn't name.
    pub fn columns(&self, leading: &[Grouping]) -> Vec<Grouping> {
        let unnamed = leading.iter().filter(|column| !self.by.contains(column));
        unnamed.chain(&self.by).copied().collect()
    }

    /// The totals as a file for a spreadsheet. It has no row that sums up others, and all outcomes.
    /// A source has rows of its own only if it has no subscription.
    pub fn to_csv(&self) -> Vec<u8> {
        let mut lines = Vec::new();
        for source in self
            .sources
            .iter()
            .filter(|one| one.subscriptions.is_empty())
        {
            lines.extend(source.group_lines());
            lines.extend((!self.has_groups()).then(|| source.total_line()));
        }
        for (source, subscription) in self.subscriptions() {
            lines.extend(subscription.group_lines(source));
            lines.extend((!self.has_groups()).then(|| subscription.total_line(source)));
        }

        let columns = self.columns(&[Grouping::Source, Grouping::Subscription]);
        Line::sort(&mut lines, &columns);

        let titles = (columns.iter().map(|column| column.as_str()))
            .chain(["received"])
            .chain(EventOutcome::ALL.map(EventOutcome::as_str))
            .chain(["delay_p50_seconds", "delay_p95_seconds"]);
        let titles = titles.map(str::to_owned).collect();
        let rows = lines.iter().map(|line| line.cells(&columns));

        let table = spreadsheet::lines(std::iter::once(titles).chain(rows), Quotes::AllText);
        [BYTE_ORDER_MARK.as_bytes(), &table].concat()
    }
}

impl Line<'_> {
    /// Sorts lines by their labels in these columns.
    pub fn sort(lines: &mut [Self], columns: &[Grouping]) {
        lines.sort_by_cached_key(|line| {
            let key = |&column| (line.hour_in(column), line.label(column));
            Vec::from_iter(columns.iter().map(key))
        });
    }

    /// The instant of an hour. Its label alone would sort wrongly when the clocks are set back.
    fn hour_in(&self, column: Grouping) -> Option<time::OffsetDateTime> {
        let label = self.label(column).filter(|_| column == Grouping::Hour)?;
        time::OffsetDateTime::parse(label, Group::HOUR_FORMAT).ok()
    }

    fn cells(&self, columns: &[Grouping]) -> Vec<String> {
        let mut cells = Vec::new();
        for &column in columns {
            let label = self.label(column).unwrap_or_default();
            cells.push(match column {
                Grouping::Hour | Grouping::Day => label.to_owned(),
                _ => spreadsheet::cell(label),
            });
        }
        cells.push(self.received.to_string());

        let balance = self.subscription.map(|(_, balance)| balance);
        let counts = EventOutcome::ALL.map(|outcome| Some(balance?.count(outcome).to_string()));
        let delays = [
            balance.and_then(|balance| balance.delay_p50_seconds),
            balance.and_then(|balance| balance.delay_p95_seconds),
        ];
        let delays = delays.map(|seconds| Some(seconds?.to_string()));
        cells.extend(
            counts
                .into_iter()
                .chain(delays)
                .map(Option::unwrap_or_default),
        );
        cells
    }
}

impl Group {
    /// How [`Self::hour`] is written. `--since` takes the same form.
    pub const HOUR_FORMAT: &[time::format_description::BorrowedFormatItem<'static>] = time::macros::format_description!(
        "[year]-[month]-[day] [hour]:[minute] [offset_hour sign:mandatory]:[offset_minute]"
    );
}
