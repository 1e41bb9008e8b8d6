//! Tells other services about new events (docs/design/storage.md#notifications). A NOTIFY is always
//! a transaction of its own, because a transaction with a NOTIFY holds a cluster-wide lock until
//! its commit is flushed, which would make the writers wait for one another.
//!
//! A background task with its own connection sends one NOTIFY for many commits. Only after a quiet
//! time does a writer send the NOTIFY itself, in the same round trip as its batch.

use futures_util::FutureExt as _;
use futures_util::future::maybe_done;
use hooks_core::db::{NOTIFY, notify};
use hooks_net::backoff::Backoff;
use hooks_postgres::{
    Connection, ConnectionOptions, DatabaseTarget, ReconnectingConnection, StoreError,
};
use hooks_telemetry::tasks::restarting;
use parking_lot::Mutex;
use std::collections::BTreeSet;
use std::sync::{Arc, Weak};
use std::time::Duration;
use tokio::sync::{Notify, OwnedMutexGuard};
use tokio::task::JoinHandle;
use tokio::time::{Instant, timeout};

/// The maximum size of a NOTIFY's list of sources. A longer list is replaced by `*`. PostgreSQL's
/// limit is 7,999 bytes.
const MAX_PAYLOAD_BYTES: usize = 7_000;
/// The pause after each NOTIFY. If more events arrive within it, ingest is under load.
const SHORT_INTERVAL: Duration = Duration::from_millis(1);
/// The time between two NOTIFYs under load.
const LOAD_INTERVAL: Duration = Duration::from_millis(10);
/// How often the idle task checks whether the notifier was dropped.
const IDLE_INTERVAL: Duration = Duration::from_secs(1);

/// Collects names of sources. A background task sends them immediately, but under load at most once
/// every 10 ms.
#[derive(Debug, Clone, Default)]
pub struct Notifier(Arc<PendingSources>);

#[derive(Debug, Default)]
struct PendingSources {
    pending: Mutex<BTreeSet<String>>,
    wake: Notify,
    /// When a writer last began to store events.
    stored_at: Mutex<Option<Instant>>,
    /// Only one writer notifies at a time, so that the cluster-wide lock can't hold up the others.
    writers_turn: Arc<tokio::sync::Mutex<()>>,
}

/// The right of a writer to send a NOTIFY on its own connection.
#[derive(Debug)]
pub struct NotifyTurn {
    notifier: Notifier,
    sources: BTreeSet<String>,
    guard: OwnedMutexGuard<()>,
}

impl NotifyTurn {
    /// Queues the NOTIFY at once, behind the connection's other requests. The returned task ends
    /// with its response. If it fails, the background task sends it again.
    pub fn send(self, connection: Arc<Connection>) -> JoinHandle<()> {
        let payload = payload(&self.sources);
        let request = async move { notify(&connection, &payload).await };
        let mut request = Box::pin(maybe_done(request));
        // Polling the request once queues it.
        request.as_mut().now_or_never();

        tokio::spawn(async move {
            request.as_mut().await;
            if let Some(Err(_)) = request.as_mut().take_output() {
                self.notifier
                    .notify(self.sources.iter().map(String::as_str));
            }
            drop(self.guard);
        })
    }
}

impl Notifier {
    /// Starts the background task. It ends when the last clone of the notifier is dropped.
    pub fn start(target: DatabaseTarget) -> Self {
        let notifier = Notifier::default();
        let options = ConnectionOptions {
            generic_plans: true,
            ..ConnectionOptions::service("hooks-ingest notify")
        };

        let pending = Arc::downgrade(&notifier.0);
        tokio::spawn(restarting("NOTIFY", async move || {
            let database = ReconnectingConnection::new(target.clone(), options);
            keep_sending(pending.clone(), database).await;
        }));
        notifier
    }

    /// Notes that a writer is about to store events of these sources. If none has done so for
    /// 10 ms, lets the writer notify readers itself. `connection` is then ready for
    /// [`NotifyTurn::send`].
    pub async fn take_turn<'a>(
        &self,
        connection: &Connection,
        names: impl IntoIterator<Item = &'a str>,
    ) -> Option<NotifyTurn> {
        let previous = self.0.stored_at.lock().replace(Instant::now());
        if previous.is_some_and(|at| at.elapsed() < LOAD_INTERVAL) {
            return None;
        }

        let turn = NotifyTurn {
            guard: self.0.writers_turn.clone().try_lock_owned().ok()?,
            notifier: self.clone(),
            sources: names.into_iter().map(str::to_owned).collect(),
        };
        // If the connection is lost, storing the events reports it.
        connection.statement(NOTIFY).await.ok()?;
        Some(turn)
    }

    /// Notifies readers that these sources have new events.
    pub fn notify<'a>(&self, names: impl IntoIterator<Item = &'a str>) {
        let mut pending = self.0.pending.lock();
        for name in names {
            if !pending.contains(name) {
                pending.insert(name.to_owned());
            }
        }
        drop(pending);

        self.0.wake.notify_one();
    }
}

/// Sends the pending names until the notifier is dropped.
async fn keep_sending(notifier: Weak<PendingSources>, mut database: ReconnectingConnection) {
    let mut pause = Backoff::default();

    while let Some(shared) = notifier.upgrade() {
        let _ = timeout(IDLE_INTERVAL, shared.wake.notified()).await;
        let started = Instant::now();
        let pending = std::mem::take(&mut *shared.pending.lock());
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
        if !shared.pending.lock().is_empty() {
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
