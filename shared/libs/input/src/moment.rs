//! Points in time as people type them: `2h`, `yesterday`, `9:00`, `2026-05-09 14:00 UTC`.
//!
//! What has two readings is refused, such as `01/02/2026` or the zone `CST`.

use crate::{FieldError, duration, period};
use jiff::Timestamp;
use jiff::civil::{Date, Time};
use jiff::fmt::strtime::BrokenDownTime;
use jiff::fmt::temporal::{DateTimeParser, DateTimePrinter};
use jiff::tz::TimeZone;
use std::time::Duration;
use time::{OffsetDateTime, UtcOffset};

const EXPECTED: &str = "write how long ago (2h), a date (2026-05-09, yesterday), a time (9:00), \
    both ('2026-05-09 14:00 UTC') or a Unix time";
const OUT_OF_RANGE: &str = "must be in the years 1970 to 9999";

const DATES: [&str; 5] = ["%Y-%m-%d", "%b %d, %Y,", "%d %b %Y", "%b %d", "%d %b"];
const TIMES: [&str; 3] = ["%I:%M %p", "%H:%M:%S%.f", "%H:%M"];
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
}

impl Moment {
    /// This moment as the end of a period. At noon, "from 9:00 until 17:00" ends today.
    pub fn as_end(self, start: Option<OffsetDateTime>) -> OffsetDateTime {
        match self.upcoming {
            Some(upcoming) if start.is_some_and(|start| self.at < start) => upcoming,
            _ => self.at,
        }
    }
}

/// Parses a point in time.
///
/// # Errors
/// If the text is no time, or not in the years 1970 to 9999.
pub fn parse(text: &str, now: OffsetDateTime, zone: &Zone) -> Result<Moment, FieldError> {
    let text = text.trim().to_lowercase();
    let moment = match relative_or_unix(&text, now) {
        Some(at) => Moment { at, upcoming: None },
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

fn relative_or_unix(text: &str, now: OffsetDateTime) -> Option<OffsetDateTime> {
    if text == "now" {
        return Some(now);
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
        return Some(OffsetDateTime::UNIX_EPOCH + since_epoch);
    }

    let age = without_ago(text);
    let age = duration::parse(age).or_else(|_| period::parse(age)).ok()?;
    Some(now - age)
}

/// A time on the wall clock, and the days that it may mean, the latest first.
struct Calendar {
    days: Vec<Date>,
    time: Time,
    zone: TimeZone,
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
        let zone = parse_zone(rest.trim_start(), local)?;

        let today = Timestamp::from_second(now.unix_timestamp()).ok()?;
        let today = zone.to_datetime(today).date();
        let days = match (days_ago, date) {
            (Some(0), _) => vec![today],
            (Some(_), _) => vec![today.yesterday().ok()?],
            (None, Some(date)) => days_of(&date, today)?,
            (None, None) if time.is_some() => vec![today, today.yesterday().ok()?],
            (None, None) => return None,
        };

        let time = time.map_or(Ok(Time::MIN), |time| time.to_time()).ok()?;
        Some(Self { days, time, zone })
    }

    /// Chooses the day. A time that daylight saving skips or repeats gets the offset from before the
    /// change, as it does in a browser.
    fn last_before(&self, now: OffsetDateTime) -> Option<Moment> {
        let on = |day: &Date| {
            let at = self.zone.to_timestamp(day.to_datetime(self.time)).ok()?;
            OffsetDateTime::from_unix_timestamp_nanos(at.as_nanosecond()).ok()
        };

        let latest = on(self.days.first()?)?;
        Some(match self.days.get(1) {
            Some(earlier) if latest > now => Moment {
                at: on(earlier)?,
                upcoming: Some(latest),
            },
            _ => Moment {
                at: latest,
                upcoming: None,
            },
        })
    }
}

/// The days that a date may mean. Without a year, that is this year's or last year's.
fn days_of(date: &BrokenDownTime, today: Date) -> Option<Vec<Date>> {
    let years = match date.year() {
        Some(year) if year < 1000 => return None,
        Some(year) => year..=year,
        None => today.year() - 1..=today.year(),
    };

    let (month, day) = (date.month()?, date.day()?);
    let days = years
        .rev()
        .filter_map(|year| Date::new(year, month, day).ok());
    Some(Vec::from_iter(days)).filter(|days| !days.is_empty())
}

fn parse_zone(mut text: &str, local: &TimeZone) -> Option<TimeZone> {
    match text {
        "" => Some(local.clone()),
        "z" | "utc" | "gmt" => Some(TimeZone::UTC),
        _ => {
            let offset = take(&mut text, &OFFSETS)?.offset()?;
            text.is_empty().then(|| TimeZone::fixed(offset))
        }
    }
}

/// Removes the start of the text that has the first of these formats.
fn take(text: &mut &str, formats: &[&str]) -> Option<BrokenDownTime> {
    let (parsed, length) = formats.iter().find_map(|format| {
        let (parsed, length) = BrokenDownTime::parse_prefix(format, *text).ok()?;
        // In `5 jan 14:00`, the hour is no year.
        let is_whole = !text.get(length..)?.starts_with(':');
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
    fn time_of_day_ends_a_period_after_its_start() {
        let end = in_berlin("17:00").unwrap();
        let from = |start| end.as_end(Some(in_berlin(start).unwrap().at));

        assert_eq!(from("9:00"), datetime!(2027-01-05 16:00 UTC));
        assert_eq!(from("15:00"), datetime!(2027-01-04 16:00 UTC));
        assert_eq!(end.as_end(None), datetime!(2027-01-04 16:00 UTC));
    }
}
