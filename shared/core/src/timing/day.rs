//! UTC days. The event log has one partition per day, and each statement on the log reads only one
//! partition.

use postgres_types::{FromSql, Type};
use std::error::Error;
use time::{Date, OffsetDateTime, Time, UtcOffset};

/// A calendar day in UTC.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct Day(pub Date);

impl Day {
    /// The day on which a time falls in UTC, whatever its offset.
    pub fn containing(at: OffsetDateTime) -> Self {
        Self(at.to_offset(UtcOffset::UTC).date())
    }

    /// The name of the day's partition of `events`.
    pub fn partition(self) -> String {
        let (year, month, day) = self.0.to_calendar_date();
        format!("events_{year}{:02}{day:02}", u8::from(month))
    }

    /// Midnight at the start of the day.
    pub fn start(self) -> OffsetDateTime {
        self.0.with_time(Time::MIDNIGHT).assume_utc()
    }

    /// The start of the next day.
    pub fn end(self) -> OffsetDateTime {
        let next_day = self.0.next_day().unwrap_or(Date::MAX);
        Self(next_day).start()
    }
}

impl<'a> FromSql<'a> for Day {
    fn from_sql(kind: &Type, raw: &'a [u8]) -> Result<Self, Box<dyn Error + Sync + Send>> {
        Date::from_sql(kind, raw).map(Self)
    }

    fn accepts(kind: &Type) -> bool {
        <Date as FromSql>::accepts(kind)
    }
}
