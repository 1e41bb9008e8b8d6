//! Decides how long to wait after a run that has ended early.

use super::api::{DEFAULT_WAIT, StopReason};
use hooks_net::backoff::Backoff;
use std::time::Duration;

/// How long to wait after a provider's API could not be reached for the first time. This is short,
/// because the network may be down, in which case events are missing.
const RETRY_DELAY: Duration = Duration::from_secs(30);
/// How far repeated rate limits lengthen the pause. GitHub's longest limits count by the hour.
const MAX_GROWN_WAIT: Duration = Duration::from_hours(1);

/// What follows a run.
#[derive(Debug, PartialEq, Eq)]
pub struct Pause {
    /// The time until the next run. None if that comes at its usual time.
    pub wait: Option<Duration>,
    /// How many runs in a row have ended with a rate limit or a failure.
    pub setbacks: i32,
}

impl Pause {
    /// The pause after a run that has ended with `stop`, when there were `setbacks` before it.
    /// `every` is the source's usual interval.
    pub fn after(stop: Option<&StopReason>, setbacks: i32, every: Duration) -> Self {
        let doubled =
            |first, longest| Backoff::new(first, longest).pause_after(setbacks.unsigned_abs());
        let setback = |wait| Self {
            wait: Some(wait),
            setbacks: setbacks.saturating_add(1),
        };

        match stop {
            Some(StopReason::RateLimited(asked)) if setbacks == 0 => setback(*asked),
            Some(StopReason::RateLimited(asked)) => {
                setback(doubled(DEFAULT_WAIT, MAX_GROWN_WAIT).max(*asked))
            }
            Some(StopReason::Failed(_) | StopReason::Store(_)) => {
                setback(doubled(RETRY_DELAY, every))
            }
            Some(StopReason::Interrupted) => Self {
                wait: Some(Duration::ZERO),
                setbacks,
            },
            _ => Self {
                wait: None,
                setbacks: 0,
            },
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The pauses in seconds after a series of runs that all end with `stop`.
    fn series(stop: &StopReason) -> Vec<u64> {
        let pause = |setbacks| Pause::after(Some(stop), setbacks, Duration::from_mins(5));
        let waits = [0, 1, 2, 3, 6, i32::MAX].map(|setbacks| pause(setbacks).wait);
        waits.iter().flatten().map(Duration::as_secs).collect()
    }

    #[test]
    fn pauses_grow_up_to_their_limits() {
        let limited = |seconds| StopReason::RateLimited(Duration::from_secs(seconds));

        assert_eq!(series(&limited(7)), [7, 120, 240, 480, 3600, 3600]);
        assert_eq!(series(&limited(7200)), [7200; 6]);

        let failed = StopReason::Failed(String::new());
        assert_eq!(series(&failed), [30, 60, 120, 240, 300, 300]);
    }
}
