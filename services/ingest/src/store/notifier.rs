//! Sends NOTIFYs, never in the transaction that stores events. A transaction with a NOTIFY holds a
//! cluster-wide lock until its commit is flushed (ADR 2).
//!
//! A background task coalesces them on a separate connection. An idle lane saves a round trip: it
//! sends its NOTIFY directly behind the batch, and needs the task only if that fails.

use super::NOTIFY_BEHIND;
use futures_util::future::poll_immediate;
use hooks_core::db::{
    CHANNEL, Connection, ConnectionOptions, ReconnectingConnection, StoreError, Target, describe,
    notify,
};
use hooks_core::query;
use hooks_core::tasks::restarting;
use hooks_core::timing::backoff::ReconnectBackoff;
use parking_lot::Mutex;
use std::collections::BTreeSet;
use std::sync::{Arc, Weak};
use std::time::Duration;
use tokio::sync::Notify;
use tokio::time::{Instant, timeout};
use tokio_postgres::Error;

/// A longer list of names is replaced by `*`. PostgreSQL's limit is 7,999 bytes.
const MAX_PAYLOAD_BYTES: usize = 7_000;
/// The pause after each NOTIFY. If more events arrive within it, ingest is under load.
const SHORT_INTERVAL: Duration = Duration::from_millis(1);
/// The time between two NOTIFYs under load.
const LOAD_INTERVAL: Duration = Duration::from_millis(10);
/// How often the idle task checks whether the notifier was dropped.
const IDLE_INTERVAL: Duration = Duration::from_secs(1);
/// How long only the task sends, after a NOTIFY behind a batch has failed. The cause is usually
/// another application that keeps notifying, and PostgreSQL logs each failure.
const PAUSE_AFTER_FAILURE: Duration = Duration::from_secs(60);

/// Collects names of sources. A background task sends them immediately, but under load at most once
/// every 10 ms.
#[derive(Debug, Clone, Default)]
pub struct Notifier(Arc<PendingSources>);

#[derive(Debug, Default)]
struct PendingSources {
    pending: Mutex<BTreeSet<String>>,
    wake: Notify,
    /// When a NOTIFY behind a batch last failed.
    failed_behind_at: Mutex<Option<Instant>>,
}

impl Notifier {
    /// Starts the background task. It ends when the last clone of the notifier is dropped.
    pub fn start(target: Target, application_name: &'static str) -> Self {
        let notifier = Notifier::default();
        let options = ConnectionOptions::service(application_name);

        let pending = Arc::downgrade(&notifier.0);
        tokio::spawn(restarting("NOTIFY", async move || {
            let database = ReconnectingConnection::new(target.clone(), options);
            keep_sending(pending.clone(), database).await;
        }));
        notifier
    }

    /// Notifies readers that these sources have new events.
    pub fn sources<'a>(&self, names: impl IntoIterator<Item = &'a str>) {
        let mut pending = self.0.lock();
        for name in names {
            if !pending.contains(name) {
                pending.insert(name.to_owned());
            }
        }
        drop(pending);

        self.0.wake.notify_one();
    }

    /// Whether a lane that has been idle for this long should use [`Self::notify_behind`]. Under
    /// load, one NOTIFY for several batches costs less.
    pub fn should_notify_behind(&self, idle_time: Duration) -> bool {
        let failed_at = *self.0.failed_behind_at.lock();
        let is_paused = failed_at.is_some_and(|at| at.elapsed() < PAUSE_AFTER_FAILURE);
        idle_time >= LOAD_INTERVAL && !is_paused
    }

    /// Runs `append`, and sends a NOTIFY for `sources` directly behind it. Returns as soon as
    /// `append` has ended.
    ///
    /// `append` must send a whole transaction on `connection` when it is first polled. Readers are
    /// notified even if it stores nothing, which only costs them a look.
    ///
    /// # Errors
    /// The error of `append`, or if the connection is lost before it.
    pub async fn notify_behind<T>(
        &self,
        connection: &Arc<Connection>,
        sources: BTreeSet<String>,
        append: impl Future<Output = Result<T, Error>>,
    ) -> Result<T, Error> {
        connection.statement(NOTIFY_BEHIND).await?;
        let mut notifying = Box::pin(self.clone().send_or_queue(connection.clone(), sources));

        // Polling the NOTIFY once sends it. That must happen here: from another task, it could
        // land inside the lane's next transaction.
        let (appended, ended) = tokio::join!(biased; append, poll_immediate(&mut notifying));
        let output = appended?;

        if ended.is_none() {
            tokio::spawn(notifying);
        }
        Ok(output)
    }

    /// Notifies on a lane's connection. If that fails, leaves the sources to the background task.
    async fn send_or_queue(self, connection: Arc<Connection>, sources: BTreeSet<String>) {
        if let Err(error) = send_behind(&connection, &payload(&sources)).await {
            log::debug!("cannot send a NOTIFY behind a batch: {}", describe(&error));
            *self.0.failed_behind_at.lock() = Some(Instant::now());
            self.sources(sources.iter().map(String::as_str));
        }
    }
}

impl PendingSources {
    fn lock(&self) -> parking_lot::MutexGuard<'_, BTreeSet<String>> {
        self.pending.lock()
    }

    fn is_empty(&self) -> bool {
        self.lock().is_empty()
    }

    fn take(&self) -> BTreeSet<String> {
        std::mem::take(&mut *self.lock())
    }
}

/// Sends the pending names until the notifier is dropped.
async fn keep_sending(notifier: Weak<PendingSources>, mut database: ReconnectingConnection) {
    let mut pause = ReconnectBackoff::default();

    while let Some(shared) = notifier.upgrade() {
        let _ = timeout(IDLE_INTERVAL, shared.wake.notified()).await;
        let started = Instant::now();
        let pending = shared.take();
        if pending.is_empty() {
            continue;
        }

        if let Err(error) = send(&mut database, &pending).await {
            // Readers also poll, so a lost NOTIFY delays them by at most one polling interval.
            log::warn!("cannot send a NOTIFY, readers fall back to polling: {error}");
            database.close();
            pause.wait().await;
        } else {
            pause.reset();
        }

        tokio::time::sleep_until(started + SHORT_INTERVAL).await;
        if !shared.is_empty() {
            tokio::time::sleep_until(started + LOAD_INTERVAL).await;
        }
    }
}

async fn send(
    database: &mut ReconnectingConnection,
    pending: &BTreeSet<String>,
) -> Result<(), StoreError> {
    let connection = database.connection().await?;
    Ok(notify(&connection, &payload(pending)).await?)
}

/// Sends the transaction of [`NOTIFY_BEHIND`], all of it when it is first polled.
///
/// If the lock timeout expires just as the commit gets its lock, PostgreSQL commits, and cancels
/// the session's next statement instead. The empty `select` is that statement, so that it is never
/// a batch. The unusual spellings tell this transaction from those of batches, in statistics and in
/// tests.
async fn send_behind(connection: &Connection, payload: &str) -> Result<(), Error> {
    let query = query!(NOTIFY_BEHIND {
        channel: CHANNEL,
        payload
    });

    let (begun, notified, committed) = tokio::join!(
        biased;
        connection.batch_execute("start transaction"),
        connection.run(query),
        connection.batch_execute("end; select"),
    );
    begun?;
    notified?;
    committed
}

fn payload(pending: &BTreeSet<String>) -> String {
    let length: usize = pending.iter().map(|name| name.len() + 1).sum();
    if length > MAX_PAYLOAD_BYTES {
        return "*".to_owned();
    }

    pending
        .iter()
        .map(String::as_str)
        .collect::<Vec<_>>()
        .join(",")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn long_list_of_sources_becomes_a_star() {
        let few: BTreeSet<String> = ["b", "a"].map(str::to_owned).into();
        assert_eq!(payload(&few), "a,b");

        let many: BTreeSet<String> = (0..1000).map(|n| format!("source-{n}")).collect();
        assert_eq!(payload(&many), "*");
    }
}
