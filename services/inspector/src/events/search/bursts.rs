//! Pauses the indexer during a burst of events, to leave the CPU to ingest. Ingest comes first
//! because providers wait for it, whereas a search works without the index.

use std::collections::HashMap;
use std::time::{Duration, Instant};

/// More events per second than this, over all sources, are a burst. It is about what the indexer
/// can keep up with (docs/design/search-and-reports.md#search-index).
const BURST_RATE: f64 = 1_000.0;
/// Up to this many events that arrive together never count as a burst, whatever their rate.
const MIN_EVENTS: f64 = 200.0;
/// The longest pause. A load that lasts longer is the normal load, and must be indexed.
const MAX_WAIT: Duration = Duration::from_secs(60);

/// Recognizes bursts by how fast the heads of the sources advance.
#[derive(Debug)]
pub struct BurstDetector {
    heads: HashMap<String, i64>,
    checked_at: Instant,
    is_burst: bool,
    /// When the index was last complete outside of a burst.
    caught_up_at: Instant,
}

impl BurstDetector {
    pub fn new(now: Instant) -> Self {
        Self {
            heads: HashMap::new(),
            checked_at: now,
            is_burst: false,
            caught_up_at: now,
        }
    }

    /// Records the newest sequences of some sources, and returns whether the indexer should wait.
    pub fn should_wait<'a>(
        &mut self,
        heads: impl IntoIterator<Item = (&'a str, i64)>,
        now: Instant,
    ) -> bool {
        let mut new_events = 0.0;
        for (source, newest) in heads {
            let before = self
                .heads
                .insert(source.to_owned(), newest)
                .unwrap_or(newest);
            new_events += (newest - before) as f64;
        }

        let elapsed_seconds = (now - self.checked_at).as_secs_f64();
        self.is_burst = new_events > MIN_EVENTS.max(BURST_RATE * elapsed_seconds);
        self.checked_at = now;

        self.is_burst && now - self.caught_up_at < MAX_WAIT
    }

    /// Records that the index is complete. After [`MAX_WAIT`], the indexer doesn't wait again until
    /// this is called outside a burst, so that a series of bursts can't starve it.
    pub fn caught_up(&mut self) {
        if !self.is_burst {
            self.caught_up_at = self.checked_at;
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[derive(PartialEq)]
    enum Indexer {
        CatchesUp,
        StaysBehind,
    }

    /// How many seconds the indexer waits, if each of two sources gets these numbers of events per
    /// second.
    fn waits(rates: &[i64], indexer: Indexer) -> usize {
        let mut now = Instant::now();
        let mut head = 1_000_000;
        let mut bursts = BurstDetector::new(now);

        let mut seconds = 0;
        for rate in rates {
            now += Duration::from_secs(1);
            head += rate;

            if bursts.should_wait([("a", head), ("b", head)], now) {
                seconds += 1;
            } else if indexer == Indexer::CatchesUp {
                bursts.caught_up();
            }
        }
        seconds
    }

    #[test]
    fn indexer_waits_only_during_a_burst() {
        assert_eq!(waits(&[400; 100], Indexer::CatchesUp), 0);
        assert_eq!(waits(&[0, 600].repeat(100), Indexer::CatchesUp), 100);
    }

    #[test]
    fn neither_lasting_load_nor_repeated_bursts_starve_the_indexer() {
        assert_eq!(waits(&[600; 1_000], Indexer::CatchesUp), 59);
        assert_eq!(waits(&[0, 600].repeat(500), Indexer::StaysBehind), 29);
    }
}
