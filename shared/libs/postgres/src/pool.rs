//! A pool of connections that follows a failover. A connection is not reused if its primary has
//! become read-only, or if its standby has been promoted.

use super::connect::query_access;
use super::url::ServerRole;
use super::{
    ConnectError, Connection, ConnectionOptions, DatabaseTarget, StoreError,
    connect_allowing_read_only,
};
use parking_lot::Mutex;
use std::sync::Arc;
use std::time::Duration;
use tokio::time::{Instant, timeout, timeout_at};

/// A connection from a [`Pool`]. It returns to the pool when it is dropped.
pub type PooledConnection = bb8::PooledConnection<'static, ConnectionManager>;

/// Connections that are not needed for this long are closed.
pub const IDLE_LIMIT: Duration = Duration::from_secs(30);
/// For this long after its creation, a pool opens one connection at a time. All tasks of a service
/// start together, and each would otherwise open a connection for one short statement.
const SLOW_START: Duration = Duration::from_secs(1);
/// The time limit for checking a connection.
const CHECK_LIMIT: Duration = Duration::from_secs(2);

/// A pool of database connections. Clones share it.
///
/// Connections are opened in the background, so a caller that stops waiting does not interrupt
/// that.
#[derive(Debug, Clone)]
pub struct Pool {
    connections: bb8::Pool<ConnectionManager>,
    target: DatabaseTarget,
    /// The error of the newest attempt to connect.
    last_error: Arc<Mutex<Option<ConnectError>>>,
    /// Until `slow_start_ends`, callers queue here to ask for a connection.
    slow_start_queue: Arc<tokio::sync::Mutex<()>>,
    slow_start_ends: Instant,
}

impl Pool {
    /// Takes a connection whose server has just responded. It may be
    /// [read-only](Connection::is_read_only).
    ///
    /// # Errors
    /// If no connection is available in time. The error says why.
    pub async fn get(&self) -> Result<PooledConnection, StoreError> {
        let _slow_start_guard = self.queue_during_slow_start().await;

        let connection = self.connections.get_owned().await;
        connection.map_err(|_| self.explain_timeout())
    }

    /// The most likely reason why a caller got no connection in time.
    fn explain_timeout(&self) -> StoreError {
        match &*self.last_error.lock() {
            Some(error) => StoreError::Connect(error.clone()),
            None if self.target.waits_for_standby() => StoreError::NoStandby,
            None => StoreError::Busy,
        }
    }

    /// Waits until no other caller asks for a connection. Returns None once the slow start is over.
    async fn queue_during_slow_start(&self) -> Option<tokio::sync::MutexGuard<'_, ()>> {
        if Instant::now() >= self.slow_start_ends {
            return None;
        }
        timeout_at(self.slow_start_ends, self.slow_start_queue.lock())
            .await
            .ok()
    }

    /// Checks that a commit would not wait for a synchronous standby.
    ///
    /// Call this before a write that anybody can cause. Such writes would otherwise occupy all
    /// connections for as long as commits wait.
    ///
    /// # Errors
    /// If commits are waiting for a synchronous standby.
    pub fn check_commits_can_finish(&self) -> Result<(), StoreError> {
        if self.target.waits_for_standby() {
            Err(StoreError::NoStandby)
        } else {
            Ok(())
        }
    }

    /// Takes a connection whose server accepts writes.
    ///
    /// # Errors
    /// As [`Self::get`], and if the server is read-only.
    pub async fn writable(&self) -> Result<PooledConnection, StoreError> {
        let connection = self.get().await?;
        if connection.is_read_only() {
            return Err(StoreError::ReadOnly);
        }
        Ok(connection)
    }
}

/// Opens and checks the pool's connections.
#[derive(Debug)]
pub struct ConnectionManager {
    target: DatabaseTarget,
    options: ConnectionOptions,
    last_error: Arc<Mutex<Option<ConnectError>>>,
}

/// Marks a connection as broken if its check is cancelled. If the connection returned to the pool,
/// callers that wait less than [`CHECK_LIMIT`] would check the same dead connection for ever.
struct BreakOnDrop<'a>(&'a Connection);

impl Drop for BreakOnDrop<'_> {
    fn drop(&mut self) {
        self.0.mark_broken();
    }
}

impl bb8::ManageConnection for ConnectionManager {
    type Connection = Connection;
    /// bb8 discards errors, so `connect` stores its own in `last_error`.
    type Error = ();

    async fn connect(&self) -> Result<Connection, ()> {
        let opened = connect_allowing_read_only(&self.target, &self.options).await;
        *self.last_error.lock() = opened.as_ref().err().cloned();
        opened.map_err(drop)
    }

    /// Checks in one round trip that the server responds and is still the primary, or still a
    /// standby.
    async fn is_valid(&self, connection: &mut Connection) -> Result<(), ()> {
        if !connection.is_reusable() {
            return Err(());
        }

        let guard = BreakOnDrop(connection);
        let checked = timeout(CHECK_LIMIT, query_access(&connection.client)).await;
        std::mem::forget(guard);

        let Ok(response) = checked else {
            connection.watchdog.give_up();
            return Err(());
        };
        let access = response.map_err(drop)?;
        // The server's role has changed, so another host may have taken over.
        if access != connection.access {
            return Err(());
        }

        // This caller may still read from the connection. The next caller gets a new connection,
        // because the host name may point to the new primary by then.
        if connection.is_read_only() && self.target.role != ServerRole::Standby {
            connection.mark_broken();
        }
        Ok(())
    }

    fn has_broken(&self, connection: &mut Connection) -> bool {
        connection.is_broken() || connection.has_large_buffers()
    }
}

/// Creates a pool of at most `size` connections, without opening one yet. Callers wait up to `wait`
/// for a connection. In the pool's first second, they also wait for each other.
pub fn pool(
    target: &DatabaseTarget,
    options: ConnectionOptions,
    size: u32,
    wait: Duration,
) -> Pool {
    let last_error = Arc::default();
    let connections = bb8::Pool::builder()
        .max_size(size)
        .connection_timeout(wait)
        .idle_timeout(IDLE_LIMIT)
        .reaper_rate(IDLE_LIMIT / 3)
        // Reuse the most recent connection. Otherwise periodic checks would cycle through all
        // connections, and none would be idle long enough to be closed.
        .queue_strategy(bb8::QueueStrategy::Lifo)
        .build_unchecked(ConnectionManager {
            target: target.clone(),
            options,
            last_error: Arc::clone(&last_error),
        });

    Pool {
        connections,
        target: target.clone(),
        last_error,
        slow_start_queue: Arc::default(),
        slow_start_ends: Instant::now() + SLOW_START,
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use futures_util::FutureExt as _;
    use futures_util::future::join_all;

    /// How many of eight simultaneous callers ask for a connection at once.
    fn callers_that_ask(slow_start: Duration) -> u64 {
        let target = DatabaseTarget::parse(&"postgres://nobody@127.0.0.1:9/hooks".into()).unwrap();
        let mut pool = pool(&target, ConnectionOptions::service("test"), 8, IDLE_LIMIT);
        pool.slow_start_ends = Instant::now() + slow_start;

        let callers = join_all((0..8).map(|_| pool.get()));
        assert!(callers.now_or_never().is_none());
        pool.connections.state().statistics.get_started
    }

    #[tokio::test]
    async fn callers_take_turns_only_during_the_slow_start() {
        assert_eq!(callers_that_ask(Duration::from_secs(3_600)), 1);
        assert_eq!(callers_that_ask(Duration::ZERO), 8);
    }
}
