//! Determines when to retry a delivery, from the schedule, jitter and `Retry-After`.

use hooks_push_api::{DueReason, RetrySchedule};
use rand::RngExt as _;
use std::time::Duration;

/// The longest wait that a receiver can request.
pub const MAX_RETRY_AFTER: Duration = Duration::from_secs(24 * 3600);
/// The jitter, as a fraction of the wait. It spreads the retries of deliveries that failed
/// together.
const JITTER: f64 = 0.1;

/// Returns how long to wait before the next retry, or None if the delivery has no retries left.
/// `budget_used` is how often it has failed in its current retry cycle. `Retry-After` can lengthen
/// the wait, but not shorten it.
pub fn wait(
    schedule: &RetrySchedule,
    budget_used: u32,
    retry_after: Option<Duration>,
) -> Option<(Duration, DueReason)> {
    let base_wait = schedule.wait_after(budget_used)?;
    let jitter = rand::rng().random_range(-JITTER..=JITTER);
    let scheduled_wait = base_wait.mul_f64(1.0 + jitter);

    let requested_wait = retry_after.unwrap_or_default().min(MAX_RETRY_AFTER);
    if requested_wait > scheduled_wait {
        Some((requested_wait, DueReason::RetryAfter))
    } else {
        Some((scheduled_wait, DueReason::Schedule))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn waits_follow_the_schedule_with_ten_percent_jitter() {
        let schedule = RetrySchedule::default();

        for (index, expected) in schedule.waits().iter().enumerate() {
            for _ in 0..50 {
                let (wait, reason) = wait(&schedule, index as u32 + 1, None).expect("an allowance");
                assert!(
                    wait >= expected.mul_f64(0.899) && wait <= expected.mul_f64(1.101),
                    "{wait:?}"
                );
                assert_eq!(reason, DueReason::Schedule);
            }
        }

        assert_eq!(wait(&schedule, schedule.max_attempts(), None), None);
        assert_eq!(wait(&schedule, u32::MAX, Some(Duration::MAX)), None);
    }

    #[test]
    fn default_schedule_lasts_almost_two_days() {
        let total: Duration = RetrySchedule::default().waits().iter().sum();
        let hours = total.as_secs() / 3600;

        assert!((44..=48).contains(&hours), "{hours} hours");
        assert_eq!(RetrySchedule::default().max_attempts(), 10);
    }

    #[test]
    fn retry_after_only_lengthens_the_wait_up_to_a_day() {
        let schedule = RetrySchedule::default();
        let retry_after =
            |seconds| wait(&schedule, 1, Some(Duration::from_secs(seconds))).expect("an allowance");

        assert_eq!(
            retry_after(120),
            (Duration::from_secs(120), DueReason::RetryAfter)
        );
        assert_eq!(
            retry_after(99_999_999),
            (MAX_RETRY_AFTER, DueReason::RetryAfter)
        );
        assert_eq!(retry_after(1).1, DueReason::Schedule);
    }
}
