//! Decides which events an initial backfill skips as stale (stream.md, "Backfill"). Nothing else in
//! this service depends on an event's age.

use std::time::Duration;
use time::OffsetDateTime;

/// The span of time in which an event must have been signed for an initial backfill to send it. It
/// is fixed when the client connects, so that a long backfill does not skip events that were fresh
/// at that moment.
#[derive(Debug, Clone, Copy)]
pub struct FreshnessWindow {
    opened_at: OffsetDateTime,
    max_age: Duration,
    cutoff: OffsetDateTime,
}

impl FreshnessWindow {
    /// Opens a window in which events are fresh if they were signed at most `max_age` before `now`.
    pub fn open(now: OffsetDateTime, max_age: Duration) -> Self {
        let signed_max_age = time::Duration::try_from(max_age).unwrap_or(time::Duration::MAX);
        Self {
            opened_at: now,
            max_age,
            cutoff: now.saturating_sub(signed_max_age),
        }
    }

    /// Events signed before this are stale.
    pub fn cutoff(&self) -> OffsetDateTime {
        self.cutoff
    }

    pub fn max_age(&self) -> Duration {
        self.max_age
    }

    /// The age of a stale event, or None if the event is fresh. Events exactly at the limit, from
    /// the future or without a timestamp are fresh.
    pub fn age_if_stale(&self, provider_timestamp: Option<OffsetDateTime>) -> Option<Duration> {
        let signed_at = provider_timestamp?;
        if signed_at >= self.cutoff {
            return None;
        }
        Some((self.opened_at - signed_at).unsigned_abs())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use time::macros::datetime;

    #[test]
    fn only_events_older_than_the_window_are_stale() {
        let now = datetime!(2026-05-09 12:00 UTC);
        let window = FreshnessWindow::open(now, Duration::from_secs(300));
        let at = |seconds: i64| Some(now + time::Duration::seconds(seconds));

        assert_eq!(
            window.age_if_stale(at(-301)),
            Some(Duration::from_secs(301))
        );
        assert_eq!(window.age_if_stale(at(-300)), None);
        assert_eq!(window.age_if_stale(at(60)), None);
        assert_eq!(window.age_if_stale(None), None);

        let just_too_old = at(-300).map(|time| time - Duration::from_nanos(1));
        let age = window.age_if_stale(just_too_old);
        assert_eq!(age.map(|age| age.as_secs()), Some(300));
    }

    #[test]
    fn the_largest_window_skips_nothing() {
        let window = FreshnessWindow::open(datetime!(2026-05-09 12:00 UTC), Duration::MAX);

        assert_eq!(window.age_if_stale(Some(OffsetDateTime::UNIX_EPOCH)), None);
    }
}
