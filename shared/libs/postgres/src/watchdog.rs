//! Gives up a connection whose server does not respond (docs/design/ingest.md#database-outages).
//! TCP cannot notice a frozen server, because the server's kernel still acknowledges every packet.
//! So while a statement waits, a watchdog *probes* the server by opening a new connection.
//!
//! Giving up means closing the socket. We never send a cancel request, because it would end a
//! commit's wait for a synchronous standby, and the server would report success for a commit that
//! no standby has.

use super::hosts::DatabaseServer;
use super::probes::{Probe, ServerState};
use super::{ConnectionOptions, DatabaseTarget};
use bb8::ManageConnection as _;
use bb8_postgres::PostgresConnectionManager;
use parking_lot::Mutex;
use std::pin::pin;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;
use tokio::sync::oneshot;
use tokio::task::AbortHandle;
use tokio::time::{Instant, sleep, timeout};
use tokio_postgres::SimpleQueryMessage;

/// While a statement waits, its server is probed this often. Other connections reuse a probe's
/// result for half of this time.
const PROBE_EVERY: Duration = Duration::from_secs(2);
/// The time beyond `statement_timeout` in which the server's own error must arrive.
const MARGIN: Duration = Duration::from_secs(1);
/// If a statement has no time limit, its connection is given up only after the server has ignored
/// this many probes in a row.
const MAX_IGNORED_PROBES: u32 = 3;
/// The pause before each probe for a statement without a time limit.
const SLOW_PROBE_EVERY: Duration = Duration::from_secs(20);
/// How long [`DatabaseTarget::waits_for_standby`] relies on a probe. As long as a statement waits,
/// a new probe follows much sooner.
const PROBE_LIFETIME: Duration = Duration::from_secs(6);

/// Returns a row if a commit has waited a second for a standby, which is longer than replication
/// normally takes. This needs no privilege, because every role sees what its own sessions wait for.
const WAITS_FOR_STANDBY: &str = "select from pg_catalog.pg_stat_activity
    where wait_event = 'SyncRep' and query_start < pg_catalog.now() - interval '1 second' limit 1";

impl DatabaseTarget {
    /// Whether commits on the server are waiting for a synchronous standby, as far as this process
    /// has noticed.
    pub fn waits_for_standby(&self) -> bool {
        let newest = self.probes.newest.lock();
        newest.as_ref().is_some_and(|probe| {
            probe.state == ServerState::WaitsForStandby
                && probe.finished_at.elapsed() < PROBE_LIFETIME
        })
    }

    /// Finds out a server's state on a new connection, unless a recent probe has done so.
    async fn probe(&self, server: &DatabaseServer) -> ServerState {
        let _running = self.probes.running.lock().await;
        if let Some(probe) = &*self.probes.newest.lock()
            && probe.server == *server
            && probe.finished_at.elapsed() < PROBE_EVERY / 2
        {
            return probe.state;
        }

        let manager =
            PostgresConnectionManager::new(self.config(server, "hooks probe"), self.tls.clone());
        let query = async {
            let client = manager.connect().await?;
            client.simple_query(WAITS_FOR_STANDBY).await
        };
        let is_row = |message: &SimpleQueryMessage| matches!(message, SimpleQueryMessage::Row(_));
        let state = match timeout(self.connect_timeout, query).await {
            Ok(Ok(messages)) if messages.iter().any(is_row) => ServerState::WaitsForStandby,
            Ok(_) => ServerState::Responds,
            Err(_) => ServerState::Silent,
        };

        *self.probes.newest.lock() = Some(Probe {
            server: server.clone(),
            state,
            finished_at: Instant::now(),
        });
        state
    }
}

/// Watches the requests of one connection.
#[derive(Debug)]
pub(super) struct Watchdog {
    target: DatabaseTarget,
    server: DatabaseServer,
    opened_at: Instant,
    /// How long a response may take from a server that responds to probes. None means no limit.
    limit: Option<Duration>,
    /// Extra time that is added to `limit` (see `Connection::allow_extra`).
    pub extra: Mutex<Duration>,
    has_given_up: AtomicBool,
    /// The task that owns the socket. It ends soon after `_in_use` is dropped.
    driver: AbortHandle,
    _in_use: oneshot::Sender<()>,
}

impl Watchdog {
    pub fn new(
        target: &DatabaseTarget,
        server: &DatabaseServer,
        options: &ConnectionOptions,
        driver: AbortHandle,
        in_use: oneshot::Sender<()>,
    ) -> Self {
        let limit = if options.statement_timeout.is_zero() {
            None
        } else {
            Some(options.statement_timeout + MARGIN)
        };

        Self {
            target: target.clone(),
            server: server.clone(),
            opened_at: Instant::now(),
            limit,
            extra: Mutex::default(),
            has_given_up: AtomicBool::new(false),
            driver,
            _in_use: in_use,
        }
    }

    /// Waits for a request. If the connection is given up, the request ends with the error of a
    /// closed connection.
    pub async fn watch<T>(&self, request: impl Future<Output = T>) -> T {
        let mut request = pin!(request);
        if let Ok(response) = timeout(PROBE_EVERY, &mut request).await {
            return response;
        }

        tokio::select! {
            biased;
            response = &mut request => return response,
            // Boxed, so that the futures of all statements stay small.
            () = Box::pin(self.until_unresponsive()) => self.give_up(),
        }
        request.await
    }

    /// Returns once a response can no longer be expected. The request has already waited for
    /// [`PROBE_EVERY`].
    async fn until_unresponsive(&self) {
        let Some(limit) = self.limit else {
            return self.until_probes_are_ignored().await;
        };

        // While large parameters fill the network, a probe would be slow too.
        let extra = *self.extra.lock();
        sleep(extra).await;

        let mut deadline = Instant::now() + limit.saturating_sub(PROBE_EVERY);
        loop {
            match self.target.probe(&self.server).await {
                ServerState::Silent => return,
                ServerState::Responds if Instant::now() >= deadline => return,
                ServerState::Responds => {}
                // A wait for the standby does not count against the limit.
                ServerState::WaitsForStandby => deadline = deadline.max(Instant::now() + limit),
            }

            let time_left = deadline.saturating_duration_since(Instant::now());
            sleep(time_left.min(PROBE_EVERY)).await;
        }
    }

    async fn until_probes_are_ignored(&self) {
        let mut ignored_in_a_row = 0;
        while ignored_in_a_row < MAX_IGNORED_PROBES {
            sleep(SLOW_PROBE_EVERY).await;
            match self.target.probe(&self.server).await {
                ServerState::Silent => ignored_in_a_row += 1,
                ServerState::Responds | ServerState::WaitsForStandby => ignored_in_a_row = 0,
            }
        }
    }

    /// Closes the socket at once.
    pub fn give_up(&self) {
        if !self.has_given_up.swap(true, Ordering::Relaxed) {
            log::warn!(
                "the database at {} does not respond, closing the connection",
                self.server
            );
            self.target.hosts.record_abandoned(&self.server);
            self.driver.abort();
        }
    }

    pub fn has_given_up(&self) -> bool {
        self.has_given_up.load(Ordering::Relaxed)
    }

    /// Whether a connection to the same database was given up since this connection was opened.
    pub fn is_suspect(&self) -> bool {
        self.target.hosts.has_abandoned_since(self.opened_at)
    }
}
