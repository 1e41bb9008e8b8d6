//! Waiting between attempts. Jitter prevents many processes from retrying at the same moment.

use rand::Rng;
use std::time::Duration;

/// The pauses between attempts to reconnect to the database. They double from 50 ms to 2 s, and
/// jitter shortens each by up to half.
#[derive(Debug, Default)]
pub struct ReconnectBackoff {
    failures: u32,
}

impl ReconnectBackoff {
    const FIRST_PAUSE: Duration = Duration::from_millis(50);
    const MAX_PAUSE: Duration = Duration::from_secs(2);
    /// Enough doublings to reach the longest pause, and few enough not to overflow.
    const MAX_DOUBLINGS: u32 = 10;

    /// The next pause. Each call counts as one more failure.
    pub fn next_pause(&mut self) -> Duration {
        let without_jitter = Self::FIRST_PAUSE
            .saturating_mul(1 << self.failures.min(Self::MAX_DOUBLINGS))
            .min(Self::MAX_PAUSE);
        self.failures = self.failures.saturating_add(1);
        without_jitter.mul_f64(rand::rng().random_range(0.5..=1.0))
    }

    /// Sleeps for the next pause.
    pub async fn wait(&mut self) {
        let pause = self.next_pause();
        tokio::time::sleep(pause).await;
    }

    /// Starts again with the shortest pause. Call it after a success.
    pub fn reset(&mut self) {
        self.failures = 0;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn reconnect_pauses_grow_up_to_the_maximum() {
        let mut pauses = ReconnectBackoff::default();
        let first = pauses.next_pause();
        assert!(first <= Duration::from_millis(50) && first >= Duration::from_millis(25));

        for _ in 0..100 {
            assert!(pauses.next_pause() <= Duration::from_secs(2));
        }

        pauses.reset();
        assert!(pauses.next_pause() <= Duration::from_millis(50));
    }
}
