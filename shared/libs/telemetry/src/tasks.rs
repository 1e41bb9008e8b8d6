//! What happens when a long-lived task panics: it restarts, or its service stops.
//!
//! Tokio alone would end only the task, and the service would stay ready without doing its work.

use futures_util::FutureExt as _;
use std::panic::AssertUnwindSafe;
use std::time::Duration;
use tokio::sync::watch;
use tokio::task::JoinHandle;
use tokio_util::sync::CancellationToken;

/// The pause before a restart. It keeps a task that always panics from flooding the log.
const RESTART_DELAY: Duration = Duration::from_secs(1);

/// Runs `task` until it returns, and starts it again after each panic.
///
/// Use this if the service can work without the task for a while, and may lose the task's
/// unfinished work.
pub async fn restarting(name: &'static str, mut task: impl AsyncFnMut()) {
    while AssertUnwindSafe(task()).catch_unwind().await.is_err() {
        log::error!("the task `{name}` has panicked and will restart; please report this bug");
        tokio::time::sleep(RESTART_DELAY).await;
    }
}

/// Watches the tasks without which a service cannot work. Cheap to clone.
///
/// If such a task ends while the service runs, the service stops as after SIGTERM and exits with 1.
#[derive(Debug, Clone, Default)]
pub struct EssentialTasks {
    ended: watch::Sender<Option<&'static str>>,
}

impl EssentialTasks {
    /// Starts a task that must run until the service stops.
    pub fn spawn(
        &self,
        name: &'static str,
        task: impl Future<Output = ()> + Send + 'static,
    ) -> JoinHandle<()> {
        tokio::spawn(self.clone().run(name, task))
    }

    /// Like [`Self::spawn`], for an endless task that can simply be dropped at shutdown.
    pub fn spawn_until(
        &self,
        name: &'static str,
        shutdown: &CancellationToken,
        task: impl Future<Output = ()> + Send + 'static,
    ) {
        let shutdown = shutdown.clone();
        self.spawn(name, async move {
            shutdown.run_until_cancelled(task).await;
        });
    }

    /// Like [`Self::spawn`], but runs `task` within the calling task.
    pub async fn run(self, name: &'static str, task: impl Future<Output = ()>) {
        let has_panicked = AssertUnwindSafe(task).catch_unwind().await.is_err();

        // A panic closes the task's channels, so tasks that read them may end and get here first.
        // The task that panicked is the cause, so its name replaces theirs.
        self.ended.send_modify(|ended| {
            if has_panicked || ended.is_none() {
                *ended = Some(name);
            }
        });
    }

    /// Waits until a task has ended, and returns its name.
    pub async fn ended(&self) -> &'static str {
        let mut changes = self.ended.subscribe();
        loop {
            if let Some(name) = *changes.borrow_and_update() {
                return name;
            }

            // This cannot fail, because `self` owns a sender.
            let _ = changes.changed().await;
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn task_restarts_after_a_panic_but_not_after_it_returns() {
        let mut starts = 0;

        restarting("test", async || {
            starts += 1;
            assert!(starts > 1, "a deliberate panic");
        })
        .await;

        assert_eq!(starts, 2);
    }

    #[tokio::test]
    async fn any_end_is_noticed_and_a_panic_is_named_as_the_cause() {
        let tasks = EssentialTasks::default();
        assert_eq!(tasks.ended().now_or_never(), None);

        tasks.clone().run("first", async {}).await;
        assert_eq!(tasks.ended().await, "first");

        tasks.clone().run("cause", async { panic!() }).await;
        tasks.clone().run("last", async {}).await;
        assert_eq!(tasks.ended().await, "cause");
    }
}
