//! Options that select a range: times with `--since` and `--until`, event numbers with `--after`.

use crate::error::CommandError;
use crate::output::{note, zoned_time};
use hooks_core::{FieldError, Timestamp};
use hooks_input::moment::{self, Moment, Zone};
use hooks_input::period;
use hooks_push_api::settings::StartPosition;
use time::OffsetDateTime;

#[derive(Debug, Clone, Copy, clap::Args)]
pub struct Period {
    /// From then on: 2h, yesterday, 2026-05-09 or 14:00
    ///
    /// Also a date with a time, or a Unix time. It is local unless a zone follows:
    /// '2026-05-09 14:00 UTC'. A time of day that is still to come means yesterday's.
    #[arg(long, value_parser = parse_moment, value_name = "TIME")]
    since: Option<Moment>,
    /// Before then, written like --since
    ///
    /// If --since names a day, a time of day is the first such time after it, and the same day
    /// again means that whole day.
    #[arg(long, value_parser = parse_moment, value_name = "TIME")]
    until: Option<Moment>,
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
            since: Some(start.0.into()),
            until: None,
        }
    }

    /// Parses the two ends, for a caller that has no command line.
    pub fn parse(since: Option<&str>, until: Option<&str>) -> Result<Self, FieldError> {
        let parse = |name, text: Option<&str>| {
            let moment = text.map(parse_moment).transpose();
            moment.map_err(|error| error.within(name))
        };
        Ok(Self {
            since: parse("since", since)?,
            until: parse("until", until)?,
        })
    }

    pub fn start(self) -> Option<Timestamp> {
        self.since.map(|since| since.at.into())
    }

    pub fn end(self) -> Option<Timestamp> {
        let end = |until: Moment| until.as_end(self.since, &Zone::system()).into();
        self.until.map(end)
    }

    /// Returns the start and the end. Fails unless the end is later than the start.
    pub fn bounds(self) -> Result<PeriodBounds, CommandError> {
        if let Some(since) = self.start()
            && let Some(until) = self.end()
            && since >= until
        {
            return Err(CommandError::usage("--until must be later than --since"));
        }

        Ok(PeriodBounds {
            from: self.start(),
            until: self.end(),
        })
    }

    pub fn is_given(self) -> bool {
        self.since.is_some() || self.until.is_some()
    }

    /// Prints the times that the options have resolved to, so that the user can check them.
    pub fn print(self) {
        let mut ends = Vec::new();
        if let Some(since) = self.start() {
            ends.push(format!("since {}", zoned_time(since.0)));
        }
        if let Some(until) = self.end() {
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

/// Parses an option such as `--since`.
pub fn parse_time(text: &str) -> Result<Timestamp, FieldError> {
    Ok(parse_moment(text)?.at.into())
}

pub fn parse_moment(text: &str) -> Result<Moment, FieldError> {
    moment::parse(text, OffsetDateTime::now_utc(), &Zone::system()).map_err(|error| {
        if parse_after(text.trim()).is_err() {
            return error;
        }
        format!("{error}; event numbers go with --after and --before").into()
    })
}

/// Makes the `--until` of a command that destroys what is older refuse an age such as `6m`, which
/// can mean months or minutes.
pub fn refuse_ambiguous(until: clap::Arg) -> clap::Arg {
    until.value_parser(|text: &str| -> Result<Moment, FieldError> {
        let lower_case = text.to_lowercase();
        let age = moment::without_ago(&lower_case);
        if period::is_ambiguous(age) {
            return Err(period::describe_readings(age).into());
        }
        parse_moment(text)
    })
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
