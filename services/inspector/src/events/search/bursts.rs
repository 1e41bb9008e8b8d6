//! Decides when the indexer leaves the processors to ingest. A provider waits for ingest, but a search can do without the
//! index.

use std::collections::HashMap;
use std::time::{Duration, Instant};

/// More events per second than this, over all sources, are a burst. It is about what the indexer can keep up with (ADR 13).
const BURST_RATE: f64 = 1_000.0;
/// A few events that arrive together are no burst.
const MIN_EVENTS: f64 = 200.0;
/// A load that lasts longer is the normal load, and must be indexed.
const MAX_WAIT: Duration = Duration::from_secs(60);

/// Recognizes bursts by how fast the heads of the sources advance.
#[derive(Debug)]
pub struct Bursts {
    heads: HashMap<String, i64>,
    looked_at: Instant,
    is_burst: bool,
    /// When the index was last complete outside of a burst.
    calm_at: Instant,
}

impl Bursts {
    pub fn new(now: Instant) -> Self {
        Self {
            heads: HashMap::new(),
            looked_at: now,
            is_burst: false,
            calm_at: now,
        }
    }

    /// Records the newest sequences of some sources, and returns whether the indexer should wait.
    pub fn should_wait<'a>(
        &mut self,
        heads: impl IntoIterator<Item = (&'a str, i64)>,
        now: Instant,
    ) -> bool {
        let mut arrived = 0.0;
        for (source, newest) in heads {
            let before = self
                .heads
                .insert(source.to_owned(), newest)
                .unwrap_or(newest);
            arrived += (newest - before) as f64;
        }
        self.is_burst = arrived > MIN_EVENTS.max(BURST_RATE * (now - self.looked_at).as_secs_f64());
        self.looked_at = now;
        self.is_burst && now - self.calm_at < MAX_WAIT
    }

    /// The index is complete. Only this allows another wait, so that a series of bursts cannot starve the indexer.
    pub fn caught_up(&mut self) {
        if !self.is_burst {
            self.calm_at = self.looked_at;
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// How many seconds the indexer waits, if each of two sources gets these numbers of events per second.
    fn waits(rates: &[i64], catches_up: bool) -> usize {
        let (mut now, mut head) = (Instant::now(), 1_000_000);
        let mut bursts = Bursts::new(now);
        let look = |rate: &&i64| {
            (now, head) = (now + Duration::from_secs(1), head + **rate);
            let waits = bursts.should_wait([("a", head), ("b", head)], now);
            if !waits && catches_up {
                bursts.caught_up();
            }
            waits
        };
        rates.iter().filter(look).count()
    }

    #[test]
    fn indexer_waits_only_during_a_burst() {
        assert_eq!(waits(&[400; 100], true), 0);
        assert_eq!(waits(&[0, 600].repeat(100), true), 100);
    }

    #[test]
    fn neither_lasting_load_nor_repeated_bursts_starve_the_indexer() {
        assert_eq!(waits(&[600; 1_000], true), 59);
        assert_eq!(waits(&[0, 600].repeat(500), false), 29);
    }
}
