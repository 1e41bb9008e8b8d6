//! Gives up a connection whose server does not respond (ADR 27). TCP cannot notice a frozen server, because its kernel
//! still acknowledges every packet.
//!
//! Giving up means closing the socket. A cancel request would end the wait for a synchronous standby, and the server would
//! report a commit that no standby has.

use super::hosts::Server;
use super::probes::Probed;
use super::{ConnectionOptions, Target};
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

/// While a statement waits, its server is probed this often. A result is shared for half of this time.
const PROBE_EVERY: Duration = Duration::from_secs(2);
/// The time beyond `statement_timeout` in which the server's own error must arrive.
const MARGIN: Duration = Duration::from_secs(1);
/// Statements without a limit may run for ever. They are given up only if the server ignores this many probes in a row,
/// with this pause before each.
const UNHURRIED_PROBES: (u32, Duration) = (3, Duration::from_secs(20));
/// How long [`Target::waits_for_standby`] believes a probe. Waiting statements repeat it much sooner.
const BELIEVE_FOR: Duration = Duration::from_secs(6);

/// Every role sees what its own sessions wait for. A commit that has waited a second is not just passing through.
const WAITS_FOR_STANDBY: &str = "select from pg_catalog.pg_stat_activity
    where wait_event = 'SyncRep' and query_start < pg_catalog.now() - interval '1 second' limit 1";

impl Target {
    /// Whether commits on the server are waiting for a synchronous standby, as far as this process has noticed.
    pub fn waits_for_standby(&self) -> bool {
        let newest = self.probes.newest.lock();
        matches!(&*newest, Some((_, Probed::WaitsForStandby, at)) if at.elapsed() < BELIEVE_FOR)
    }

    async fn probe(&self, server: &Server) -> Probed {
        let _turn = self.probes.turn.lock().await;
        if let Some((probed, found, at)) = &*self.probes.newest.lock()
            && probed == server
            && at.elapsed() < PROBE_EVERY / 2
        {
            return *found;
        }
        let manager =
            PostgresConnectionManager::new(self.config(server, "hooks probe"), self.tls.clone());
        let asking = async {
            manager
                .connect()
                .await?
                .simple_query(WAITS_FOR_STANDBY)
                .await
        };
        let is_row = |message: &SimpleQueryMessage| matches!(message, SimpleQueryMessage::Row(_));
        let found = match timeout(self.connect_timeout, asking).await {
            Ok(Ok(messages)) if messages.iter().any(is_row) => Probed::WaitsForStandby,
            Ok(_) => Probed::Responds,
            Err(_) => Probed::Silent,
        };
        *self.probes.newest.lock() = Some((server.clone(), found, Instant::now()));
        found
    }
}

/// Watches the requests of one connection.
#[derive(Debug)]
pub(super) struct Watchdog {
    target: Target,
    server: Server,
    opened_at: Instant,
    /// How long a response may take from a server that is otherwise alive. None: for ever.
    limit: Option<Duration>,
    /// Added to `limit` for the statements that follow.
    pub extra: Mutex<Duration>,
    has_given_up: AtomicBool,
    /// The task that owns the socket. It ends soon after `_in_use` is dropped.
    driver: AbortHandle,
    _in_use: oneshot::Sender<()>,
}

impl Watchdog {
    pub fn new(
        target: &Target,
        server: &Server,
        options: &ConnectionOptions,
        driver: AbortHandle,
        in_use: oneshot::Sender<()>,
    ) -> Self {
        Self {
            target: target.clone(),
            server: server.clone(),
            opened_at: Instant::now(),
            limit: (!options.statement_timeout.is_zero())
                .then(|| options.statement_timeout + MARGIN),
            extra: Mutex::default(),
            has_given_up: AtomicBool::new(false),
            driver,
            _in_use: in_use,
        }
    }

    /// Waits for a request. If the connection is given up, the request ends with the error of a closed connection.
    pub async fn watch<T>(&self, request: impl Future<Output = T>) -> T {
        let mut request = pin!(request);
        if let Ok(response) = timeout(PROBE_EVERY, &mut request).await {
            return response;
        }
        tokio::select! {
            biased;
            response = &mut request => return response,
            // Boxed, so that the futures of all statements stay small.
            () = Box::pin(self.until_hopeless()) => self.give_up(),
        }
        request.await
    }

    /// Called when a request has waited for [`PROBE_EVERY`].
    async fn until_hopeless(&self) {
        let Some(limit) = self.limit else {
            let ((probes, pause), mut ignored) = (UNHURRIED_PROBES, 0);
            while ignored < probes {
                sleep(pause).await;
                ignored = if self.target.probe(&self.server).await == Probed::Silent {
                    ignored + 1
                } else {
                    0
                };
            }
            return;
        };
        // While large parameters fill the network, a probe would be slow too.
        let extra = *self.extra.lock();
        sleep(extra).await;
        let mut deadline = Instant::now() + limit.saturating_sub(PROBE_EVERY);
        loop {
            match self.target.probe(&self.server).await {
                Probed::Silent => return,
                Probed::Responds if Instant::now() >= deadline => return,
                Probed::Responds => {}
                Probed::WaitsForStandby => deadline = deadline.max(Instant::now() + limit),
            }
            sleep(PROBE_EVERY.min(deadline.saturating_duration_since(Instant::now()))).await;
        }
    }

    /// Closes the socket at once.
    pub fn give_up(&self) {
        if !self.has_given_up.swap(true, Ordering::Relaxed) {
            log::warn!(
                "the database at {} does not respond, closing the connection",
                self.server
            );
            self.target.hosts.was_abandoned(&self.server);
            self.driver.abort();
        }
    }

    pub fn has_given_up(&self) -> bool {
        self.has_given_up.load(Ordering::Relaxed)
    }

    /// Whether another connection of the target was given up since this one was opened.
    pub fn is_suspect(&self) -> bool {
        self.target.hosts.has_abandoned_since(self.opened_at)
    }
}
