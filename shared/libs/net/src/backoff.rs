//! Pauses between attempts, which double with each failure.

use rand::RngExt as _;
use std::time::Duration;

/// Pauses that double from a first one up to a longest one.
///
/// [`Self::next_pause`] and [`Self::wait`] count the failures. A caller that stores the count or
/// the last pause itself uses [`Self::pause_after`] or [`Self::doubled`].
#[derive(Debug, Clone)]
pub struct Backoff {
    first: Duration,
    longest: Duration,
    jitter: f64,
    failures: u32,
}

/// For reconnecting to a server: from 50 ms to 2 s, each shortened by up to half.
impl Default for Backoff {
    fn default() -> Self {
        Self::new(Duration::from_millis(50), Duration::from_secs(2)).with_jitter(0.5)
    }
}

impl Backoff {
    /// Pauses without jitter. None is longer than `longest`, not even the first.
    pub const fn new(first: Duration, longest: Duration) -> Self {
        Self {
            first,
            longest,
            jitter: 0.0,
            failures: 0,
        }
    }

    /// Shortens each pause by a random part of up to `share`, which is between 0 and 1. This keeps
    /// many processes from retrying at the same moment.
    pub const fn with_jitter(self, share: f64) -> Self {
        Self {
            jitter: share,
            ..self
        }
    }

    /// The pause after a failure that follows this many others.
    pub fn pause_after(&self, earlier_failures: u32) -> Duration {
        let factor = 2_u32.saturating_pow(earlier_failures);
        let pause = self.first.saturating_mul(factor).min(self.longest);
        pause.saturating_sub(pause.mul_f64(self.jitter * rand::rng().random::<f64>()))
    }

    /// The pause that follows `previous`, without jitter. After zero, that is the first one.
    pub fn doubled(&self, previous: Duration) -> Duration {
        previous.saturating_mul(2).max(self.first).min(self.longest)
    }

    /// The next pause. Each call counts as one more failure.
    pub fn next_pause(&mut self) -> Duration {
        let pause = self.pause_after(self.failures);
        self.failures = self.failures.saturating_add(1);
        pause
    }

    /// Sleeps for the next pause.
    pub async fn wait(&mut self) {
        tokio::time::sleep(self.next_pause()).await;
    }

    /// Starts again with the shortest pause. Call it after a success.
    pub fn reset(&mut self) {
        self.failures = 0;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const SECOND: Duration = Duration::from_secs(1);

    #[test]
    fn pauses_double_up_to_the_longest() {
        let mut backoff = Backoff::new(SECOND, 5 * SECOND);
        let mut previous = Duration::ZERO;
        for expected in [1, 2, 4, 5, 5] {
            previous = backoff.doubled(previous);
            assert_eq!(previous, expected * SECOND);
            assert_eq!(backoff.next_pause(), previous);
        }
        assert_eq!(backoff.pause_after(u32::MAX), 5 * SECOND);

        backoff.reset();
        assert_eq!(backoff.next_pause(), SECOND);
    }

    #[test]
    fn jitter_shortens_reconnect_pauses_by_up_to_half() {
        let backoff = Backoff::default();
        for _ in 0..100 {
            assert!((SECOND / 40..=SECOND / 20).contains(&backoff.pause_after(0)));
            assert!((SECOND..=2 * SECOND).contains(&backoff.pause_after(100)));
        }
    }
}
