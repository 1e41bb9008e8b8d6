//! The events behind the totals of a report.

use super::EventOutcome;
use crate::spreadsheet::{self, BYTE_ORDER_MARK, Quotes, cell};
use hooks_core::Timestamp;
use hooks_core::api::Unjudged;
use hooks_input::moment::Zone;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use time::format_description::BorrowedFormatItem;
use time::macros::format_description;
use utoipa::ToSchema;

/// RFC 3339 with a fixed number of digits, so that a column sorts as text.
const TIME_FORMAT: &[BorrowedFormatItem<'_>] = format_description!(
    "[year]-[month]-[day]T[hour]:[minute]:[second].[subsecond digits:3]\
     [offset_hour sign:mandatory]:[offset_minute]"
);

const TITLES: [&str; 10] = [
    "event",
    "provider_id",
    "type",
    "received_at",
    "subscription",
    "outcome",
    "attempts",
    "delivered_at",
    "delay_seconds",
    "first_failure",
];

/// A page of the events of a report.
#[derive(Debug, Clone, Serialize, Deserialize, ToSchema)]
pub struct ReportedEvents {
    /// The rows of this page.
    pub items: Vec<ReportedEvent>,
    /// Link to the next page; missing on the last page. A page may be empty and still have a next
    /// one.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub next: Option<String>,
    /// The time up to which the events have been read, if there is a next page.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub searched_to: Option<Timestamp>,
    /// The sources whose retention has cut into the period, each with the time before which its
    /// events may have been deleted.
    pub deleted_before: BTreeMap<String, Timestamp>,
    /// The events that are left out, because `q` cannot read their body.
    #[serde(default, skip_serializing_if = "Unjudged::is_empty")]
    pub unreadable: Unjudged,
}

/// What has become of one event for one subscription.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct ReportedEvent {
    /// Name of the source.
    pub source: String,
    /// Number of the event within its source.
    pub sequence: i64,
    /// The provider's id, or the event id if there is none.
    pub provider_id: String,
    /// The type of the event, if it has one.
    pub event_type: Option<String>,
    /// When the event was received.
    pub received_at: Timestamp,
    /// Name of the subscription. Null if the source has none.
    pub subscription: Option<String>,
    /// Null if the source has no subscription.
    pub outcome: Option<EventOutcome>,
    /// Number of requests, including those of replays.
    pub attempts: i32,
    /// When the first successful request ended.
    pub delivered_at: Option<Timestamp>,
    /// The first failure before that: an HTTP status, a kind of error such as `timeout` or
    /// `connection_refused`, or `not_sent` for a failure without a request.
    pub first_failure: Option<String>,
    /// The requested fields that the body has. The values of a list are separated by `, `. A
    /// credential is masked, and a text is cut after 1,000 characters.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub fields: BTreeMap<String, String>,
}

impl ReportedEvent {
    /// The event's name, such as `stripe/42`.
    pub fn name(&self) -> String {
        format!("{}/{}", self.source, self.sequence)
    }

    /// The time from accepting the event to its first success, in whole milliseconds.
    pub fn delay_seconds(&self) -> Option<f64> {
        let delay = self.delivered_at?.0 - self.received_at.0;
        Some(delay.whole_milliseconds().max(0) as f64 / 1000.0)
    }
}

/// Writes events as a file for a spreadsheet, in any number of parts.
#[derive(Debug, Clone)]
pub struct EventSheet {
    /// The fields of the body that follow the other columns.
    pub fields: Vec<String>,
    /// The zone in which times are written.
    pub zone: Zone,
}

impl EventSheet {
    /// The beginning of the file, with the titles of the columns.
    pub fn head(&self) -> Vec<u8> {
        let fields = self.fields.iter().map(String::as_str);
        let titles = TITLES.into_iter().chain(fields).map(cell).collect();
        let line = spreadsheet::lines([titles], Quotes::AllText);
        [BYTE_ORDER_MARK.as_bytes(), &line].concat()
    }

    /// The next lines of the file.
    pub fn lines(&self, events: &[ReportedEvent]) -> Vec<u8> {
        let rows = events.iter().map(|event| self.cells(event));
        spreadsheet::lines(rows, Quotes::AllText)
    }

    fn cells(&self, event: &ReportedEvent) -> Vec<String> {
        let time = |at: Timestamp| self.zone.local(at.0).format(TIME_FORMAT).ok();
        let cells: [Option<String>; TITLES.len()] = [
            Some(cell(&event.name())),
            Some(cell(&event.provider_id)),
            event.event_type.as_deref().map(cell),
            time(event.received_at),
            event.subscription.as_deref().map(cell),
            event.outcome.map(|outcome| outcome.to_string()),
            Some(event.attempts.to_string()),
            event.delivered_at.and_then(time),
            event.delay_seconds().map(|seconds| seconds.to_string()),
            event.first_failure.clone(),
        ];

        let fields = self.fields.iter();
        let fields = fields.map(|name| Some(cell(event.fields.get(name)?)));
        let cells = cells.into_iter().chain(fields);
        cells.map(Option::unwrap_or_default).collect()
    }
}
