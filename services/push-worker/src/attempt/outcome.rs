//! Decides the next step of a delivery from the outcome of its attempt (README.md, "Outcomes").
//!
//! # Invariant: failures are isolated
//!
//! A delivery that cannot be sent (invalid URL, header that cannot be encoded, blocked address,
//! failing script, panic) affects no other delivery. Its failure counts as an attempt only if a
//! request may have been sent, which is the case after a panic. Failed name resolution and refused
//! connections also count as attempts, because the relay tried to reach the receiver. If the
//! database rejects a result's error message, response or URL, the result is stored without them.

use crate::attempt::backoff;
use crate::work::verdict::Verdict;
use hooks_core::event::delivery::FailureReason;
use hooks_push_api::{Outcome, RetrySchedule};
use std::time::Duration;

/// Decides whether the delivery is complete, will be retried or is given up. `budget_used` counts
/// the attempts and unsent failures of its current retry cycle, including this one.
pub fn judge(
    outcome: Outcome,
    schedule: &RetrySchedule,
    budget_used: u32,
    retry_after: Option<Duration>,
) -> Verdict {
    match outcome {
        Outcome::Succeeded => Verdict::Delivered,
        Outcome::Gone => Verdict::Failed(FailureReason::Gone),
        Outcome::HttpError
        | Outcome::Timeout
        | Outcome::NetworkError
        | Outcome::NotAllowed
        | Outcome::Unsendable => match backoff::wait(schedule, budget_used, retry_after) {
            Some((wait, reason)) => Verdict::Retry(wait, reason),
            None => Verdict::Failed(FailureReason::Exhausted),
        },
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_2xx_and_410_are_not_http_errors() {
        for status in [200, 201, 204, 299] {
            assert_eq!(Outcome::from_status(status), Outcome::Succeeded);
        }
        assert_eq!(Outcome::from_status(410), Outcome::Gone);
        for status in [301, 302, 400, 401, 404, 408, 425, 429, 500, 503, 599] {
            assert_eq!(Outcome::from_status(status), Outcome::HttpError);
        }
    }

    #[test]
    fn failures_are_retried_until_the_schedule_ends() {
        let schedule = RetrySchedule::default();

        assert_eq!(
            judge(Outcome::Succeeded, &schedule, 10, None),
            Verdict::Delivered
        );
        assert_eq!(
            judge(Outcome::Gone, &schedule, 1, None),
            Verdict::Failed(FailureReason::Gone)
        );

        for outcome in [
            Outcome::HttpError,
            Outcome::Timeout,
            Outcome::NotAllowed,
            Outcome::Unsendable,
        ] {
            assert!(matches!(
                judge(outcome, &schedule, 9, None),
                Verdict::Retry(..)
            ));
            assert_eq!(
                judge(outcome, &schedule, 10, None),
                Verdict::Failed(FailureReason::Exhausted)
            );
        }
    }
}
