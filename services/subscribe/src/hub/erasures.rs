//! Keeps erased or lost events from being sent from memory. The hub polls the log's revision,
//! which changes with every erasure and every restart of the database, and then reloads all feeds.
//! Listeners pause while the revision cannot be read.

use super::Hub;
use hooks_core::db::revision::LogRevision;
use hooks_postgres::StoreError;
use std::sync::Arc;
use std::time::{Duration, Instant};

/// How often to check for erasures. This also limits how often a long series of erasures reloads
/// the feeds.
const POLL_INTERVAL: Duration = Duration::from_secs(1);
/// How long after a check events may be sent from memory. An erasure must take effect within five
/// seconds (stream.md).
const VALID_FOR: Duration = Duration::from_secs(4);

/// The newest check for erasures. All events in memory were read after the change that set
/// `revision`.
#[derive(Debug, Clone, Copy)]
pub(super) struct ErasureCheck {
    revision: LogRevision,
    /// A time before the revision was read.
    began: Instant,
}

impl ErasureCheck {
    fn is_valid(self) -> bool {
        self.began.elapsed() < VALID_FOR
    }
}

impl Hub {
    /// Whether events in memory may be sent now. If not, the feeds wake their listeners once
    /// sending is allowed again.
    pub fn may_send(&self) -> bool {
        self.erasure_check
            .read()
            .is_some_and(ErasureCheck::is_valid)
    }

    /// Checks for erasures now, so that a new listener gets no event that was erased before it
    /// connected.
    pub async fn check_erasures(&self) -> Result<(), StoreError> {
        let began = Instant::now();
        let revision = self
            .database
            .run(async move |connection| LogRevision::read(&connection).await)
            .await?;

        self.apply_check(ErasureCheck { revision, began });
        Ok(())
    }

    /// Polls the revision while any feed is active. Never returns.
    pub(super) async fn watch_erasures(self: Arc<Self>) {
        loop {
            tokio::time::sleep(POLL_INTERVAL).await;
            if self.active_sources().is_empty() {
                continue;
            }

            let connection = self.pinned.connection().await;
            let began = Instant::now();
            let reading = LogRevision::read(&connection);
            if let Some(revision) = self.pinned.run(&connection, reading).await {
                self.apply_check(ErasureCheck { revision, began });
            }
        }
    }

    /// Records a check. Reloads all feeds if the revision has changed, and wakes paused listeners.
    fn apply_check(&self, check: ErasureCheck) {
        // Listeners wait for this lock, so none sees the new check together with old events.
        let mut last = self.erasure_check.write();
        let is_same_revision = last.is_some_and(|last| last.revision == check.revision);
        if !is_same_revision {
            for feed in self.feeds.read().values() {
                feed.reload();
            }
        }

        // Checks run concurrently, so a newer one may have finished first.
        let were_paused = !last.is_some_and(ErasureCheck::is_valid);
        let is_outdated = is_same_revision && last.is_some_and(|last| last.began > check.began);
        if !is_outdated {
            *last = Some(check);
        }

        if were_paused {
            for feed in self.feeds.read().values() {
                feed.wake_listeners();
            }
        }
    }
}
