//! Reads how long a server asks its client to wait.

use std::time::Duration;
use time::OffsetDateTime;

/// Chooses the header that says how long to wait, and returns its value for [`parse`]. `header`
/// looks up a header by its name in lower case.
///
/// Discord can send `Retry-After` in milliseconds, but its `X-RateLimit-Reset-After` is always in
/// seconds.
pub fn value<'a>(status: u16, header: impl Fn(&str) -> Option<&'a str>) -> Option<&'a str> {
    if status == 429
        && let Some(reset_after) = header("x-ratelimit-reset-after")
        && parse_seconds(reset_after).is_some()
    {
        return Some(reset_after);
    }
    header("retry-after")
}

/// Parses `Retry-After` (RFC 9110, section 10.2.3): seconds, or an HTTP date in one of its three
/// formats. The caller must limit the result.
pub fn parse(value: &str, now: OffsetDateTime) -> Option<Duration> {
    let value = value.trim();
    if let Some(wait) = parse_seconds(value) {
        return Some(wait);
    }

    let at = OffsetDateTime::from(httpdate::parse_http_date(value).ok()?);
    Some(Duration::try_from(at - now).unwrap_or(Duration::ZERO))
}

/// Parses seconds, with or without decimals.
fn parse_seconds(value: &str) -> Option<Duration> {
    let value = value.trim();
    let is_decimal = value
        .bytes()
        .all(|byte| byte.is_ascii_digit() || byte == b'.');
    if !is_decimal {
        return None;
    }

    let seconds = value.parse().ok()?;
    Some(Duration::try_from_secs_f64(seconds).unwrap_or(Duration::MAX))
}

#[cfg(test)]
mod tests {
    use super::*;
    use time::macros::datetime;

    #[test]
    fn every_format_of_retry_after_is_parsed() {
        let now = datetime!(2030-01-01 00:00 UTC);
        let read = |text| parse(text, now);

        assert_eq!(read("60.5"), Some(Duration::from_millis(60_500)));
        assert_eq!(read(" 120 "), Some(Duration::from_secs(120)));
        assert_eq!(
            read("Tue, 01 Jan 2030 00:10:00 GMT"),
            Some(Duration::from_secs(600))
        );
        assert_eq!(
            read("Tuesday, 01-Jan-30 00:10:00 GMT"),
            Some(Duration::from_secs(600))
        );
        assert_eq!(
            read("Tue Jan  1 00:10:00 2030"),
            Some(Duration::from_secs(600))
        );
        assert_eq!(read("Mon, 31 Dec 2029 00:10:00 GMT"), Some(Duration::ZERO));
        assert_eq!(read("99999999999999999999999"), Some(Duration::MAX));

        for text in [
            "",
            "soon",
            "-5",
            "1.5.0",
            ".",
            "1e3",
            "inf",
            "NaN",
            "Tue, 99 Jan 2030",
        ] {
            assert_eq!(read(text), None, "{text}");
        }
    }
}
