//! *Periods*: the durations that say how long data is kept.
//!
//! They can be long, so they have more units than [other durations](crate::duration). For the same
//! reason, `m` is not among them: somebody who keeps events for `6m` probably means months, and
//! minutes would delete almost everything.

use crate::FieldError;
use crate::duration::{ExactDuration, MAX_DURATION};
use std::time::Duration;

const MINUTE: Duration = Duration::from_mins(1);
const DAY: Duration = Duration::from_hours(24);
const MONTH: Duration = Duration::from_hours(30 * 24);

/// Parses `12h`, `30 days`, `4w`, `6mo`, `1y` and combinations such as `1d12h`. A month has 30
/// days, and a year has 365.
///
/// # Errors
/// If the text is not a period, [is ambiguous](is_ambiguous), or exceeds 100 years.
pub fn parse(text: &str) -> Result<Duration, FieldError> {
    if is_ambiguous(text) {
        return Err(describe_readings(text).into());
    }

    match sum_of_parts(text, MINUTE) {
        Some(period) if period <= MAX_DURATION => Ok(period),
        Some(_) => Err(format!("`{text}` is too long: use at most 100 years").into()),
        None => Err(format!(
            "`{text}` is not a duration: use a number with a unit, such as 12h, 30d, 6mo or 1y"
        )
        .into()),
    }
}

/// Whether the text is a period whose length depends on whether `m` means months or minutes.
pub fn is_ambiguous(text: &str) -> bool {
    reading(text, MINUTE).is_some_and(|as_minutes| reading(text, MONTH) != Some(as_minutes))
}

/// Says what to write instead of an ambiguous period: "`6m` can mean months or minutes: write
/// `180d` for months, or `360s` for minutes".
pub fn describe_readings(text: &str) -> String {
    let mut spellings = Vec::new();
    for (length_of_m, unit) in [(MONTH, "months"), (MINUTE, "minutes")] {
        if let Some(period) = reading(text, length_of_m) {
            spellings.push(format!("`{}` for {unit}", write(period)));
        }
    }

    let spellings = spellings.join(", or ");
    format!("`{text}` can mean months or minutes: write {spellings}")
}

/// Writes a period so that [`parse`] and [`crate::duration::parse`] both read it.
pub fn write(period: Duration) -> String {
    let exact = ExactDuration::from(period);
    if exact.is_in_minutes() {
        return format!("{}s", period.as_secs());
    }
    exact.to_string()
}

/// The period for one meaning of `m`. None if it is invalid or too long.
fn reading(text: &str, length_of_m: Duration) -> Option<Duration> {
    sum_of_parts(text, length_of_m).filter(|period| *period <= MAX_DURATION)
}

/// Adds up the numbers with their units. Returns None for invalid syntax or an overflow.
fn sum_of_parts(text: &str, length_of_m: Duration) -> Option<Duration> {
    let mut rest = text.trim();
    if rest == "0" {
        return Some(Duration::ZERO);
    }

    let mut total = Duration::ZERO;
    loop {
        let digits = rest.bytes().take_while(u8::is_ascii_digit).count();
        let number: u64 = rest[..digits].parse().ok()?;
        rest = rest[digits..].trim_start();

        let letters = rest.bytes().take_while(u8::is_ascii_alphabetic).count();
        let unit = length_of_unit(&rest[..letters], length_of_m)?;
        rest = rest[letters..].trim_start();

        let millis = u64::try_from(unit.as_millis() * u128::from(number)).ok()?;
        total = total.checked_add(Duration::from_millis(millis))?;
        if rest.is_empty() {
            return Some(total);
        }
    }
}

fn length_of_unit(unit: &str, length_of_m: Duration) -> Option<Duration> {
    Some(match unit.to_ascii_lowercase().as_str() {
        "ms" => Duration::from_millis(1),
        "s" | "sec" | "secs" | "second" | "seconds" => Duration::from_secs(1),
        "min" | "mins" | "minute" | "minutes" => MINUTE,
        "m" => length_of_m,
        "h" | "hr" | "hrs" | "hour" | "hours" => Duration::from_hours(1),
        "d" | "day" | "days" => DAY,
        "w" | "wk" | "wks" | "week" | "weeks" => 7 * DAY,
        "mo" | "mos" | "month" | "months" => MONTH,
        "y" | "yr" | "yrs" | "year" | "years" => 365 * DAY,
        _ => return None,
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn periods_are_written_in_a_form_that_is_accepted() {
        for (text, written) in [
            ("4w", "28d"),
            ("6mo", "180d"),
            ("30 days", "30d"),
            ("1y", "365d"),
            ("1 Year 6 Months", "545d"),
            ("1d12h", "36h"),
            ("90 min", "5400s"),
            ("360s", "360s"),
            ("1h0m", "1h"),
            ("500ms", "500ms"),
            ("0", "0s"),
        ] {
            let period = parse(text).expect(text);
            assert_eq!(write(period), written);
            assert_eq!(parse(written), Ok(period));
        }
    }

    #[test]
    fn m_is_refused_with_the_readings_that_are_valid() {
        for (text, advice) in [
            ("6m", "write `180d` for months, or `360s` for minutes"),
            ("6 M", "write `180d` for months, or `360s` for minutes"),
            ("120m", "write `3600d` for months, or `2h` for minutes"),
            (
                "1y6m",
                "write `545d` for months, or `31536360s` for minutes",
            ),
            ("43200m", "write `30d` for minutes"),
        ] {
            let error = parse(text).expect_err(text);
            assert!(error.message.ends_with(advice), "{error}");
        }
    }

    #[test]
    fn other_texts_are_invalid_but_not_ambiguous() {
        for text in [
            "",
            "7",
            "m",
            "-5d",
            "1.5y",
            "6 mö",
            "101y",
            "9999999999999999999y",
            "99999999999m",
        ] {
            assert!(parse(text).is_err() && !is_ambiguous(text), "{text}");
        }
    }
}
