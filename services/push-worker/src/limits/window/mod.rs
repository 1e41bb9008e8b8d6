//! Adaptive concurrency: keeps this worker's copy of each subscription's window (README.md, "The
//! window"). All workers share the window through the database. Claims read it and start requests,
//! the recorder adds their results, and [`save`] writes the window back if it has changed.
//!
//! A *round* is a group of consecutive requests whose results are evaluated together (`rule.rs`).

mod rule;
#[cfg(test)]
mod tests;

pub use rule::RequestSample;

use crate::store;
use crate::work::list::WorkList;
use crate::work::window::{Window, WindowChange};
use hooks_core::event::delivery::SubscriptionId;
use hooks_postgres::{Pool, StoreError};
use parking_lot::Mutex;
use rule::WindowController;
use std::collections::{HashMap, HashSet};
use std::sync::Arc;
use std::time::{Duration, Instant};
use tokio::sync::Notify;
use tokio_util::sync::CancellationToken;

/// The windows of the subscriptions that this worker has claimed for. Cheap to clone.
#[derive(Debug, Clone, Default)]
pub struct Windows(Arc<WindowTable>);

#[derive(Debug, Default)]
struct WindowTable {
    entries: Mutex<HashMap<SubscriptionId, SharedWindowEntry>>,
    unsaved: Mutex<Vec<(SubscriptionId, SharedWindowEntry)>>,
    /// Wakes the task that saves windows.
    changed: Notify,
}

type SharedWindowEntry = Arc<Mutex<WindowEntry>>;

/// The window of one subscription.
#[derive(Debug)]
struct WindowEntry {
    controller: WindowController,
    /// The window in the database, as far as this worker knows. None if it must be read again.
    stored: Option<StoredWindow>,
    /// Whether the window is queued in `WindowTable::unsaved`, or is being written.
    is_saving: bool,
}

#[derive(Debug, Clone, Copy, Default)]
struct StoredWindow {
    window: Window,
    version: i64,
}

/// A window that is being written.
#[derive(Debug)]
struct UnsavedWindow {
    change: WindowChange,
    entry: SharedWindowEntry,
}

/// A request whose result a round is waiting for. If this is dropped without a result, the round no
/// longer waits for it.
#[derive(Debug)]
pub struct PendingSample {
    windows: Windows,
    subscription: SubscriptionId,
    entry: SharedWindowEntry,
    round: u64,
    sample: Option<RequestSample>,
}

impl UnsavedWindow {
    fn new(subscription: SubscriptionId, handle: &SharedWindowEntry) -> Self {
        let entry = handle.lock();
        let window = entry.controller.window();
        let stored = entry.stored.unwrap_or_default();

        // A new version makes other workers discard their unfinished rounds, so increment it only
        // if the size or the pause has changed.
        let needs_new_version = window.size != stored.window.size
            || window.backoff_until != stored.window.backoff_until;

        Self {
            change: WindowChange {
                subscription,
                window,
                version: stored.version,
                new_version: stored.version + i64::from(needs_new_version),
            },
            entry: handle.clone(),
        }
    }
}

impl Windows {
    /// Adopts the window that a claim has read under the lock of the cursor row, and returns how
    /// many requests may be open.
    ///
    /// A change that this worker has not written yet takes precedence over the stored window.
    pub fn limit(
        &self,
        subscription: &SubscriptionId,
        stored: Window,
        version: i64,
        max_in_flight: usize,
    ) -> usize {
        let handle = self.entry(subscription);
        let mut entry = handle.lock();
        let now = Instant::now();

        if !entry.is_saving {
            let known_version = entry.stored.map(|known| known.version);
            if known_version != Some(version) {
                entry.controller.discard_rounds();
            }
            entry.controller.adopt(stored, max_in_flight);
            entry.stored = Some(StoredWindow {
                window: entry.controller.window(),
                version,
            });
        }

        entry.controller.expire_baseline(now);
        self.note_change(subscription, &handle, &mut entry);

        let window = entry.controller.window();
        if window.is_paused(now) {
            0
        } else {
            window.size
        }
    }

    /// Returns the entry of a subscription, and creates it if there is none.
    fn entry(&self, subscription: &SubscriptionId) -> SharedWindowEntry {
        let mut entries = self.0.entries.lock();
        let handle = entries.entry(subscription.clone()).or_insert_with(|| {
            Arc::new(Mutex::new(WindowEntry {
                controller: WindowController::default(),
                stored: None,
                is_saving: false,
            }))
        });
        handle.clone()
    }

    /// Adds a request to the current round. `in_flight` counts the subscription's open requests in
    /// all workers, including those just claimed. Returns None for a subscription without a window.
    pub fn start(
        &self,
        subscription: &SubscriptionId,
        in_flight: usize,
        timeout: Duration,
    ) -> Option<PendingSample> {
        let entry = self.0.entries.lock().get(subscription)?.clone();
        let round = {
            let controller = &mut entry.lock().controller;
            let fills_window = in_flight >= controller.window().size;
            controller.start(fills_window, timeout)
        };

        Some(PendingSample {
            windows: self.clone(),
            subscription: subscription.clone(),
            entry,
            round,
            sample: None,
        })
    }

    /// Removes the window of an idle subscription from memory.
    pub fn forget(&self, subscription: &SubscriptionId) {
        self.0.entries.lock().remove(subscription);
    }

    /// Queues a window for saving if it differs from the stored one.
    fn note_change(
        &self,
        subscription: &SubscriptionId,
        handle: &SharedWindowEntry,
        entry: &mut WindowEntry,
    ) {
        let Some(stored) = entry.stored else {
            return;
        };
        if entry.is_saving || stored.window == entry.controller.window() {
            return;
        }

        entry.is_saving = true;
        self.0
            .unsaved
            .lock()
            .push((subscription.clone(), handle.clone()));
        self.0.changed.notify_one();
    }

    /// Takes the windows to write. The caller must call [`Self::finish_saving`] for each.
    fn take_unsaved(&self) -> Vec<UnsavedWindow> {
        let queue = std::mem::take(&mut *self.0.unsaved.lock());
        queue
            .into_iter()
            .map(|(subscription, handle)| UnsavedWindow::new(subscription, &handle))
            .collect()
    }

    /// Updates the entry of a window after a write, whether or not it succeeded. `written_ids` are
    /// the subscriptions whose change the database has accepted.
    fn finish_saving(&self, unsaved: &UnsavedWindow, written_ids: &HashSet<SubscriptionId>) {
        let change = &unsaved.change;
        let mut entry = unsaved.entry.lock();

        entry.is_saving = false;
        entry.stored = if written_ids.contains(&change.subscription) {
            Some(StoredWindow {
                window: change.window,
                version: change.new_version,
            })
        } else {
            // Another worker or an operator may have changed the window first. The next claim
            // adopts the stored window, and discards the unfinished rounds.
            None
        };

        // The window may have changed again meanwhile.
        self.note_change(&change.subscription, &unsaved.entry, &mut entry);
    }
}

impl PendingSample {
    /// Adds the request's result to its round. That happens in `drop`, when this method returns.
    pub fn finish(mut self, sample: RequestSample) {
        self.sample = Some(sample);
    }
}

impl Drop for PendingSample {
    fn drop(&mut self) {
        let mut entry = self.entry.lock();
        entry
            .controller
            .finish(self.round, self.sample, Instant::now());
        self.windows
            .note_change(&self.subscription, &self.entry, &mut entry);
    }
}

/// Writes changed windows until shutdown. This is a separate task, because a write can have to wait
/// for a cursor row that an operator has locked.
pub async fn save(windows: Windows, pool: Pool, work: Arc<WorkList>, shutdown: CancellationToken) {
    loop {
        tokio::select! {
            () = windows.0.changed.notified() => {}
            () = shutdown.cancelled() => return,
        }

        let batch = windows.take_unsaved();
        let written_ids = write(&pool, &batch).await.unwrap_or_else(|error| {
            log::warn!("cannot store the windows of subscriptions: {error}");
            HashSet::new()
        });

        for unsaved in &batch {
            windows.finish_saving(unsaved, &written_ids);

            // A new size, or the end of a pause, may allow more requests.
            let change = &unsaved.change;
            if change.new_version > change.version {
                let resume_at = change.window.backoff_until.unwrap_or_else(Instant::now);
                work.add_at(&change.subscription, resume_at);
            }
        }
    }
}

async fn write(
    pool: &Pool,
    batch: &[UnsavedWindow],
) -> Result<HashSet<SubscriptionId>, StoreError> {
    let changes: Vec<&WindowChange> = batch.iter().map(|unsaved| &unsaved.change).collect();
    let connection = pool.get().await?;
    Ok(store::save_windows(&connection, &changes).await?)
}
