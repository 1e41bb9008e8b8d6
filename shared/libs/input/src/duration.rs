//! Durations as users write them.

use crate::FieldError;
use std::fmt;
use std::time::Duration;

/// The maximum duration: 100 years, all counted as leap years.
pub const MAX_DURATION: Duration = Duration::from_hours(100 * 366 * 24);

/// A unit in which users write durations.
#[derive(Debug, Clone, Copy)]
pub struct Unit {
    symbol: &'static str,
    /// The unit's name in the singular, such as `hour`.
    pub name: &'static str,
    millis: u64,
}

impl Unit {
    const MILLISECOND: Self = Self::new("ms", "millisecond", 1);
    const SECOND: Self = Self::new("s", "second", 1_000);
    const MINUTE: Self = Self::new("m", "minute", 60_000);
    const HOUR: Self = Self::new("h", "hour", 3_600_000);
    const DAY: Self = Self::new("d", "day", 86_400_000);

    /// All units, the largest first.
    const ALL: [Self; 5] = [
        Self::DAY,
        Self::HOUR,
        Self::MINUTE,
        Self::SECOND,
        Self::MILLISECOND,
    ];

    const fn new(symbol: &'static str, name: &'static str, millis: u64) -> Self {
        Self {
            symbol,
            name,
            millis,
        }
    }
}

/// A duration in the largest unit that needs no fraction. It is written as [`parse`] reads it.
#[derive(Debug, Clone, Copy)]
pub struct ExactDuration {
    /// The number of units.
    pub count: u64,
    /// The largest unit that divides the duration. Seconds for zero.
    pub unit: Unit,
}

impl ExactDuration {
    /// Whether the unit is `m`.
    pub fn is_in_minutes(self) -> bool {
        self.unit.millis == Unit::MINUTE.millis
    }
}

impl From<Duration> for ExactDuration {
    fn from(duration: Duration) -> Self {
        let millis = u64::try_from(duration.as_millis()).unwrap_or(u64::MAX);
        let unit = Unit::ALL
            .into_iter()
            .find(|unit| millis > 0 && millis.is_multiple_of(unit.millis))
            .unwrap_or(Unit::SECOND);

        Self {
            count: millis / unit.millis,
            unit,
        }
    }
}

impl fmt::Display for ExactDuration {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}{}", self.count, self.unit.symbol)
    }
}

/// Parses `500ms`, `15s`, `5m`, `24h`, `30d` and combinations such as `1h30m`.
///
/// # Errors
/// If a number has no unit, or the total exceeds 100 years.
pub fn parse(text: &str) -> Result<Duration, FieldError> {
    let Some(total) = sum_of_parts(text.trim()) else {
        let message = format!(
            "`{text}` is not a duration: use a number with a unit, such as 15s, 5m, 24h or 30d"
        );
        return Err(message.into());
    };

    if total > MAX_DURATION {
        return Err(format!("`{text}` is too long: use at most 100 years").into());
    }
    Ok(total)
}

/// Adds up the numbers with their units. Returns None for invalid syntax or an overflow.
fn sum_of_parts(text: &str) -> Option<Duration> {
    if text.is_empty() {
        return None;
    }
    if text == "0" {
        return Some(Duration::ZERO);
    }

    let mut total = Duration::ZERO;
    let mut rest = text;
    while !rest.is_empty() {
        let digits = rest.bytes().take_while(u8::is_ascii_digit).count();
        let number: u64 = rest[..digits].parse().ok()?;
        rest = &rest[digits..];

        let letters = rest.bytes().take_while(u8::is_ascii_alphabetic).count();
        let symbol = &rest[..letters];
        let unit = Unit::ALL.into_iter().find(|unit| unit.symbol == symbol)?;
        rest = &rest[letters..];

        let millis = number.checked_mul(unit.millis)?;
        total = total.checked_add(Duration::from_millis(millis))?;
    }
    Some(total)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn durations_are_written_as_they_are_read() {
        for text in ["0s", "1500ms", "90s", "5m", "36h", "30d"] {
            let duration = parse(text).expect("a duration");
            assert_eq!(ExactDuration::from(duration).to_string(), text);
        }
    }

    #[test]
    fn durations_need_units_and_can_be_combined() {
        assert_eq!(parse("15s"), Ok(Duration::from_secs(15)));
        assert_eq!(parse("1h30m"), Ok(Duration::from_secs(5400)));
        assert_eq!(parse("30d"), Ok(Duration::from_secs(2_592_000)));
        assert_eq!(parse("0s"), Ok(Duration::ZERO));

        for bad in [
            "",
            "5",
            "m",
            "-5m",
            "5 m",
            "1.5h",
            "99999999999999999999d",
            "5x",
            "200000000d",
        ] {
            assert!(parse(bad).is_err(), "{bad}");
        }
    }
}
