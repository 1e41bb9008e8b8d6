//! Measures elapsed time, including any time during which the computer was asleep.

use std::time::{Duration, Instant, SystemTime};

/// Like [`Instant`], but it also consults the wall clock, because the monotonic clock stops while
/// the computer sleeps.
#[derive(Debug, Clone, Copy)]
pub struct SleepAwareInstant {
    monotonic: Instant,
    wall: SystemTime,
}

impl SleepAwareInstant {
    pub fn now() -> Self {
        Self {
            monotonic: Instant::now(),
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
        let wall_time = self.wall.elapsed().unwrap_or_default();
        self.monotonic.elapsed().max(wall_time)
    }
}
