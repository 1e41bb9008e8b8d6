//! A pool of idle connections.

use crate::stream::{Stream, still_open};
use parking_lot::Mutex;
use std::collections::HashMap;
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::{Duration, Instant};

/// How long to keep an idle connection. Servers close theirs after 5 s or more by default. A
/// shorter time avoids sending requests on connections that the server is closing.
const IDLE_TIMEOUT: Duration = Duration::from_secs(4);
/// The maximum number of idle connections to one receiver. A caller that sends more requests at
/// once opens some connections again.
const MAX_PER_RECEIVER: usize = 1_000;

/// What requests must have in common to share a connection.
#[derive(Debug, PartialEq, Eq, Hash)]
pub struct PoolKey {
    pub tls: bool,
    pub host: String,
    pub port: u16,
    /// A connection stays bound to the client certificate and the trusted CAs of its TLS handshake,
    /// so no other TLS client may use it.
    pub tls_client_id: Option<u64>,
}

/// An open connection.
#[derive(derive_more::Debug)]
pub struct Connection {
    /// The byte stream, which includes TLS if the route has it.
    #[debug(skip)]
    pub stream: Stream,
    /// The address of the receiver or the proxy.
    pub peer: SocketAddr,
}

/// The idle connections to each receiver. Clones share them.
#[derive(Debug, Clone, Default)]
pub struct Pool(Arc<Mutex<HashMap<PoolKey, Vec<IdleConnection>>>>);

#[derive(Debug)]
struct IdleConnection {
    connection: Connection,
    since: Instant,
}

impl Pool {
    /// Takes the most recently used connection that is still open. `is_valid_peer` checks its
    /// address, because the allowed destinations or the host's addresses may have changed.
    pub async fn take(
        &self,
        key: &PoolKey,
        is_valid_peer: impl Fn(SocketAddr) -> bool,
    ) -> Option<Connection> {
        loop {
            let Connection { stream, peer } = self.pop_newest(key, &is_valid_peer)?;
            if let Some(stream) = still_open(stream).await {
                return Some(Connection { stream, peer });
            }
        }
    }

    /// Removes and returns the most recent usable connection. Closes any unusable ones on the way.
    fn pop_newest(
        &self,
        key: &PoolKey,
        is_valid_peer: &impl Fn(SocketAddr) -> bool,
    ) -> Option<Connection> {
        let mut pool = self.0.lock();
        let connections = pool.get_mut(key)?;

        while let Some(idle) = connections.pop() {
            if idle.since.elapsed() < IDLE_TIMEOUT && is_valid_peer(idle.connection.peer) {
                return Some(idle.connection);
            }
        }
        None
    }

    /// Returns a connection to the pool.
    pub fn put(&self, key: PoolKey, connection: Connection) {
        let mut pool = self.0.lock();
        let was_empty = pool.is_empty();

        let connections = pool.entry(key).or_default();
        if connections.len() < MAX_PER_RECEIVER {
            connections.push(IdleConnection {
                connection,
                since: Instant::now(),
            });
        }

        // The sweeping task ends when the pool becomes empty, so start a new one.
        if was_empty {
            tokio::spawn(self.clone().sweep());
        }
    }

    /// Closes connections that were idle for too long. Ends when the pool is empty.
    async fn sweep(self) {
        loop {
            tokio::time::sleep(IDLE_TIMEOUT).await;

            let mut pool = self.0.lock();
            pool.retain(|_, connections| {
                connections.retain(|idle| idle.since.elapsed() < IDLE_TIMEOUT);
                !connections.is_empty()
            });
            if pool.is_empty() {
                return;
            }
        }
    }
}
