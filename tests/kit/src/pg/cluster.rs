//! The public interface of a test cluster.

use std::sync::Arc;

use rustix::process::Signal;
use tokio::sync::OnceCell;

use super::directory::Storage;
use super::server::Server;
use super::{connect, seed};

/// The options of a cluster. By default, `fsync` is off, autovacuum stays idle, replication is
/// possible, and 300 connections are allowed.
#[derive(Debug, Clone, Default)]
pub struct ClusterOptions {
    /// Turns on `fsync` and puts the data on a disk instead of in memory. Use it for tests about
    /// durability or speed, and for large amounts of data. Autovacuum then runs as usual.
    pub fsync: bool,
    /// Additional settings for `postgresql.conf` as (name, value). They override the kit's
    /// settings.
    pub settings: Vec<(String, String)>,
}

impl ClusterOptions {
    /// Adds a setting.
    pub fn with(mut self, name: &str, value: &str) -> Self {
        self.settings.push((name.into(), value.into()));
        self
    }

    /// The default options, but with `fsync`.
    pub fn durable() -> Self {
        Self {
            fsync: true,
            ..Self::default()
        }
    }

    fn to_conf(&self) -> String {
        let switch = if self.fsync { "on" } else { "off" };
        // Without fsync, frequent checkpoints are cheap, and a small WAL saves memory if the
        // directory is in memory.
        let max_wal_size = if self.fsync { "4GB" } else { "512MB" };
        // Autovacuum would change plans and counters in the middle of a test. It isn't switched
        // off, because `hooksctl doctor` warns about that.
        let naptime = if self.fsync { "1min" } else { "1d" };

        let mut lines = format!(
            "listen_addresses = '127.0.0.1'\n\
             fsync = {switch}\n\
             full_page_writes = {switch}\n\
             max_connections = 300\n\
             max_prepared_transactions = 20\n\
             max_wal_senders = 10\n\
             wal_level = replica\n\
             hot_standby = on\n\
             checkpoint_timeout = 30min\n\
             max_wal_size = {max_wal_size}\n\
             autovacuum_naptime = {naptime}\n\
             timezone = 'UTC'\n\
             log_timezone = 'UTC'\n\
             log_line_prefix = '%m [%p] %a@%d '\n"
        );

        for (name, value) in &self.settings {
            lines.push_str(&format!("{name} = '{}'\n", value.replace('\'', "''")));
        }
        lines
    }
}

/// The shutdown modes of `pg_ctl stop -m`.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum StopMode {
    /// Closes every session, then shuts down cleanly.
    Fast,
    /// Aborts without a clean shutdown. The next start runs crash recovery.
    Immediate,
}

/// A private PostgreSQL server on 127.0.0.1. It has the services' roles and keeps its data in a
/// temporary directory. Clones share one cluster. The cluster is removed when the last clone is
/// dropped, and also if the test process is killed.
#[derive(Debug, Clone)]
pub struct Cluster {
    pub(super) server: Arc<Server>,
}

static SHARED: OnceCell<Cluster> = OnceCell::const_new();

impl Cluster {
    /// The cluster that all tests of this process share. Never stop, freeze or reconfigure it.
    pub async fn shared() -> Self {
        crate::admission::enter();
        SHARED
            .get_or_init(|| Self::start(ClusterOptions::default()))
            .await
            .clone()
    }

    /// Starts a separate cluster for one test.
    pub async fn start(options: ClusterOptions) -> Self {
        crate::admission::enter();
        let seed = seed::data().await;
        let storage = if options.fsync {
            Storage::Disk
        } else {
            Storage::MemoryIfPossible
        };

        let mut server = Server::prepare(storage);
        seed::copy(&seed, &server);
        server.append_conf(&options.to_conf());

        server.start_first().await;
        Self::from_server(server)
    }

    pub(super) fn is_shared(&self) -> bool {
        SHARED
            .get()
            .is_some_and(|shared| Arc::ptr_eq(&shared.server, &self.server))
    }

    pub(super) fn from_server(server: Server) -> Self {
        Self {
            server: Arc::new(server),
        }
    }

    /// The TCP port on 127.0.0.1. It stays the same after a restart.
    pub fn port(&self) -> u16 {
        self.server.port
    }

    /// The superuser's connection string for `database`.
    pub fn url(&self, database: &str) -> String {
        self.server.url(database)
    }

    /// Connects to `database` as the superuser.
    pub async fn superuser_client(&self, database: &str) -> tokio_postgres::Client {
        let url = self.url(database);
        connect(&url)
            .await
            .unwrap_or_else(|error| panic!("connect to {url}: {error}"))
    }

    /// Stops the server. [`Self::start_again`] starts it on the same port.
    pub async fn stop(&self, mode: StopMode) {
        let signal = match mode {
            StopMode::Fast => Signal::INT,
            StopMode::Immediate => Signal::QUIT,
        };
        self.server.stop(signal).await;
    }

    /// Kills the postmaster and every backend at once. This is like a power failure, except that
    /// the page cache survives.
    pub async fn kill_9(&self) {
        self.server.signal_all(Signal::KILL);
        self.server.stop(Signal::KILL).await;
    }

    /// Starts a stopped or killed server with the same data and port, and waits until it accepts
    /// queries.
    pub async fn start_again(&self) {
        if let Err(log) = self.server.start().await {
            panic!("postgres did not start again:\n{log}");
        }
    }

    /// Suspends every process of the server. Connections stay open, but get no response.
    pub fn freeze(&self) {
        self.server.signal_all(Signal::STOP);
    }

    /// Resumes the server after [`Self::freeze`].
    pub fn thaw(&self) {
        self.server.signal_all(Signal::CONT);
    }

    /// The server's log so far.
    pub fn log(&self) -> String {
        self.server.log()
    }
}
