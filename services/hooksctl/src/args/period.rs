//! Options that select a range: times with `--since` and `--until`, event numbers with `--after`.

use crate::error::CommandError;
use crate::output::{note, zoned_time};
use hooks_core::{FieldError, Timestamp};
use hooks_input::{duration, period};
use hooks_push_api::settings::StartPosition;
use time::macros::format_description;
use time::{Date, Duration, OffsetDateTime, PrimitiveDateTime, Time, UtcOffset};

const EXPECTED: &str =
    "write how long ago (2h), a date (2026-05-09) or a time ('2026-05-09 14:00')";

#[derive(Debug, Clone, Copy, clap::Args)]
pub struct Period {
    /// From then on: 2h, 2026-05-09 or 14:00
    ///
    /// Also a date with a time. It is local unless a zone follows: '2026-05-09 14:00 UTC'.
    #[arg(long, value_parser = parse_time, value_name = "TIME")]
    since: Option<Timestamp>,
    /// Before then, written like --since
    #[arg(long, value_parser = parse_time, value_name = "TIME")]
    until: Option<Timestamp>,
}

/// The start and end of a validated [`Period`]. `None` means no limit on that side.
pub struct PeriodBounds {
    /// The start, which is included.
    pub from: Option<Timestamp>,
    /// The end, which is not included.
    pub until: Option<Timestamp>,
}

impl Period {
    pub fn since(start: Timestamp) -> Self {
        Self {
            since: Some(start),
            until: None,
        }
    }

    /// Returns the start and the end. Fails unless the end is later than the start.
    pub fn bounds(self) -> Result<PeriodBounds, CommandError> {
        if let Some(since) = self.since
            && let Some(until) = self.until
            && since >= until
        {
            return Err(CommandError::usage("--until must be later than --since"));
        }

        Ok(PeriodBounds {
            from: self.since,
            until: self.until,
        })
    }

    pub fn is_given(self) -> bool {
        self.since.is_some() || self.until.is_some()
    }

    /// Prints the times that the options have resolved to, so that the user can check them.
    pub fn print(self) {
        let mut ends = Vec::new();
        if let Some(since) = self.since {
            ends.push(format!("since {}", zoned_time(since.0)));
        }
        if let Some(until) = self.until {
            ends.push(format!("before {}", zoned_time(until.0)));
        }

        if !ends.is_empty() {
            note(&format!("Period: {}", ends.join(", ")));
        }
    }
}

/// Parses `--after`: an event number or `latest`.
pub fn parse_after(text: &str) -> Result<StartPosition, FieldError> {
    if text == "latest" {
        return Ok(StartPosition::Latest);
    }

    match text.parse::<i64>() {
        Ok(sequence) if sequence >= 0 => Ok(StartPosition::After(sequence)),
        _ => Err(
            "write the number of the event after which to start (0 for all), or `latest`".into(),
        ),
    }
}

/// Parses `--since` or `--until`.
pub fn parse_time(text: &str) -> Result<Timestamp, FieldError> {
    let text = text.trim();
    if text == "latest" || text.parse::<i64>().is_ok() {
        return Err(format!("{EXPECTED}; event numbers go with --after and --before").into());
    }

    let at = match duration::parse(text).or_else(|_| period::parse(text)) {
        Ok(ago) => OffsetDateTime::now_utc() - ago,
        Err(_) => calendar_time(&text.to_ascii_uppercase()).ok_or(EXPECTED)?,
    };

    match at.checked_to_offset(UtcOffset::UTC) {
        Some(at) if at.year() >= 1970 => Ok(Timestamp(at)),
        _ => Err("must be in the years 1970 to 9999".into()),
    }
}

/// Makes the `--until` of a command that destroys what is older refuse an age such as `6m`, which
/// can mean months or minutes.
pub fn refuse_ambiguous(until: clap::Arg) -> clap::Arg {
    until.value_parser(|text: &str| -> Result<Timestamp, FieldError> {
        if period::is_ambiguous(text) {
            return Err(period::describe_readings(text).into());
        }
        parse_time(text)
    })
}

/// Parses a date, a time (which means today), or a date with a time. A time zone may follow.
fn calendar_time(text: &str) -> Option<OffsetDateTime> {
    let date = |text: &str| Date::parse(text, format_description!("[year]-[month]-[day]")).ok();
    let clock =
        format_description!("[hour]:[minute][optional [:[second][optional [.[subsecond]]]]]");

    let (text, zone) = split_zone(text);
    let offset_at = |at: OffsetDateTime| zone.or_else(|| UtcOffset::local_offset_at(at).ok());
    let now = OffsetDateTime::now_utc();

    let wall_clock = if let Some((day, time)) = text.split_once([' ', 'T']) {
        date(day)?.with_time(Time::parse(time, clock).ok()?)
    } else if let Ok(time) = Time::parse(text, clock) {
        let today = now.to_offset(offset_at(now)?).date();
        today.with_time(time)
    } else {
        date(text)?.midnight()
    };
    in_zone(wall_clock, offset_at)
}

/// Splits off a zone at the end of the text: `UTC`, `Z`, or an offset such as `+02:00`.
fn split_zone(text: &str) -> (&str, Option<UtcOffset>) {
    if let Some(rest) = text.strip_suffix("UTC").or_else(|| text.strip_suffix('Z')) {
        return (rest.trim_end(), Some(UtcOffset::UTC));
    }

    let (rest, end) = text.split_at(text.rfind(['+', '-']).unwrap_or(text.len()));
    match UtcOffset::parse(end, format_description!("[offset_hour]:[offset_minute]")) {
        Ok(offset) => (rest.trim_end(), Some(offset)),
        Err(_) => (text, None),
    }
}

/// Gives a wall-clock time the UTC offset that applies on its date. A time that daylight saving
/// skips or repeats gets the offset from before the change, as it does in a browser.
fn in_zone(
    wall_clock: PrimitiveDateTime,
    offset_at: impl Fn(OffsetDateTime) -> Option<UtcOffset>,
) -> Option<OffsetDateTime> {
    let offset_near = |shift| offset_at(wall_clock.assume_utc().saturating_add(shift));
    let before = wall_clock.assume_offset(offset_near(-Duration::DAY)?);
    let after = wall_clock.assume_offset(offset_near(Duration::DAY)?);

    let valid_time = [before, after]
        .into_iter()
        .find(|at| offset_at(*at) == Some(at.offset()));
    Some(valid_time.unwrap_or(before))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn cursors_are_numbers_or_latest() {
        assert_eq!(parse_after("0"), Ok(StartPosition::After(0)));
        assert_eq!(parse_after("latest"), Ok(StartPosition::Latest));

        for bad in ["", "-1", "1.5", "newest", "99999999999999999999"] {
            assert!(
                parse_after(bad).is_err_and(|why| why.message.contains("latest")),
                "{bad}"
            );
        }
    }
}
