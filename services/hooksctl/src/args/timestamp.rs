//! Parses points in time and positions in the stream.

use hooks_api::push::settings::Start;
use hooks_api::{FieldError, Timestamp};
use hooks_core::config::parse_duration;
use std::time::Duration;
use time::OffsetDateTime;
use time::format_description::well_known::Rfc3339;

/// `--since`: a sequence number or `latest`.
pub fn parse_since(text: &str) -> Result<Start, FieldError> {
    if text == "latest" {
        return Ok(Start::Latest);
    }
    match text.parse::<i64>() {
        Ok(sequence) if sequence >= 0 => Ok(Start::After(sequence)),
        _ => Err(FieldError::from(format!(
            "`{text}` is not a cursor: write the sequence number after which to start (0 for all), or `latest`"
        ))),
    }
}

pub fn parse_last(text: &str) -> Result<Duration, FieldError> {
    match parse_duration(text)? {
        last if last.is_zero() => Err("must be longer than 0".into()),
        last => Ok(last),
    }
}

/// `--from`, `--until`: RFC 3339, a date for its start in UTC, or how long ago.
pub fn parse_timestamp(text: &str) -> Result<Timestamp, FieldError> {
    let parse = |text: &str| OffsetDateTime::parse(text, &Rfc3339);
    if let Ok(at) = parse(text).or_else(|_| parse(&format!("{text}T00:00:00Z"))) {
        return supported(at.checked_to_offset(time::UtcOffset::UTC));
    }
    ago(parse_duration(text).map_err(|_| {
        format!("`{text}` is not a time: write one such as 2026-05-09T14:00:00Z, or how long ago, such as 2h")
    })?)
}

pub fn ago(duration: Duration) -> Result<Timestamp, FieldError> {
    supported(duration.try_into().ok().and_then(|duration| OffsetDateTime::now_utc().checked_sub(duration)))
}

/// RFC 3339 has no negative years.
fn supported(at: Option<OffsetDateTime>) -> Result<Timestamp, FieldError> {
    at.filter(|at| at.year() >= 0).map(Timestamp).ok_or_else(|| "is out of range".into())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn cursors_are_numbers_or_latest() {
        assert_eq!(parse_since("0"), Ok(Start::After(0)));
        assert_eq!(parse_since("latest"), Ok(Start::Latest));
        for bad in ["", "-1", "1.5", "newest", "99999999999999999999"] {
            assert!(parse_since(bad).is_err_and(|why| why.message.contains("latest")), "{bad}");
        }
    }

    #[test]
    fn timestamps_are_times_or_durations_before_now() {
        assert_eq!(
            parse_timestamp("2026-05-09T16:00:00+02:00").map(|at| at.to_string()),
            Ok("2026-05-09T14:00:00Z".to_owned())
        );
        assert_eq!(parse_timestamp("2026-05-09"), parse_timestamp("2026-05-09T00:00:00Z"));
        assert!(parse_timestamp("2h").is_ok());
        assert!(parse_timestamp("yesterday").is_err());
    }
}
