//! Compares clocks. Signatures contain a time, and ingest, the database and this machine each use
//! their own clock.

use super::check_result::CheckResult;
use std::time::Instant;
use time::OffsetDateTime;

/// Smaller differences, in seconds, are ignored.
const WARNING_SECONDS: f64 = 2.0;
/// At this difference in seconds or more, the strictest schemes reject genuine webhooks.
const BAD_SECONDS: f64 = 60.0;
const DATABASE_CLOCK_CHECK: &str = "clock";

/// Advice for when the database's clock was set back. That delays retries, because each retry is
/// due at a stored time.
pub const STALLED_DELIVERIES: &str = "If that clock was set back, waiting deliveries are late by as \
    much; send them now with `hooksctl deliveries retry --subscription NAME`. With \
    `debounce`, also give it the name of each event that waits for newer ones";

/// Compares another clock with this machine's. The request was sent at `sent_at` and the response
/// has just arrived, so the other clock was read about halfway in between.
pub fn compare(
    name: &'static str,
    whose: &str,
    remote_time: OffsetDateTime,
    sent_at: Instant,
) -> CheckResult {
    let local_time = OffsetDateTime::now_utc() - sent_at.elapsed() / 2;
    judge(name, whose, (remote_time - local_time).as_seconds_f64())
}

fn judge(name: &'static str, whose: &str, seconds_ahead: f64) -> CheckResult {
    let direction = if seconds_ahead < 0.0 {
        "behind"
    } else {
        "ahead of"
    };
    let difference = seconds_ahead.abs();
    let detail = format!("{whose} clock is {difference:.2} s {direction} this machine's");
    let remedy = "let both machines follow a time server";

    if difference < WARNING_SECONDS {
        let result = CheckResult::good(name, detail);
        // The summary mentions only the database's clock.
        if name == DATABASE_CLOCK_CHECK {
            return result.brief("clock in step");
        }
        return result;
    }
    if difference < BAD_SECONDS {
        return CheckResult::warning(name, format!("{detail}; {remedy}"));
    }

    let effect = "genuine webhooks are rejected as too old or from the future";
    let mut message = format!("{detail}: {effect}; {remedy}");
    if name == DATABASE_CLOCK_CHECK && seconds_ahead < 0.0 {
        message = format!("{message}. {STALLED_DELIVERIES}");
    }
    CheckResult::bad(name, message)
}

#[cfg(test)]
mod tests {
    use super::super::check_result::CheckState;
    use super::*;

    #[test]
    fn result_depends_on_the_clock_difference() {
        for (seconds_ahead, state) in [
            (0.4, CheckState::Good),
            (-30.0, CheckState::Warning),
            (-3600.0, CheckState::Bad),
            (3600.0, CheckState::Bad),
        ] {
            assert_eq!(
                judge("clock", "ingest's", seconds_ahead).state,
                state,
                "{seconds_ahead}"
            );
        }
    }
}
