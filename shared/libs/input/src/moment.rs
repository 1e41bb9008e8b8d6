//! Points in time as people type them: `2h`, `yesterday`, `9:00`, `2026-05-09 14:00 UTC`.
//!
//! What has two readings is refused, such as `01/02/2026` or the zone `CST`.

use crate::{FieldError, duration, period};
use jiff::Timestamp;
use jiff::civil::{Date, Time};
use jiff::fmt::strtime::BrokenDownTime;
use jiff::fmt::temporal::{DateTimeParser, DateTimePrinter};
use jiff::tz::{Offset, TimeZone};
use std::time::Duration;
use time::{OffsetDateTime, UtcOffset};

const EXPECTED: &str = "write how long ago (2h), a date (2026-05-09, 9 May, yesterday), a time (9:00, 9am), \
    both ('2026-05-09 14:00 UTC') or a Unix time";
const OUT_OF_RANGE: &str = "must be in the years 1970 to 9999";

/// `%B` comes before `%b`, which would read only the start of a month's name.
const DATES: [&str; 12] = [
    "%Y-%m-%d",
    "%Y/%m/%d",
    "%B %d, %Y",
    "%b %d, %Y",
    "%B %d %Y",
    "%b %d %Y",
    "%d %B %Y",
    "%d %b %Y",
    "%B %d",
    "%b %d",
    "%d %B",
    "%d %b",
];
const TIMES: [&str; 5] = ["%I:%M:%S %p", "%I:%M %p", "%I %p", "%H:%M:%S%.f", "%H:%M"];
const OFFSETS: [&str; 3] = ["%:z", "%z", "%:::z"];

/// The time zone of times that name none.
#[derive(Debug, Clone)]
pub struct Zone(TimeZone);

impl Zone {
    /// Coordinated Universal Time.
    pub const UTC: Self = Self(TimeZone::UTC);

    /// The zone of this process.
    pub fn system() -> Self {
        Self(TimeZone::system())
    }

    /// The zone with a name such as `Europe/Berlin`.
    ///
    /// # Errors
    /// If there is no such zone.
    pub fn named(name: &str) -> Result<Self, FieldError> {
        let zone = TimeZone::get(name).map_err(|_| "must be a zone such as Europe/Berlin")?;
        Ok(Self(zone))
    }

    /// Parses the result of [`Self::name`].
    ///
    /// # Errors
    /// If the text names no zone.
    pub fn parse(text: &str) -> Result<Self, FieldError> {
        let zone = DateTimeParser::new().parse_time_zone(text);
        let expected = "must be a zone such as Europe/Berlin, or an offset such as +02:00";
        Ok(Self(zone.map_err(|_| expected)?))
    }

    /// The zone's name, or its rule in the syntax of `TZ`. A zone that has neither, because it was
    /// read from a copied file, is written as its present offset.
    pub fn name(&self) -> String {
        let name = DateTimePrinter::new().time_zone_to_string(&self.0);
        name.unwrap_or_else(|_| self.0.to_offset(Timestamp::now()).to_string())
    }

    /// The same instant, with the offset that this zone has then.
    pub fn local(&self, at: OffsetDateTime) -> OffsetDateTime {
        let local = || {
            let instant = Timestamp::from_second(at.unix_timestamp()).ok()?;
            let offset = UtcOffset::from_whole_seconds(self.0.to_offset(instant).seconds());
            at.checked_to_offset(offset.ok()?)
        };
        local().unwrap_or(at)
    }
}

/// A point in time that somebody has typed.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Moment {
    /// The time. Without a day or a year, it is the last such time that has passed.
    pub at: OffsetDateTime,
    /// Without a day or a year, the next such time, which is still to come.
    upcoming: Option<OffsetDateTime>,
    form: Form,
    /// The offset from UTC, if the text names one.
    offset: Option<Offset>,
}

/// What the text of a [`Moment`] names.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Form {
    Age,
    Day,
    Time(Time),
    DayAndTime,
}

impl Moment {
    /// This moment as the end of a period. `zone` is the one in which it was parsed.
    ///
    /// After a start with a day, a time of day is the first such time, by default in the start's zone,
    /// and the same day again is its end. Otherwise, at noon, "from 9:00 until 17:00" ends today.
    pub fn as_end(self, start: Option<Self>, zone: &Zone) -> OffsetDateTime {
        let Some(start) = start else { return self.at };
        let zone = (self.offset.or(start.offset)).map_or_else(|| zone.0.clone(), TimeZone::fixed);

        let end = match (start.form, self.form) {
            (Form::Day | Form::DayAndTime, Form::Time(time)) => first_after(start.at, time, &zone),
            (Form::Day, Form::Day) if start.at == self.at => {
                first_after(start.at, Time::MIN, &zone)
            }
            _ => self.upcoming.filter(|_| self.at < start.at),
        };
        end.unwrap_or(self.at)
    }
}

impl From<OffsetDateTime> for Moment {
    fn from(at: OffsetDateTime) -> Self {
        Self {
            at,
            upcoming: None,
            form: Form::DayAndTime,
            offset: None,
        }
    }
}

/// The first time after `start` at which the wall clock shows `time`.
fn first_after(start: OffsetDateTime, time: Time, zone: &TimeZone) -> Option<OffsetDateTime> {
    let day = day_of(start, zone)?;
    let candidates = [
        instant(day, time, zone),
        instant(day.tomorrow().ok()?, time, zone),
    ];
    candidates.into_iter().flatten().find(|at| *at > start)
}

fn day_of(at: OffsetDateTime, zone: &TimeZone) -> Option<Date> {
    let at = Timestamp::from_second(at.unix_timestamp()).ok()?;
    Some(zone.to_datetime(at).date())
}

/// A time that daylight saving skips or repeats gets the offset from before the change, as it does
/// in a browser.
fn instant(day: Date, time: Time, zone: &TimeZone) -> Option<OffsetDateTime> {
    let at = zone.to_timestamp(day.to_datetime(time)).ok()?;
    OffsetDateTime::from_unix_timestamp_nanos(at.as_nanosecond()).ok()
}

/// Parses a point in time.
///
/// # Errors
/// If the text is no time, or not in the years 1970 to 9999.
pub fn parse(text: &str, now: OffsetDateTime, zone: &Zone) -> Result<Moment, FieldError> {
    let text = text.trim().to_lowercase();
    let moment = match relative_or_unix(&text, now) {
        Some(moment) => moment,
        None => Calendar::parse(&text, now, &zone.0)
            .ok_or(EXPECTED)?
            .last_before(now)
            .ok_or(OUT_OF_RANGE)?,
    };

    if moment.at < OffsetDateTime::UNIX_EPOCH {
        return Err(OUT_OF_RANGE.into());
    }
    Ok(moment)
}

/// Removes the word `ago` from an age.
pub fn without_ago(text: &str) -> &str {
    let text = text.trim();
    text.strip_suffix(" ago").unwrap_or(text)
}

fn relative_or_unix(text: &str, now: OffsetDateTime) -> Option<Moment> {
    let aged = |age| Moment {
        form: Form::Age,
        ..Moment::from(now - age)
    };
    if text == "now" {
        return Some(aged(Duration::ZERO));
    }

    let (whole, fraction) = text.split_once('.').unwrap_or((text, "0"));
    if [whole, fraction]
        .concat()
        .bytes()
        .all(|b| b.is_ascii_digit())
    {
        // A shorter number is more likely meant as something else, such as 20260509.
        let since_epoch = match whole.len() {
            10 => Duration::try_from_secs_f64(text.parse().ok()?).ok()?,
            13 => Duration::from_millis(text.parse().ok()?),
            _ => return None,
        };
        return Some((OffsetDateTime::UNIX_EPOCH + since_epoch).into());
    }

    let age = without_ago(text);
    let age = duration::parse(age).or_else(|_| period::parse(age)).ok()?;
    Some(aged(age))
}

/// A time on the wall clock, and the days that it may mean, the latest first.
struct Calendar {
    days: Vec<Date>,
    time: Time,
    zone: TimeZone,
    form: Form,
    offset: Option<Offset>,
}

impl Calendar {
    /// Parses a day, a time of day, or both. A zone may follow.
    fn parse(text: &str, now: OffsetDateTime, local: &TimeZone) -> Option<Self> {
        let mut rest = text;
        let days_ago = ["today", "yesterday"].iter().position(|word| {
            let after = rest.strip_prefix(word);
            after.map(|after| rest = after).is_some()
        });
        let date = days_ago.map_or_else(|| take(&mut rest, &DATES), |_| None);
        rest = rest.trim_start_matches([' ', ',', 't']);
        let time = take(&mut rest, &TIMES);
        let offset = match rest.trim_start() {
            "" => None,
            text => Some(parse_offset(text)?),
        };
        let zone = offset.map_or_else(|| local.clone(), TimeZone::fixed);

        let has_day = days_ago.is_some() || date.is_some();
        let today = day_of(now, &zone)?;
        let days = match (days_ago, date) {
            (Some(0), _) => vec![today],
            (Some(_), _) => vec![today.yesterday().ok()?],
            (None, Some(date)) => days_of(&date, today)?,
            (None, None) if time.is_some() => vec![today, today.yesterday().ok()?],
            (None, None) => return None,
        };

        let time = time.map(|time| time.to_time()).transpose().ok()?;
        let form = match time {
            None => Form::Day,
            Some(_) if has_day => Form::DayAndTime,
            Some(time) => Form::Time(time),
        };
        Some(Self {
            days,
            time: time.unwrap_or(Time::MIN),
            zone,
            form,
            offset,
        })
    }

    /// Chooses the day.
    fn last_before(&self, now: OffsetDateTime) -> Option<Moment> {
        let on = |day: &Date| instant(*day, self.time, &self.zone);

        let latest = on(self.days.first()?)?;
        let (at, upcoming) = match self.days.get(1) {
            Some(earlier) if latest > now => (on(earlier)?, Some(latest)),
            _ => (latest, None),
        };
        Some(Moment {
            at,
            upcoming,
            form: self.form,
            offset: self.offset,
        })
    }
}

/// The days that a date may mean. Without a year, that is this year's or last year's.
fn days_of(date: &BrokenDownTime, today: Date) -> Option<Vec<Date>> {
    let years = match date.year() {
        Some(year) => year..=year,
        None => today.year() - 1..=today.year(),
    };

    let (month, day) = (date.month()?, date.day()?);
    let days = years
        .rev()
        .filter_map(|year| Date::new(year, month, day).ok());
    Some(Vec::from_iter(days)).filter(|days| !days.is_empty())
}

fn parse_offset(mut text: &str) -> Option<Offset> {
    if matches!(text, "z" | "utc" | "gmt") {
        return Some(Offset::UTC);
    }
    let offset = take(&mut text, &OFFSETS)?.offset()?;
    text.is_empty().then_some(offset)
}

/// Removes the start of the text that has the first of these formats.
fn take(text: &mut &str, formats: &[&str]) -> Option<BrokenDownTime> {
    let (parsed, length) = formats.iter().find_map(|format| {
        let (parsed, length) = BrokenDownTime::parse_prefix(format, *text).ok()?;
        // In `5 jan 14:00` and `5 jan 9am`, the hour is no year.
        let is_whole =
            !text.get(length..)?.starts_with(':') && parsed.year().is_none_or(|year| year >= 1000);
        is_whole.then_some((parsed, length))
    })?;
    *text = &text[length..];
    Some(parsed)
}

#[cfg(test)]
mod tests {
    use super::*;
    use time::macros::datetime;

    /// Noon in Berlin.
    const NOW: OffsetDateTime = datetime!(2027-01-05 11:00 UTC);

    fn in_berlin(text: &str) -> Result<Moment, FieldError> {
        parse(text, NOW, &Zone::named("Europe/Berlin").unwrap())
    }

    #[test]
    fn times_are_read_as_people_and_programs_write_them() {
        for (text, expected) in [
            ("9:00", datetime!(2027-01-05 8:00 UTC)),
            ("17:00", datetime!(2027-01-04 16:00 UTC)),
            ("11:30 UTC", datetime!(2027-01-04 11:30 UTC)),
            ("5:30 PM", datetime!(2027-01-04 16:30 UTC)),
            ("9am", datetime!(2027-01-05 8:00 UTC)),
            ("12 AM", datetime!(2027-01-04 23:00 UTC)),
            ("9:30:15pm UTC", datetime!(2027-01-04 21:30:15 UTC)),
            ("4 January", datetime!(2027-01-03 23:00 UTC)),
            ("4 January 9am", datetime!(2027-01-04 8:00 UTC)),
            ("May 9, 2026", datetime!(2026-05-08 22:00 UTC)),
            ("December 31 2026 23:00", datetime!(2026-12-31 22:00 UTC)),
            ("2027/01/04", datetime!(2027-01-03 23:00 UTC)),
            ("now", NOW),
            (" Today ", datetime!(2027-01-04 23:00 UTC)),
            ("today 17:00", datetime!(2027-01-05 16:00 UTC)),
            ("yesterday", datetime!(2027-01-03 23:00 UTC)),
            ("yesterday 9:00:30", datetime!(2027-01-04 8:00:30 UTC)),
            ("1w", datetime!(2026-12-29 11:00 UTC)),
            ("7 days", datetime!(2026-12-29 11:00 UTC)),
            ("90min", datetime!(2027-01-05 9:30 UTC)),
            ("5m ago", datetime!(2027-01-05 10:55 UTC)),
            ("2027-01-05 11:00:00+00", NOW),
            ("2027-01-05 16:30:00+0530", NOW),
            (
                "2027-01-05T12:00:00.25+01:00",
                datetime!(2027-01-05 11:00:00.25 UTC),
            ),
            ("2026-07-09", datetime!(2026-07-08 22:00 UTC)),
            ("2099-01-01Z", datetime!(2099-01-01 0:00 UTC)),
            ("1799146800", NOW),
            ("1799146800.5", datetime!(2027-01-05 11:00:00.5 UTC)),
            ("1799146800000", NOW),
            ("Jan 5, 09:00 UTC", datetime!(2027-01-05 9:00 UTC)),
            ("Dec 31, 23:10 UTC", datetime!(2026-12-31 23:10 UTC)),
            ("4 Jan 14:00", datetime!(2027-01-04 13:00 UTC)),
            (
                "15 Dec 2026, 14:31:08 UTC",
                datetime!(2026-12-15 14:31:08 UTC),
            ),
        ] {
            assert_eq!(
                in_berlin(text).map(|moment| moment.at),
                Ok(expected),
                "{text}"
            );
        }
    }

    #[test]
    fn ambiguous_and_impossible_times_are_refused() {
        for text in [
            "",
            "t",
            "z",
            ".",
            "42",
            "20270105",
            "01/02/2027",
            "01-05-27",
            "27/01/05",
            "5 Jan 27",
            "13pm",
            "2027-02-30",
            "25:00",
            "9:00 CST",
            "9:00 +01 x",
            "tomorrow",
            "todayé",
            "1969-12-31",
            "100y",
        ] {
            assert!(in_berlin(text).is_err(), "{text}");
        }
    }

    #[test]
    fn end_of_a_period_follows_from_its_start() {
        let berlin = Zone::named("Europe/Berlin").unwrap();
        for (start, end, expected) in [
            ("", "17:00", datetime!(2027-01-04 16:00 UTC)),
            ("9:00", "17:00", datetime!(2027-01-05 16:00 UTC)),
            ("15:00", "17:00", datetime!(2027-01-04 16:00 UTC)),
            ("3d", "17:00", datetime!(2027-01-04 16:00 UTC)),
            ("2027-01-02 14:00", "15:00", datetime!(2027-01-02 14:00 UTC)),
            ("2027-01-02 14:00", "14:00", datetime!(2027-01-03 13:00 UTC)),
            ("2027-01-02 23:00", "1am", datetime!(2027-01-03 0:00 UTC)),
            ("2027-01-02", "9:00 UTC", datetime!(2027-01-02 9:00 UTC)),
            (
                "2027-01-02 14:00 UTC",
                "15:00",
                datetime!(2027-01-02 15:00 UTC),
            ),
            ("yesterday", "9:00", datetime!(2027-01-04 8:00 UTC)),
            ("yesterday", "yesterday", datetime!(2027-01-04 23:00 UTC)),
            ("2027-01-04", "4 January", datetime!(2027-01-04 23:00 UTC)),
            // This day has 25 hours.
            ("2026-10-25", "2026-10-25", datetime!(2026-10-25 23:00 UTC)),
            ("2027-01-02", "2027-01-03", datetime!(2027-01-02 23:00 UTC)),
            (
                "2027-01-02 0:00",
                "2027-01-02",
                datetime!(2027-01-01 23:00 UTC),
            ),
        ] {
            let at = in_berlin(end)
                .unwrap()
                .as_end(in_berlin(start).ok(), &berlin);
            assert_eq!(at, expected, "{start} to {end}");
        }
    }
}
