//! Adds up entries of the books.

use hooks_inspector_api::report::{Balance, EventOutcome};
use hooks_inspector_domain::books::Entry;
use std::collections::BTreeMap;
use time::OffsetDateTime;

/// Delays are counted to three digits, so a day's delays have at most 5,500 different values.
const PRECISION: u64 = 1_000;

/// The balance of the entries that were added so far.
#[derive(Debug, Clone, Default)]
pub struct Tally {
    /// In the order of [`EventOutcome::ALL`].
    outcomes: [i64; EventOutcome::ALL.len()],
    /// How many events have had each delay, in milliseconds.
    delays: BTreeMap<u64, i64>,
}

impl Tally {
    pub fn add(&mut self, received_at: OffsetDateTime, entry: &Entry) {
        self.outcomes[entry.outcome as usize] += 1;

        if let Some(delivered_at) = entry.delivered_at {
            // A clock that was set back can make it negative.
            let millis = u64::try_from((delivered_at - received_at).whole_milliseconds());
            *self.delays.entry(rounded(millis.unwrap_or(0))).or_default() += 1;
        }
    }

    pub fn add_all(&mut self, other: &Self) {
        for (count, added) in self.outcomes.iter_mut().zip(other.outcomes) {
            *count += added;
        }
        for (&delay, added) in &other.delays {
            *self.delays.entry(delay).or_default() += added;
        }
    }

    pub fn balance(&self) -> Balance {
        Balance {
            received: self.outcomes.iter().sum(),
            outcomes: EventOutcome::ALL.into_iter().zip(self.outcomes).collect(),
            delay_p50_seconds: self.percentile(50),
            delay_p95_seconds: self.percentile(95),
        }
    }

    /// The shortest delay that this share of the arrived events has not exceeded, in seconds.
    fn percentile(&self, percent: i64) -> Option<f64> {
        let arrived: i64 = self.delays.values().sum();
        let mut seen = 0;
        let (millis, _) = self.delays.iter().find(|(_, count)| {
            seen += *count;
            100 * seen >= percent * arrived
        })?;
        Some(*millis as f64 / 1000.0)
    }
}

/// Rounds to three significant digits.
fn rounded(millis: u64) -> u64 {
    let mut unit = 1;
    while millis >= unit * PRECISION {
        unit *= 10;
    }
    (millis + unit / 2) / unit * unit
}

#[cfg(test)]
mod tests {
    use super::*;
    use time::Duration;

    fn tally(delays: impl IntoIterator<Item = i64>) -> Tally {
        let start = OffsetDateTime::UNIX_EPOCH;
        let mut tally = Tally::default();
        for millis in delays {
            let entry = Entry {
                outcome: EventOutcome::Recovered,
                attempts: 2,
                delivered_at: Some(start + Duration::milliseconds(millis)),
                first_failure: None,
            };
            tally.add(start, &entry);
        }
        tally
    }

    fn percentiles(tally: &Tally) -> (Option<f64>, Option<f64>) {
        let balance = tally.balance();
        (balance.delay_p50_seconds, balance.delay_p95_seconds)
    }

    #[test]
    fn percentiles_are_delays_that_events_have_had() {
        assert_eq!(percentiles(&tally([])), (None, None));
        assert_eq!(percentiles(&tally(1..=100)), (Some(0.05), Some(0.095)));
        assert_eq!(percentiles(&tally([-3, 421_567])), (Some(0.0), Some(422.0)));
    }

    #[test]
    fn total_has_the_percentiles_of_all_its_events() {
        let mut total = tally(1..=90);
        total.add_all(&tally(91..=100));

        assert_eq!(total.balance(), tally(1..=100).balance());
        assert_eq!(total.balance().count(EventOutcome::Recovered), 100);
    }
}
