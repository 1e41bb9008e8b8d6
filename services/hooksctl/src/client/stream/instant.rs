//! Measures time across the sleep of a laptop.

use std::time::{Duration, Instant, SystemTime};

/// A point in time whose elapsed time includes a laptop's sleep. The monotonic clock stops during sleep.
#[derive(Debug, Clone, Copy)]
pub struct SleepAwareInstant {
    steady: Instant,
    wall: SystemTime,
}

impl SleepAwareInstant {
    pub fn now() -> Self {
        Self {
            steady: Instant::now(),
            wall: SystemTime::now(),
        }
    }

    #[cfg(test)]
    pub fn before_now(time: Duration) -> Self {
        Self {
            wall: SystemTime::now() - time,
            ..Self::now()
        }
    }

    pub fn elapsed(self) -> Duration {
        self.steady
            .elapsed()
            .max(self.wall.elapsed().unwrap_or_default())
    }
}
