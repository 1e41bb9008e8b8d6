//! The results of database probes. When a statement gets no response for a while, `watchdog.rs`
//! *probes* its server by opening a new connection.

use super::hosts::DatabaseServer;
use parking_lot::Mutex;
use tokio::time::Instant;

/// What a new connection finds out about a server.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum ServerState {
    /// The server does not respond within `connect_timeout`.
    Silent,
    /// Commits are waiting for a synchronous standby. A waiting connection must stay open, because
    /// closing it would not end its session on the server. Each retry would leave another session
    /// behind, until the server has no connections left.
    WaitsForStandby,
    /// The server responds, perhaps with an error.
    Responds,
}

/// The result of one probe.
#[derive(Debug)]
pub(super) struct Probe {
    pub server: DatabaseServer,
    pub state: ServerState,
    pub finished_at: Instant,
}

/// The newest probe of a database. Probes run one at a time, so they need only one connection.
#[derive(Debug, Default)]
pub(super) struct Probes {
    /// Locked while a probe runs.
    pub running: tokio::sync::Mutex<()>,
    pub newest: Mutex<Option<Probe>>,
}
