//! What a report is asked for.

use super::EventOutcome;
use crate::query;
use hooks_core::event::delivery::SubscriptionId;
use hooks_core::{Timestamp, text_enum};
use serde::{Deserialize, Deserializer, Serialize, Serializer};
use std::fmt::Display;
use std::str::FromStr;
use utoipa::IntoParams;

/// The highest `limit` of a page of events.
pub const MAX_PAGE_ROWS: i64 = 10_000;
/// The most columns that can be added from the body.
pub const MAX_FIELDS: usize = 20;

/// The parameters of `GET /api/report`.
#[derive(Debug, Clone, Default, Serialize, Deserialize, IntoParams)]
#[serde(default)]
pub struct ReportQuery {
    /// Only events of this source. Default: all sources except `hooks.system`.
    pub source: Option<String>,
    /// Only the subscription with this id. Default: all subscriptions of the sources.
    #[param(value_type = Option<String>)]
    pub subscription: Option<SubscriptionId>,
    /// Only events that match this search, as in `GET /api/events`.
    pub q: Option<String>,
    /// Whether a bare value must be the whole value of a field. Default: false.
    pub whole_values: Option<bool>,
    /// Only events of this type, or of types such as `invoice.*,charge.failed`.
    #[serde(rename = "type")]
    pub event_type: Option<String>,
    /// Only the event with this id, either the provider's id or the event id.
    pub provider_id: Option<String>,
    /// Received within this period before now, such as `15m`, `24h` or `7d`.
    pub last: Option<String>,
    /// Received at or after this time (RFC 3339).
    #[param(inline)]
    pub from: Option<Timestamp>,
    /// Received before this time (RFC 3339).
    #[param(inline)]
    pub until: Option<Timestamp>,
    /// Splits the totals by one or two of `hour`, `day`, `type`, `source` and `subscription`,
    /// separated by a comma.
    #[param(value_type = Option<String>)]
    pub by: Option<CommaList<Grouping>>,
    /// The time zone of hours, days and the times in CSV, such as `Europe/Berlin` or `+02:00`.
    /// Default: UTC.
    pub zone: Option<String>,
    /// Whether to list one row for each event and subscription, oldest first, instead of the totals.
    pub events: Option<bool>,
    /// With `events`, only these outcomes, such as `recovered,given_up`.
    #[param(value_type = Option<String>)]
    pub outcome: Option<CommaList<EventOutcome>>,
    /// With `events`, only those that have taken longer than this to arrive, such as `5s`, or that
    /// have not arrived although they should.
    pub late: Option<String>,
    /// With `events`, up to 20 fields of the body to add, such as `data.object.customer,amount`.
    #[param(value_type = Option<String>)]
    pub fields: Option<CommaList<String>>,
    /// `json` or `csv`. CSV has no pages. Default: `json`.
    #[param(inline)]
    pub format: Option<ReportFormat>,
    /// With `events`, the number of rows after which a page ends with its event, 1 to 10,000.
    /// Default: 100.
    #[serde(deserialize_with = "query::number::<_, MAX_PAGE_ROWS>")]
    #[param(minimum = 1, maximum = 10_000)]
    pub limit: Option<i64>,
    /// Start of the page. Follow the `next` link instead of setting it yourself.
    pub cursor: Option<String>,
}

text_enum! {
    /// What the totals are split by.
    Grouping {
        /// The hour in which an event was received.
        Hour = "hour",
        /// The day on which an event was received.
        Day = "day",
        /// The type of an event.
        Type = "type",
        /// The source of an event.
        Source = "source",
        /// The subscription.
        Subscription = "subscription",
    }
}

impl Grouping {
    /// How many can be combined.
    pub const MAX: usize = 2;

    /// Its name above a column.
    pub fn title(self) -> &'static str {
        match self {
            Self::Hour => "Hour",
            Self::Day => "Day",
            Self::Type => "Type",
            Self::Source => "Source",
            Self::Subscription => "Subscription",
        }
    }

    /// Whether it splits the events of a source, and so adds rows to each total.
    pub fn splits_events(self) -> bool {
        matches!(self, Self::Hour | Self::Day | Self::Type)
    }
}

text_enum! {
    /// The format of a report.
    ReportFormat {
        /// One JSON document.
        Json = "json",
        /// A table for a spreadsheet.
        Csv = "csv",
    }
}

/// Values in one parameter, separated by commas. Repeated values count once.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct CommaList<T>(pub Vec<T>);

impl<T: PartialEq> CommaList<T> {
    /// The list of these values. None if there are none.
    pub fn of(values: impl IntoIterator<Item = T>) -> Option<Self> {
        let mut distinct = Vec::new();
        for value in values {
            if !distinct.contains(&value) {
                distinct.push(value);
            }
        }
        (!distinct.is_empty()).then_some(Self(distinct))
    }

    /// The values of a list that may be missing.
    pub fn values(list: Option<&Self>) -> &[T] {
        list.map_or(&[], |list| &list.0)
    }
}

impl<T: Display> Serialize for CommaList<T> {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let values: Vec<String> = self.0.iter().map(T::to_string).collect();
        serializer.serialize_str(&values.join(","))
    }
}

impl<'de, T: FromStr<Err: Display> + PartialEq> Deserialize<'de> for CommaList<T> {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        use serde::de::Error as _;

        let text = String::deserialize(deserializer)?;
        let values = text.split(',').map(|value| value.trim().parse());
        let values: Vec<T> = values.collect::<Result<_, _>>().map_err(D::Error::custom)?;
        Self::of(values).ok_or_else(|| D::Error::custom("is empty"))
    }
}
