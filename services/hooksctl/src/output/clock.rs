//! Formats times.

use super::{counted, duration};
use time::format_description::well_known::Rfc3339;
use time::macros::format_description;
use time::{OffsetDateTime, Time, UtcOffset};

/// A point in time in RFC 3339, UTC, whole seconds.
pub fn rfc3339(at: OffsetDateTime) -> String {
    let whole_seconds = at
        .to_offset(UtcOffset::UTC)
        .replace_nanosecond(0)
        .unwrap_or(at);
    whole_seconds.format(&Rfc3339).unwrap_or_default()
}

/// `HH:MM:SS` on this machine's clock and in its time zone.
pub fn time_of_day(at: OffsetDateTime) -> String {
    with_seconds(local(at).time())
}

/// The local time, with the date if that is not today: `14:03:25` or `2026-05-09 14:03`.
pub fn local_time(at: OffsetDateTime) -> String {
    let at = local(at);
    let today = local(OffsetDateTime::now_utc()).date();
    let date = at.date();
    let time = at.time();

    if date == today {
        with_seconds(time)
    } else {
        format!("{date} {:02}:{:02}", time.hour(), time.minute())
    }
}

/// The local time with its offset, as `--since` takes it: `2026-05-09 14:03:25 +02:00`.
pub fn zoned_time(at: OffsetDateTime) -> String {
    let format = format_description!(
        "[year]-[month]-[day] [hour]:[minute]:[second] [offset_hour sign:mandatory]:[offset_minute]"
    );
    local(at).format(format).unwrap_or_default()
}

/// The time that has passed since `at`, and at least a second: `8 s`, `41 h` or `2 days`.
pub fn age(at: OffsetDateTime) -> String {
    let elapsed = OffsetDateTime::now_utc() - at;
    if elapsed.whole_days() >= 2 {
        return counted(elapsed.whole_days(), "day");
    }
    duration(elapsed.whole_seconds().max(1) as f64)
}

fn with_seconds(time: Time) -> String {
    format!(
        "{:02}:{:02}:{:02}",
        time.hour(),
        time.minute(),
        time.second()
    )
}

/// The date and time in the local time zone, or in UTC if that is not known.
fn local(at: OffsetDateTime) -> OffsetDateTime {
    let offset = UtcOffset::local_offset_at(at).unwrap_or(UtcOffset::UTC);
    at.checked_to_offset(offset).unwrap_or(at)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn times_are_cut_to_whole_seconds_and_shown_in_utc() {
        let at = time::macros::datetime!(2026-05-09 16:00:01.987654321 +2);

        assert_eq!(rfc3339(at), "2026-05-09T14:00:01Z");
    }

    #[test]
    fn local_times_have_a_date_unless_it_is_today() {
        let now = OffsetDateTime::now_utc();

        assert_eq!(local_time(now).len(), "14:03:25".len());
        assert_eq!(
            local_time(now - time::Duration::days(3)).len(),
            "2026-05-09 14:03".len()
        );
    }
}
