//! Decides what to do after an attempt. One event must not hold back the others for long: an application that was down
//! for a while rejects old signatures, however often they are sent.

use super::{Attempt, AttemptResult};
use crate::client::receiver::TargetError;
use std::time::Duration;

/// Limits for an event that the target cannot process now: the number of attempts, and the time for all of them.
const MAX_ATTEMPTS: u32 = 3;
const RETRY_PERIOD: Duration = Duration::from_secs(10);

/// The pause after the target has closed the connection without a response.
const CLOSED_PAUSE: Duration = Duration::from_millis(500);

/// What to do after an attempt.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Next {
    /// The event is delivered.
    Done,
    /// The script has cancelled the event: continue with the next one.
    Cancelled,
    /// Nothing is listening: send the event as soon as something is.
    Wait,
    /// Try again this long after the last attempt began.
    Retry(Duration),
    /// Skip the event and continue with the next one.
    Skip,
    /// End the command.
    Stop,
}

impl Next {
    /// The outcome in JSON output.
    pub fn word(self) -> &'static str {
        match self {
            Next::Done => "delivered",
            Next::Cancelled => "cancelled",
            Next::Wait | Next::Retry(_) => "retrying",
            Next::Skip => "given_up",
            Next::Stop => "failed",
        }
    }
}

/// How often to send an event that gets a 5xx. `--max-attempts 0` retries forever.
#[derive(Debug, Clone, Copy, Default)]
pub struct Rule {
    pub max_attempts: Option<u32>,
}

impl Rule {
    /// A replayed event is sent only once.
    pub const ONCE: Self = Self {
        max_attempts: Some(1),
    };

    /// `since_first` is the time since the first attempt began.
    pub fn next(self, attempt: &Attempt, since_first: Duration) -> Next {
        match &attempt.outcome {
            AttemptResult::Delivered(_) => Next::Done,
            AttemptResult::Cancelled => Next::Cancelled,
            AttemptResult::Unsendable(_) => Next::Skip,
            AttemptResult::Rejected(response) if response.head.status >= 500 => {
                self.after_5xx(attempt.number, since_first)
            }
            // The event itself may have crashed the application.
            AttemptResult::NoResponse(TargetError::Closed(_)) => {
                self.again(attempt.number, since_first, CLOSED_PAUSE)
            }
            AttemptResult::NoResponse(error) if error.is_unsent() => Next::Wait,
            // The application has decided, or it has the request and needs time, for example at a breakpoint.
            AttemptResult::Rejected(_) | AttemptResult::NoResponse(_) => Next::Skip,
        }
    }

    fn after_5xx(self, number: u32, since_first: Duration) -> Next {
        self.again(
            number,
            since_first,
            Duration::from_secs(if number == 1 { 2 } else { 5 }),
        )
    }

    fn again(self, number: u32, since_first: Duration, pause: Duration) -> Next {
        let again = match self.max_attempts {
            None => number < MAX_ATTEMPTS && since_first < RETRY_PERIOD,
            Some(max_attempts) => max_attempts == 0 || number < max_attempts,
        };
        if again {
            Next::Retry(pause)
        } else {
            Next::Skip
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn event_with_5xx_is_tried_three_times_within_ten_seconds() {
        let rule = Rule::default();
        let seconds = Duration::from_secs;
        assert_eq!(rule.after_5xx(1, seconds(0)), Next::Retry(seconds(2)));
        assert_eq!(rule.after_5xx(2, seconds(2)), Next::Retry(seconds(5)));
        assert_eq!(rule.after_5xx(3, seconds(7)), Next::Skip);
        assert_eq!(rule.after_5xx(1, seconds(10)), Next::Skip);
    }

    #[test]
    fn max_attempts_replaces_the_limits_and_0_retries_forever() {
        let next = |limit, number| {
            Rule {
                max_attempts: Some(limit),
            }
            .after_5xx(number, Duration::from_secs(3600))
        };
        assert_eq!(next(1, 1), Next::Skip);
        assert_eq!(next(5, 4), Next::Retry(Duration::from_secs(5)));
        assert_eq!(next(5, 5), Next::Skip);
        assert_eq!(next(0, u32::MAX), Next::Retry(Duration::from_secs(5)));
    }
}
