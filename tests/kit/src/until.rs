//! Waiting for a condition.

use std::fmt::Debug;
use std::time::{Duration, Instant};

/// How long a test waits for anything. It is longer than any step takes on a busy machine. To show
/// that a service doesn't wait for one of its own deadlines, make that deadline longer than this.
pub const TIMEOUT: Duration = Duration::from_secs(60);

/// The first pause between probes. Each later pause is longer, up to [`MAX_PAUSE`].
const FIRST_PAUSE: Duration = Duration::from_millis(1);
/// The longest pause between cheap probes. It delays no test noticeably, and takes little CPU time.
const MAX_PAUSE: Duration = Duration::from_millis(50);
/// A probe that starts a process or opens a connection is expensive, so the pause after it is this
/// many times as long as the probe. That leaves the CPU to the work that the test waits for.
const PAUSE_PER_PROBE: u32 = 3;
/// Even that pause is at most this fraction of the patience, which is 0.5 s of [`TIMEOUT`].
const MIN_PROBES: u32 = 120;
/// How many times its `patience` [`until_done`] waits in all. This ends work that never finishes.
const MAX_PATIENCES: u32 = 10;

/// The result of one probe: the expected value, or a description of what it saw instead.
pub trait Observation {
    /// The expected value.
    type Value;

    /// Returns the expected value.
    ///
    /// # Errors
    /// If the probe saw something else. [`until`] shows that text at the deadline.
    fn into_result(self) -> Result<Self::Value, String>;
}

impl<T> Observation for Option<T> {
    type Value = T;
    fn into_result(self) -> Result<T, String> {
        self.ok_or_else(|| "nothing".into())
    }
}

impl<T, E: Debug> Observation for Result<T, E> {
    type Value = T;
    fn into_result(self) -> Result<T, String> {
        self.map_err(|error| format!("{error:?}"))
    }
}

impl Observation for bool {
    type Value = ();
    fn into_result(self) -> Result<(), String> {
        if self { Ok(()) } else { Err("false".into()) }
    }
}

/// Calls `probe` until it returns a value (`Some`, `Ok` or `true`), and returns that value. Panics
/// after `deadline`, also if a probe hangs. The message contains `what` and the result of the last
/// probe.
///
/// The probe can only borrow its environment (`async || …`). To change a variable, put it in a
/// `Cell`, a lock or an atomic.
pub async fn until<S: Observation, F>(
    deadline: Duration,
    what: &str,
    probe: impl FnMut() -> F,
) -> S::Value
where
    F: Future<Output = S>,
{
    wait(deadline, deadline, what, probe).await
}

/// Like [`until`], for work in many steps, which a busy machine can slow down by any factor. It
/// panics if the probe's result has not changed for `patience`, so let the probe count the steps.
pub async fn until_done<S: Observation, F>(
    patience: Duration,
    what: &str,
    probe: impl FnMut() -> F,
) -> S::Value
where
    F: Future<Output = S>,
{
    wait(patience, patience * MAX_PATIENCES, what, probe).await
}

/// Waits for `patience` after the last change of the probe's result, but at most for `limit`.
async fn wait<S: Observation, F>(
    patience: Duration,
    limit: Duration,
    what: &str,
    mut probe: impl FnMut() -> F,
) -> S::Value
where
    F: Future<Output = S>,
{
    let start = Instant::now();
    let mut deadline = patience;
    let mut pause = FIRST_PAUSE;
    let mut last = String::from("no probe finished");

    loop {
        let probed_at = Instant::now();
        let time_left = deadline.saturating_sub(start.elapsed());
        let Ok(observation) = tokio::time::timeout(time_left, probe()).await else {
            panic!("waited {deadline:?} for {what}; the last probe hung; seen before: {last}")
        };
        let description = match observation.into_result() {
            Ok(value) => return value,
            Err(description) => description,
        };

        if description != last {
            deadline = limit.min(start.elapsed() + patience);
            last = description;
        }

        let rest = (probed_at.elapsed() * PAUSE_PER_PROBE).min(patience / MIN_PROBES);
        let sleep = pause.max(rest);
        if start.elapsed() + sleep >= deadline {
            panic!("waited {deadline:?} for {what}; last seen: {last}");
        }

        tokio::time::sleep(sleep).await;
        pause = (pause * 3 / 2).min(MAX_PAUSE);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn until_returns_the_first_value() {
        let calls = std::cell::Cell::new(0);

        let value = until(Duration::from_secs(5), "three calls", async || {
            calls.set(calls.get() + 1);
            if calls.get() == 3 {
                Some(calls.get())
            } else {
                None
            }
        })
        .await;

        assert_eq!(value, 3);
    }

    #[tokio::test]
    #[should_panic(expected = "waited 20ms for a miracle; last seen: \"still 7\"")]
    async fn timeout_message_contains_the_last_result() {
        until(Duration::from_millis(20), "a miracle", async || {
            Err::<(), _>("still 7")
        })
        .await;
    }

    #[tokio::test]
    async fn until_done_outlasts_its_patience_while_the_work_advances() {
        let patience = Duration::from_secs(1);
        let start = Instant::now();

        until_done(patience, "slow work", async || {
            let elapsed = start.elapsed();
            if elapsed > 2 * patience {
                Ok(())
            } else {
                Err(elapsed)
            }
        })
        .await;
    }

    /// The pauses before the twentieth probe add up to five times the patience.
    #[tokio::test]
    #[should_panic(expected = "last seen: false")]
    async fn until_done_fails_when_the_work_stops() {
        let probes = std::cell::Cell::new(0);

        until_done(Duration::from_millis(100), "stuck work", async || {
            probes.set(probes.get() + 1);
            probes.get() == 20
        })
        .await;
    }

    /// Compiles only if the future is `Send`.
    #[tokio::test]
    async fn until_can_run_in_a_spawned_task() {
        let count = std::sync::Arc::new(std::sync::atomic::AtomicUsize::new(0));

        let waiting = tokio::spawn(async move {
            until(Duration::from_secs(5), "a number", async || {
                tokio::task::yield_now().await;
                count.fetch_add(1, std::sync::atomic::Ordering::SeqCst) > 2
            })
            .await;
        });

        waiting.await.expect("it is there");
    }

    #[tokio::test]
    #[should_panic(expected = "the last probe hung")]
    async fn hanging_probe_times_out() {
        until(Duration::from_millis(20), "it", async || {
            std::future::pending::<()>().await;
            true
        })
        .await;
    }
}
