//! The status of the whole relay in numbers.

use hooks_core::{Timestamp, text_enum};
use hooks_ingest_api::store_problems::StoreProblem;
use serde::{Deserialize, Serialize};
use utoipa::{IntoParams, ToSchema};
use uuid::Uuid;

/// The parameters of `GET /api/overview`.
#[derive(Debug, Clone, Default, Serialize, Deserialize, IntoParams)]
#[serde(default)]
pub struct OverviewQuery {
    /// Period of the time series, which have at most about 180 values each. Default: `hour`.
    #[param(inline)]
    pub span: Option<Period>,
}

text_enum! {
    /// How far back a time series goes.
    Period {
        /// The last 60 minutes.
        Hour = "hour",
        /// The last 24 hours.
        Day = "day",
        /// The last 7 days.
        Week = "week",
    }
}

/// The status of the relay. Callers other than administrators see only their sources, and no push
/// or process data.
#[derive(Debug, Clone, Serialize, Deserialize, ToSchema)]
pub struct Overview {
    /// When the numbers were read.
    pub at: Timestamp,
    /// Number of sources in the event log.
    pub sources: i64,
    /// Number of connected listeners.
    pub listeners: i64,
    /// The newest value of `ingest_rate`.
    pub events_per_minute: Option<f64>,
    /// Pending deliveries of all subscriptions, including events without a delivery yet. Only
    /// for administrators.
    pub pending: Option<i64>,
    /// The age in seconds of the oldest event that an active subscription has not received yet.
    pub lag_seconds: Option<f64>,
    /// Number of failed deliveries; 10001 means more than 10,000. Only for administrators.
    pub failed: Option<i64>,
    /// The sources that have rejected requests within `span`, going back at most one day. Only for
    /// administrators.
    pub rejected: Option<Vec<Rejections>>,
    /// The running and recently running processes. Only for administrators.
    pub processes: Vec<Process>,
    /// Why ingest cannot store events now. Empty if it can.
    pub store_problems: Vec<StoreProblem>,
    /// Events per minute.
    pub ingest_rate: Vec<Point>,
    /// Pending deliveries over time.
    pub pending_series: Vec<Point>,
    /// The age of the oldest pending event over time, in seconds.
    pub lag_series: Vec<Point>,
    /// Rejected requests per minute. Only for administrators.
    pub rejected_series: Vec<Point>,
    /// Running push-workers. Only for administrators.
    pub workers_series: Vec<Point>,
}

/// The requests that a source has rejected in a period.
#[derive(Debug, Clone, Serialize, Deserialize, ToSchema)]
#[cfg_attr(feature = "rows", derive(postgres_from_row::FromRow))]
pub struct Rejections {
    /// Name of the source.
    pub source: String,
    /// Number of rejected requests.
    pub requests: i64,
    /// How many of them are stored.
    pub kept: i64,
    /// The id of the newest stored one.
    pub newest_id: Option<i64>,
    /// Why the newest one was rejected.
    pub reason: Option<String>,
}

impl Rejections {
    /// A note for when only some of the rejected requests were stored: `with details for 10`, or
    /// `without details`. None if all were stored.
    pub fn note(&self) -> Option<String> {
        if self.kept >= self.requests {
            None
        } else if self.kept == 0 {
            Some("without details".to_owned())
        } else {
            Some(format!("with details for {}", self.kept))
        }
    }

    /// [`Self::note`] with a leading comma, to append to a sentence. Empty if there is no note.
    pub fn qualifier(&self) -> String {
        self.note()
            .map(|note| format!(", {note}"))
            .unwrap_or_default()
    }
}

/// A process of the relay.
#[derive(Debug, Clone, Serialize, Deserialize, ToSchema)]
#[cfg_attr(feature = "rows", derive(postgres_from_row::FromRow))]
pub struct Process {
    /// Id of the process.
    pub id: Uuid,
    /// The service that it runs, such as `ingest`.
    pub service: String,
    /// Version of the program.
    pub version: String,
    /// Hash of the configuration that the process uses.
    pub config_hash: String,
    /// When it started.
    pub started_at: Timestamp,
    /// When the process last reported that it is running.
    pub seen_at: Timestamp,
    /// Whether it reported within the last 30 seconds.
    pub alive: bool,
}

/// A value of a time series.
#[derive(Debug, Clone, Serialize, Deserialize, ToSchema)]
pub struct Point {
    /// The time to which the value belongs.
    pub at: Timestamp,
    /// The value, in the unit of its series.
    pub value: f64,
}
