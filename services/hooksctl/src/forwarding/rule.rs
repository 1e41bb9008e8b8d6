//! Decides what to do after an attempt. Retries are brief, because one event must not delay the
//! others for long. After an outage, for example, an application rejects events with old
//! signatures, however often they are sent.

use super::{Attempt, AttemptResult};
use crate::client::receiver::TargetError;
use std::time::Duration;

/// Limits for an event that the target cannot process now: the number of attempts, and the time for
/// all of them.
const MAX_ATTEMPTS: u32 = 3;
const RETRY_PERIOD: Duration = Duration::from_secs(10);

/// The pause after the target has closed the connection without a response.
const CLOSED_PAUSE: Duration = Duration::from_millis(500);
/// The pauses after a 5xx. With them, three attempts fit into [`RETRY_PERIOD`].
const FIRST_5XX_PAUSE: Duration = Duration::from_secs(2);
const LATER_5XX_PAUSE: Duration = Duration::from_secs(5);

/// What to do after an attempt.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum NextStep {
    /// The event is delivered.
    Done,
    /// The `--transform` script has cancelled the event: continue with the next one.
    Cancelled,
    /// The target is down: send the event as soon as it is up.
    Wait,
    /// Try again this long after the last attempt began.
    Retry(Duration),
    /// Skip the event and continue with the next one.
    Skip,
    /// End the command.
    Stop,
}

impl NextStep {
    /// The outcome in JSON output.
    pub fn word(self) -> &'static str {
        match self {
            NextStep::Done => "delivered",
            NextStep::Cancelled => "cancelled",
            NextStep::Wait | NextStep::Retry(_) => "retrying",
            NextStep::Skip => "given_up",
            NextStep::Stop => "failed",
        }
    }
}

/// Decides how often to send an event that gets a 5xx, or whose connection is closed.
#[derive(Debug, Clone, Copy, Default)]
pub struct RetryRule {
    /// The value of `--max-attempts`, which replaces the default limits. 0 retries forever.
    pub max_attempts: Option<u32>,
}

impl RetryRule {
    /// No retries.
    pub const ONCE: Self = Self {
        max_attempts: Some(1),
    };

    /// Decides what follows an attempt. `since_first` is the time since the first attempt began.
    pub fn next(self, attempt: &Attempt, since_first: Duration) -> NextStep {
        match &attempt.outcome {
            AttemptResult::Delivered(_) => NextStep::Done,
            AttemptResult::Cancelled => NextStep::Cancelled,
            AttemptResult::Unsendable(_) => NextStep::Skip,
            AttemptResult::Rejected(response) if response.head.status >= 500 => {
                self.after_5xx(attempt.number, since_first)
            }
            // The event itself may have crashed the application.
            AttemptResult::NoResponse(TargetError::Closed(_)) => {
                self.retry_or_skip(attempt.number, since_first, CLOSED_PAUSE)
            }
            AttemptResult::NoResponse(error) if error.is_unsent() => NextStep::Wait,
            // Either the application has rejected the event on purpose, or it has the request and
            // is still working on it, for example at a breakpoint. A retry helps in neither case.
            AttemptResult::Rejected(_) | AttemptResult::NoResponse(_) => NextStep::Skip,
        }
    }

    fn after_5xx(self, number: u32, since_first: Duration) -> NextStep {
        let pause = if number == 1 {
            FIRST_5XX_PAUSE
        } else {
            LATER_5XX_PAUSE
        };
        self.retry_or_skip(number, since_first, pause)
    }

    fn retry_or_skip(self, number: u32, since_first: Duration, pause: Duration) -> NextStep {
        let may_retry = match self.max_attempts {
            None => number < MAX_ATTEMPTS && since_first < RETRY_PERIOD,
            Some(max_attempts) => max_attempts == 0 || number < max_attempts,
        };

        if may_retry {
            NextStep::Retry(pause)
        } else {
            NextStep::Skip
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn step_after_an_hour(max_attempts: u32, number: u32) -> NextStep {
        let rule = RetryRule {
            max_attempts: Some(max_attempts),
        };
        rule.after_5xx(number, Duration::from_secs(3600))
    }

    #[test]
    fn event_with_5xx_is_tried_three_times_within_ten_seconds() {
        let rule = RetryRule::default();
        let seconds = Duration::from_secs;

        assert_eq!(rule.after_5xx(1, seconds(0)), NextStep::Retry(seconds(2)));
        assert_eq!(rule.after_5xx(2, seconds(2)), NextStep::Retry(seconds(5)));
        assert_eq!(rule.after_5xx(3, seconds(7)), NextStep::Skip);
        assert_eq!(rule.after_5xx(1, seconds(10)), NextStep::Skip);
    }

    #[test]
    fn max_attempts_replaces_the_limits_and_0_retries_forever() {
        let retry = NextStep::Retry(Duration::from_secs(5));

        assert_eq!(step_after_an_hour(1, 1), NextStep::Skip);
        assert_eq!(step_after_an_hour(5, 4), retry);
        assert_eq!(step_after_an_hour(5, 5), NextStep::Skip);
        assert_eq!(step_after_an_hour(0, u32::MAX), retry);
    }
}
