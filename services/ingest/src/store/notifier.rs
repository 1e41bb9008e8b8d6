//! Tells other services about new events, with one NOTIFY for many commits. It uses a separate
//! connection, because a transaction with a NOTIFY holds a cluster-wide lock until its commit is
//! flushed, which would make the writers wait for one another.

use hooks_core::db::notify;
use hooks_net::backoff::Backoff;
use hooks_postgres::{ConnectionOptions, DatabaseTarget, ReconnectingConnection, StoreError};
use hooks_telemetry::tasks::restarting;
use parking_lot::Mutex;
use std::collections::BTreeSet;
use std::sync::{Arc, Weak};
use std::time::Duration;
use tokio::sync::Notify;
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
}

impl Notifier {
    /// Starts the background task. It ends when the last clone of the notifier is dropped.
    pub fn start(target: DatabaseTarget) -> Self {
        let notifier = Notifier::default();
        let options = ConnectionOptions::service("hooks-ingest notify");

        let pending = Arc::downgrade(&notifier.0);
        tokio::spawn(restarting("NOTIFY", async move || {
            let database = ReconnectingConnection::new(target.clone(), options);
            keep_sending(pending.clone(), database).await;
        }));
        notifier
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
