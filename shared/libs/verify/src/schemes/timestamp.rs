//! Reads the time at which a request was signed, and checks it against the time limits.

use crate::config::schema_transforms::words;
use crate::request::selector::Selector;
use crate::verdict::{Reason, Rejection};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use time::format_description::{BorrowedFormatItem, well_known::Rfc3339};
use time::{Duration, OffsetDateTime, PrimitiveDateTime, macros::format_description};

/// The length of the longest 64-bit number, with its sign.
const MAX_DIGITS: usize = 20;

/// The preferred format of RFC 9110 section 5.6.7, the only one that senders may generate.
const HTTP_DATE: &[BorrowedFormatItem<'_>] = format_description!(
    "[weekday repr:short], [day] [month repr:short] [year] [hour]:[minute]:[second] GMT"
);

const NANOSECONDS_PER_MILLISECOND: i128 = 1_000_000;

/// Where a request has its signed time.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub(crate) enum TimeLocation {
    #[default]
    Nowhere,
    /// In the signature header itself.
    Signature,
    Selectors(Vec<Selector>),
}

/// The format in which a provider writes the signed time.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
#[schemars(inline, transform = words)]
pub(crate) enum TimeUnit {
    #[default]
    #[serde(rename = "s")]
    Seconds,
    #[serde(rename = "ms")]
    Millis,
    Rfc3339,
    HttpDate,
}

impl TimeUnit {
    /// Reads a time as a duration since 1970, because a signed number may be outside the range of
    /// `OffsetDateTime`. Returns `None` if the text is not a time in this unit.
    pub(crate) fn read(self, text: &[u8]) -> Option<Duration> {
        let text = std::str::from_utf8(text).ok()?;
        let time = match self {
            Self::Seconds => return parse_integer(text).map(Duration::seconds),
            Self::Millis => return parse_integer(text).map(Duration::milliseconds),
            Self::Rfc3339 => OffsetDateTime::parse(text, &Rfc3339).ok()?,
            Self::HttpDate => PrimitiveDateTime::parse(text, HTTP_DATE).ok()?.assume_utc(),
        };
        Some(time - OffsetDateTime::UNIX_EPOCH)
    }

    /// Writes the time in this unit.
    pub(crate) fn write(self, time: OffsetDateTime) -> String {
        let time = time.to_offset(time::UtcOffset::UTC);
        match self {
            Self::Seconds => time.unix_timestamp().to_string(),
            Self::Millis => (time.unix_timestamp_nanos() / NANOSECONDS_PER_MILLISECOND).to_string(),
            Self::Rfc3339 => {
                let whole = time.replace_nanosecond(0).unwrap_or(time);
                whole.format(&Rfc3339).unwrap_or_default()
            }
            Self::HttpDate => time.format(HTTP_DATE).unwrap_or_default(),
        }
    }
}

/// Reads digits with an optional minus. Rejects a plus, a fraction or an exponent, because
/// libraries disagree about them. Rejects numbers beyond 64 bits, because a truncated time is not
/// the one that was signed.
fn parse_integer(text: &str) -> Option<i64> {
    let number = text.strip_prefix('-').unwrap_or(text);
    let is_plain = text.len() <= MAX_DIGITS && number.bytes().all(|b| b.is_ascii_digit());
    if !is_plain {
        return None;
    }
    text.parse().ok()
}

/// The time, if it is in the years 1970 to 9999. Other times cannot be stored.
pub(crate) fn storable(since_1970: Duration) -> Option<OffsetDateTime> {
    if since_1970.is_negative() {
        return None;
    }

    // Without its `large-dates` feature, the `time` crate ends with the year 9999.
    OffsetDateTime::UNIX_EPOCH.checked_add(since_1970)
}

/// How old and how far in the future a signed time may be. `None` means no limit. Limits are
/// inclusive.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct TimeLimits {
    pub(crate) max_age: Option<Duration>,
    pub(crate) max_future: Option<Duration>,
}

/// The longest time for which a used signature is remembered. Searching further back would delay
/// all events.
pub(crate) const MAX_VALIDITY: Duration = Duration::days(366);

impl TimeLimits {
    /// For how long one signature passes these limits, which is `max_future` plus `max_age`. `None`
    /// if that is unlimited or longer than [`MAX_VALIDITY`].
    pub(crate) fn validity(&self) -> Option<Duration> {
        self.max_age?
            .checked_add(self.max_future?)
            .filter(|validity| *validity <= MAX_VALIDITY)
    }

    /// Rejects a time outside the limits. `signed_at` is a duration since 1970.
    pub(crate) fn check(&self, signed_at: Duration, now: OffsetDateTime) -> Result<(), Rejection> {
        let now = now - OffsetDateTime::UNIX_EPOCH;

        let age = now.saturating_sub(signed_at);
        if self.max_age.is_some_and(|limit| age > limit) {
            return Err(Rejection::new(
                Reason::Stale,
                format!("signed {} ago", describe_duration(age)),
            ));
        }

        let ahead = signed_at.saturating_sub(now);
        if self.max_future.is_some_and(|limit| ahead > limit) {
            return Err(Rejection::new(
                Reason::Future,
                format!("signed {} ahead of this clock", describe_duration(ahead)),
            ));
        }
        Ok(())
    }
}

/// Durations of this length or more are shown only in seconds, because they are not real delays.
const CENTURY: Duration = Duration::days(36_525);

/// A duration in seconds and, if it is long, also in hours or days.
pub(super) fn describe_duration(duration: Duration) -> String {
    let seconds = duration.whole_seconds();
    if duration < Duration::hours(2) || duration >= CENTURY {
        return format!("{seconds} s");
    }

    if duration < Duration::days(2) {
        format!("{seconds} s ({} hours)", duration.whole_hours())
    } else {
        format!("{seconds} s ({} days)", duration.whole_days())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use time::macros::datetime;

    #[test]
    fn seconds_are_plain_digits() {
        assert_eq!(
            TimeUnit::Seconds.read(b"1700000000"),
            Some(Duration::seconds(1_700_000_000))
        );

        for bad in [
            "",
            "-",
            "+1700000000",
            "1700000000.0",
            "1.7e9",
            " 1700000000",
            "123456789012345678901",
        ] {
            assert_eq!(TimeUnit::Seconds.read(bad.as_bytes()), None, "{bad}");
        }
    }

    #[test]
    fn times_that_cannot_be_stored_are_still_read() {
        for (unit, text) in [
            (TimeUnit::Seconds, "-1"),
            (TimeUnit::Seconds, "1614265330000"),
            (TimeUnit::Millis, "9223372036854775807"),
            (TimeUnit::Rfc3339, "1969-12-31T23:59:59Z"),
            (TimeUnit::Seconds, "253402300800"),
        ] {
            assert_eq!(
                storable(unit.read(text.as_bytes()).unwrap()),
                None,
                "{text}"
            );
        }

        for text in ["0", "-0", "253402300799"] {
            assert!(
                storable(TimeUnit::Seconds.read(text.as_bytes()).unwrap()).is_some(),
                "{text}"
            );
        }

        for (text, seconds) in [
            ("9223372036854775807", i64::MAX),
            ("-9223372036854775808", i64::MIN),
            ("00000000001700000000", 1_700_000_000),
        ] {
            assert_eq!(parse_integer(text), Some(seconds), "{text}");
        }

        for text in [
            "9223372036854775808",
            "-9223372036854775809",
            "99999999999999999999",
            "18446744073709551617",
        ] {
            assert_eq!(parse_integer(text), None, "{text}");
        }
    }

    #[test]
    fn every_unit_reads_the_times_it_writes() {
        let at = datetime!(2023-11-14 22:13:20 UTC);

        for unit in [
            TimeUnit::Seconds,
            TimeUnit::Millis,
            TimeUnit::Rfc3339,
            TimeUnit::HttpDate,
        ] {
            assert_eq!(
                unit.read(unit.write(at).as_bytes()),
                Some(at - OffsetDateTime::UNIX_EPOCH),
                "{unit:?}"
            );
        }
        assert_eq!(
            TimeUnit::HttpDate.write(at),
            "Tue, 14 Nov 2023 22:13:20 GMT"
        );
    }

    fn rejection_detail(
        limits: &TimeLimits,
        signed_at: Duration,
        now: OffsetDateTime,
    ) -> Option<String> {
        limits
            .check(signed_at, now)
            .err()
            .map(|rejection| rejection.detail)
    }

    #[test]
    fn limits_are_inclusive() {
        let limits = TimeLimits {
            max_age: Some(Duration::seconds(300)),
            max_future: None,
        };
        let now = datetime!(2023-11-14 22:13:20 UTC);
        let at = now - OffsetDateTime::UNIX_EPOCH;

        assert_eq!(
            rejection_detail(&limits, at - Duration::seconds(300), now),
            None
        );
        assert!(rejection_detail(&limits, at - Duration::milliseconds(300_001), now).is_some());
        assert_eq!(
            rejection_detail(&limits, at + Duration::days(900), now),
            None
        );

        // Half a second too old, and half a second too far ahead.
        let narrow = TimeLimits {
            max_age: Some(Duration::ZERO),
            max_future: Some(Duration::ZERO),
        };
        let half = Duration::milliseconds(500);
        assert_eq!(
            rejection_detail(&narrow, at - half, now).unwrap(),
            "signed 0 s ago"
        );
        assert_eq!(
            rejection_detail(&narrow, at + half, now).unwrap(),
            "signed 0 s ahead of this clock"
        );
    }

    #[test]
    fn extreme_times_are_outside_every_limit() {
        let year = Some(Duration::days(365));
        let limits = TimeLimits {
            max_age: year,
            max_future: year,
        };
        let now = datetime!(2023-11-14 22:13:20 UTC);
        let read = |text: &str| TimeUnit::Seconds.read(text.as_bytes()).unwrap();
        let oldest = read("-9223372036854775808");
        let latest = read("9223372036854775807");

        assert_eq!(
            rejection_detail(&limits, oldest, now).unwrap(),
            format!("signed {} s ago", i64::MAX)
        );

        let ahead = i64::MAX - now.unix_timestamp();
        assert_eq!(
            rejection_detail(&limits, latest, now).unwrap(),
            format!("signed {ahead} s ahead of this clock")
        );
    }
}
