//! Counts rejected requests with the same source and reason instead of printing each, so that a
//! provider's retries don't fill the terminal.

use std::time::{Duration, Instant};

/// The minimum time between two lines about the same source and reason.
pub const COUNT_INTERVAL: Duration = Duration::from_secs(10);
/// The maximum number of combinations of source and reason that are counted at a time. Beyond that,
/// every rejection gets its own line.
const MAX_KINDS: usize = 100;

/// The rejections that were printed recently.
#[derive(Debug, Default)]
pub struct Rejections {
    recent: Vec<Rejection>,
}

#[derive(Debug)]
struct Rejection {
    source: String,
    reason: String,
    printed_at: Instant,
    /// How many more requests were rejected for this reason since `printed_at`.
    count: u64,
}

impl Rejections {
    /// Adds a rejection. True if it is the first of its kind, which the caller prints.
    pub fn add(&mut self, source: &str, reason: &str, now: Instant) -> bool {
        for rejection in &mut self.recent {
            if rejection.source == source && rejection.reason == reason {
                rejection.count += 1;
                return false;
            }
        }

        if self.recent.len() < MAX_KINDS {
            self.recent.push(Rejection {
                source: source.to_owned(),
                reason: reason.to_owned(),
                printed_at: now,
                count: 0,
            });
        }
        true
    }

    /// Returns the summary lines that are due, each with its source. Forgets the rejections that
    /// have not recurred within [`COUNT_INTERVAL`].
    pub fn take_counts(&mut self, now: Instant) -> Vec<(String, String)> {
        let is_due = |rejection: &Rejection| now >= rejection.printed_at + COUNT_INTERVAL;

        let mut counts = Vec::new();
        for rejection in &self.recent {
            if is_due(rejection) && rejection.count > 0 {
                counts.push((rejection.source.clone(), self.count_text(rejection)));
            }
        }

        self.recent
            .retain(|rejection| !is_due(rejection) || rejection.count > 0);
        for rejection in &mut self.recent {
            if is_due(rejection) {
                rejection.printed_at = now;
                rejection.count = 0;
            }
        }
        counts
    }

    /// Describes a count. It names the reason only if the source has rejections for several
    /// reasons.
    fn count_text(&self, rejection: &Rejection) -> String {
        let of_source = self
            .recent
            .iter()
            .filter(|other| other.source == rejection.source);
        if of_source.count() > 1 {
            return format!("{} more: {}", rejection.count, rejection.reason);
        }
        format!("{} more, for the same reason", rejection.count)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn equal_rejections_are_counted_until_they_stop() {
        let start = Instant::now();
        let at = |seconds| start + Duration::from_secs(seconds);
        let mut rejections = Rejections::default();

        let are_first =
            [0, 1, 2, 3].map(|second| rejections.add("github", "too large", at(second)));

        assert_eq!(are_first, [true, false, false, false]);
        assert!(rejections.take_counts(at(9)).is_empty());
        assert_eq!(
            rejections.take_counts(at(10))[0].1,
            "3 more, for the same reason"
        );
        assert!(rejections.take_counts(at(20)).is_empty());
        assert!(rejections.add("github", "too large", at(21)));
    }

    #[test]
    fn count_names_its_reason_if_the_source_has_another() {
        let now = Instant::now();
        let mut rejections = Rejections::default();

        for reason in ["too large", "unavailable", "too large"] {
            rejections.add("github", reason, now);
        }

        assert_eq!(
            rejections.take_counts(now + COUNT_INTERVAL),
            [("github".to_owned(), "1 more: too large".to_owned())]
        );
    }
}
