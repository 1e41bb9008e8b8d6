//! Compares clocks. Signatures contain a time, and ingest, the database and this machine each use their own clock.

use super::finding::Finding;
use std::time::Instant;
use time::OffsetDateTime;

/// Smaller differences, in seconds, are ignored.
const WARNING_SECONDS: f64 = 2.0;
/// From this difference on, the strictest schemes reject genuine webhooks.
const BAD_SECONDS: f64 = 60.0;

/// Compares another clock with this machine's. The request was sent at `sent_at` and the response has just arrived, so
/// the other clock was read about halfway in between.
pub fn compare(
    name: &'static str,
    whose: &str,
    there: OffsetDateTime,
    sent_at: Instant,
) -> Finding {
    let here = OffsetDateTime::now_utc() - sent_at.elapsed() / 2;
    judge(name, whose, (there - here).as_seconds_f64())
}

fn judge(name: &'static str, whose: &str, apart: f64) -> Finding {
    let direction = if apart < 0.0 { "behind" } else { "ahead of" };
    let detail = format!(
        "{whose} clock is {:.2} s {direction} this machine's",
        apart.abs()
    );
    let remedy = "let both machines follow a time server";
    match apart.abs() {
        small if small < WARNING_SECONDS && name == "clock" => {
            Finding::good(name, detail).brief("clock in step")
        }
        small if small < WARNING_SECONDS => Finding::good(name, detail),
        large if large < BAD_SECONDS => Finding::warning(name, format!("{detail}; {remedy}")),
        _ => Finding::bad(
            name,
            format!(
                "{detail}: genuine webhooks are rejected as too old or from the future; {remedy}"
            ),
        ),
    }
}

#[cfg(test)]
mod tests {
    use super::super::finding::State;
    use super::*;

    #[test]
    fn finding_depends_on_the_clock_difference() {
        for (apart, state) in [
            (0.4, State::Good),
            (-30.0, State::Warning),
            (-3600.0, State::Bad),
            (3600.0, State::Bad),
        ] {
            assert_eq!(judge("clock", "ingest's", apart).state, state, "{apart}");
        }
    }
}
