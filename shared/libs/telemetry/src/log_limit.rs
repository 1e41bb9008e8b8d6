//! Limits the log lines that anybody can cause with a request, so that nobody can fill the disk.

use log::Level;
use parking_lot::Mutex;
use std::collections::BTreeMap;
use std::time::{Duration, Instant};

/// The number of lines that keep their level in each period. It is enough to see what is wrong with
/// a provider's requests while you set it up.
const LINES_PER_PERIOD: u32 = 10;
const PERIOD: Duration = Duration::from_secs(60);

/// Lowers the level of one kind of line to `debug` after ten in a minute.
#[derive(Debug)]
pub struct LogLimit {
    /// What the lines are about, in the plural.
    topic: &'static str,
    usual_level: Level,
    /// The count of the current minute for each source.
    periods: Mutex<BTreeMap<String, Period>>,
}

#[derive(Debug)]
struct Period {
    began_at: Instant,
    lines: u32,
}

impl LogLimit {
    /// Creates the limit for lines about `topic`, such as "rejected requests".
    pub const fn new(topic: &'static str, usual_level: Level) -> Self {
        Self {
            topic,
            usual_level,
            periods: Mutex::new(BTreeMap::new()),
        }
    }

    /// Counts a line, and returns its level.
    pub fn level(&self) -> Level {
        self.level_for("")
    }

    /// Like [`Self::level`], with a separate limit for each source. Pass only names of existing
    /// sources, because the count for each name stays in memory for ever.
    pub fn level_for(&self, source: &str) -> Level {
        let lines = self.count(source, Instant::now());
        if lines <= LINES_PER_PERIOD {
            return self.usual_level;
        }

        if lines == LINES_PER_PERIOD + 1 {
            let of_source = if source.is_empty() {
                String::new()
            } else {
                format!(" of {source}")
            };
            log::info!(
                "for up to a minute, further {}{of_source} are logged only at the level debug",
                self.topic
            );
        }
        Level::Debug
    }

    /// Counts a line, and returns the number of lines in the source's current period.
    fn count(&self, source: &str, now: Instant) -> u32 {
        let new_period = || Period {
            began_at: now,
            lines: 0,
        };

        let mut periods = self.periods.lock();
        let period = periods.entry(source.to_owned()).or_insert_with(new_period);
        if now.duration_since(period.began_at) >= PERIOD {
            *period = new_period();
        }
        period.lines = period.lines.saturating_add(1);
        period.lines
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_source_has_its_own_count_which_begins_again_after_a_minute() {
        let limit = LogLimit::new("tests", Level::Warn);
        let now = Instant::now();

        assert_eq!(limit.count("a", now), 1);
        assert_eq!(limit.count("b", now), 1);
        assert_eq!(limit.count("a", now + PERIOD / 2), 2);
        assert_eq!(limit.count("a", now + PERIOD), 1);
    }
}
