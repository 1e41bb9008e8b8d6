//! The setting `debounce`: one request for a burst of events (docs/design/delivery.md#debounce).

use hooks_core::FieldError;
use hooks_input::duration::{self, ExactDuration};
use serde::{Deserialize, Serialize};
use serde_json::Value;
use std::ops::RangeInclusive;
use std::str::FromStr;
use std::time::Duration;

/// The periods that the database column's check constraint allows.
const PERIODS: RangeInclusive<Duration> = Duration::from_secs(1)..=Duration::from_hours(1);
const EXPECTED: &str = "must be a duration from 1s to 1h, such as 30s or 5m";

/// How long a delivery waits for a newer event with the same ordering key.
///
/// It is written like `30s`, which PostgreSQL also reads as an interval.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, derive_more::Display)]
#[display("{}", ExactDuration::from(self.0))]
#[serde(try_from = "Value", into = "String")]
pub struct Debounce(pub Duration);

impl Debounce {
    /// The warning to show wherever a finished delivery can be retried or replayed. Newer events
    /// never replace such a delivery, so it can arrive after them.
    pub const RESEND_WARNING: &str = "With debounce, a retry or replay can send older state \
                                      last, so choose only the newest event of each key.";

    /// The note to show before a bulk retry, which cannot send older state last.
    pub const BULK_RETRY_NOTE: &str = "With debounce, a bulk retry sends only the newest event \
                                       of each key, and marks older given-up ones as replaced.";

    /// Checks the setting.
    ///
    /// # Errors
    /// If the period is too short or too long.
    pub fn check(self) -> Result<(), FieldError> {
        if !PERIODS.contains(&self.0) {
            return Err(EXPECTED.into());
        }
        Ok(())
    }

    /// Says in a sentence what the setting does.
    pub fn describe(self, has_ordering_key: bool) -> String {
        let period = if self.0.as_millis().is_multiple_of(60_000) {
            format!("{} min", self.0.as_secs() / 60)
        } else {
            format!("{} s", self.0.as_millis() as f64 / 1000.0)
        };
        let scope = if has_ordering_key { " of each key" } else { "" };

        format!("Waits {period}, then sends the newest event{scope}.")
    }
}

impl FromStr for Debounce {
    type Err = FieldError;

    fn from_str(text: &str) -> Result<Self, FieldError> {
        duration::parse(text).map(Self).map_err(|_| EXPECTED.into())
    }
}

/// Accepts any JSON value, so that `true` or `30` also gets the error that says what to write.
impl TryFrom<Value> for Debounce {
    type Error = FieldError;

    fn try_from(value: Value) -> Result<Self, FieldError> {
        value.as_str().unwrap_or_default().parse()
    }
}

impl From<Debounce> for String {
    fn from(setting: Debounce) -> Self {
        setting.to_string()
    }
}
