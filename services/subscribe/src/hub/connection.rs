//! The connection on which the hub reads heads, new events and replays. It is *pinned*, which means
//! that it stays outside the pool, because the pool checks a connection before each use and may be
//! busy with backfill reads.

use hooks_net::backoff::Backoff;
use hooks_postgres::{Connection, ConnectionOptions, DatabaseTarget, connect, describe};
use parking_lot::Mutex;
use std::future::Future;
use std::sync::Arc;
use tokio::sync::watch;

/// A handle to the pinned connection.
///
/// Cheap to clone. Only the head watcher (`heads.rs`) opens the connection. All clones may use it
/// concurrently, because statements are pipelined.
#[derive(Debug, Clone)]
pub struct PinnedConnection {
    target: DatabaseTarget,
    connection: watch::Sender<Option<Arc<Connection>>>,
    /// The last error that was logged as a warning. If it recurs, it is logged at debug level.
    last_error: Arc<Mutex<String>>,
}

impl PinnedConnection {
    pub fn new(target: DatabaseTarget) -> Self {
        Self {
            target,
            connection: watch::Sender::new(None),
            last_error: Arc::default(),
        }
    }

    /// Opens the connection and retries until that succeeds. Only the head watcher may call this.
    pub async fn open(&self, pause: &mut Backoff) -> Arc<Connection> {
        loop {
            match connect(&self.target, &ConnectionOptions::service("hooks-subscribe")).await {
                Ok(connection) => {
                    let connection = Arc::new(connection);
                    self.connection.send_replace(Some(Arc::clone(&connection)));
                    return connection;
                }
                Err(error) => self.warn_once(format!("the database cannot be reached: {error}")),
            }
            pause.wait().await;
        }
    }

    /// Waits for a usable connection.
    pub async fn connection(&self) -> Arc<Connection> {
        let mut updates = self.connection.subscribe();
        loop {
            let current = updates.borrow_and_update().clone();
            if let Some(connection) = current
                && !connection.is_broken()
            {
                return connection;
            }

            // This cannot fail, because `self` owns the sender.
            let _ = updates.changed().await;
        }
    }

    /// Runs statements. On failure it discards the connection, so that the head watcher opens
    /// another one.
    pub async fn run<T>(
        &self,
        connection: &Arc<Connection>,
        work: impl Future<Output = Result<T, tokio_postgres::Error>>,
    ) -> Option<T> {
        match work.await {
            Ok(value) => Some(value),
            Err(error) => {
                let reason = describe(&error);
                self.warn_once(format!("reading the log failed, reconnecting: {reason}"));
                self.discard(connection);
                None
            }
        }
    }

    fn warn_once(&self, error: String) {
        let mut last_error = self.last_error.lock();
        if *last_error == error {
            log::debug!("{error}");
        } else {
            log::warn!("{error}");
            *last_error = error;
        }
    }

    /// Forgets the last error, so that the next one is a warning again. Call this when the connection
    /// has worked for a while.
    pub fn clear_error(&self) {
        self.last_error.lock().clear();
    }

    /// Marks a connection as broken, and removes it unless another one has already replaced it.
    pub fn discard(&self, connection: &Arc<Connection>) {
        connection.mark_broken();
        self.connection.send_if_modified(|current| {
            let is_current = is_same(current, connection);
            if is_current {
                *current = None;
            }
            is_current
        });
    }

    /// Waits until the connection is discarded or replaced.
    pub async fn wait_until_lost(&self, connection: &Arc<Connection>) {
        let mut updates = self.connection.subscribe();
        let _ = updates
            .wait_for(|current| !is_same(current, connection))
            .await;
    }
}

fn is_same(current: &Option<Arc<Connection>>, connection: &Arc<Connection>) -> bool {
    current
        .as_ref()
        .is_some_and(|current| Arc::ptr_eq(current, connection))
}
