//! The parts that every running service has: its ports, readiness, metrics and background tasks.

use super::instance::Instance;
use super::{ServiceConfig, StartError};
use crate::config::Service;
use crate::db;
use crate::service::admin;
use crate::sources::{LiveSources, SourcesSnapshot};
use hooks_postgres::{Pool, StoreError};
use hooks_server::{Server, ServerMetrics};
use hooks_telemetry::metrics::Metrics;
use hooks_telemetry::readiness::Readiness;
use hooks_telemetry::tasks::{EssentialTasks, restarting};
use prometheus_client::metrics::counter::Counter;
use prometheus_client::metrics::gauge::Gauge;
use std::io::ErrorKind;
use std::net::{SocketAddr, TcpListener};
use std::sync::Arc;
use std::time::Duration;
use tokio::task::JoinHandle;
use tokio::time::{Instant, timeout_at};
use tokio_util::sync::{CancellationToken, DropGuard};

/// How long background tasks may take to clean up when the service stops.
const CLEANUP_TIMEOUT: Duration = Duration::from_secs(2);
/// The pause after a snapshot of the sources could not be applied.
const APPLY_RETRY: Duration = Duration::from_secs(1);

crate::metrics! {
    /// The metrics of the public port of ingest, subscribe and the inspector.
    PortMetrics in "hooks_http" {
        #[unstable]
        "Open connections"
        connections: Gauge;
        #[unstable]
        "Connections without a verified request that were closed to make room for newer ones"
        connections_dropped: Counter;
        #[unstable]
        "Connections that were closed because the head of a request took too long"
        slow_heads: Counter;
    }
}

/// The addresses on which a service listens.
#[derive(Debug, Clone)]
pub struct Addresses {
    /// The public port, as `address:port`.
    pub listen: String,
    /// The admin port, as `address:port`.
    pub admin: String,
}

impl Addresses {
    /// Free ports on loopback.
    pub fn free() -> Self {
        Self {
            listen: "127.0.0.1:0".to_owned(),
            admin: "127.0.0.1:0".to_owned(),
        }
    }
}

/// The common parts of a running service.
#[derive(Debug)]
pub struct ServiceRuntime {
    /// The address to which the public port is bound.
    pub address: SocketAddr,
    /// The address to which the admin port is bound.
    pub admin_address: SocketAddr,
    /// What `/readyz` reports.
    pub readiness: Readiness,
    /// What `/metrics` reports.
    pub metrics: Metrics,
    /// This process's row in `service_instances`.
    pub instance: Instance,
    /// Tells background tasks to stop.
    pub shutdown: CancellationToken,
    /// The tasks for which [`Self::stop`] waits.
    pub tasks: Vec<JoinHandle<()>>,
    /// The tasks without which the service can't work. It stops if one of them ends.
    pub essential: EssentialTasks,
    shutdown_on_drop: DropGuard,
    admin: Server,
}

impl ServiceRuntime {
    /// Opens both ports, serves the admin port, and starts to check the database. Returns the
    /// public port for the service to serve. The service is ready once the database is writable,
    /// its schema fits, and all `conditions` are met.
    ///
    /// # Errors
    /// If a port cannot be opened.
    pub fn start(
        service: Service,
        config: &impl ServiceConfig,
        addresses: &Addresses,
        pool: &Pool,
        conditions: &[&'static str],
    ) -> Result<(Self, TcpListener), StartError> {
        let (listener, address) = bind("--listen", &addresses.listen)?;
        let (admin_listener, admin_address) = bind("--admin-listen", &addresses.admin)?;

        let readiness = Readiness::waiting_for(&[&[db::DATABASE, db::SCHEMA], conditions].concat());
        let metrics = Metrics::default();
        let admin = admin::serve(admin_listener, readiness.clone(), metrics.clone())
            .map_err(|error| format!("--admin-listen {admin_address}: {error}"))?;

        let shutdown = CancellationToken::new();
        let shutdown_on_drop = shutdown.clone().drop_guard();
        let instance = Instance::new(service, config);
        db::watch_database(pool.clone(), readiness.clone(), shutdown.clone());
        let max_connections = config.max_connections().into();
        let heartbeat =
            instance
                .clone()
                .keep_alive(pool.clone(), max_connections, shutdown.clone());

        let runtime = Self {
            address,
            admin_address,
            readiness,
            metrics,
            instance,
            shutdown,
            tasks: vec![heartbeat],
            essential: EssentialTasks::default(),
            shutdown_on_drop,
            admin,
        };
        Ok((runtime, listener))
    }

    /// Keeps `sources` up to date until shutdown. Calls `apply` with the current snapshot, again
    /// after every change, and again after a failure. Once `apply` succeeds, the heartbeat reports
    /// that this process serves the snapshot's revision.
    pub fn follow_sources<F>(
        &mut self,
        sources: &LiveSources,
        mut apply: impl FnMut(Arc<SourcesSnapshot>) -> F + Send + 'static,
    ) where
        F: Future<Output = Result<(), StoreError>> + Send + 'static,
    {
        let instance = self.instance.clone();
        let mut changes = sources.changes();
        let follow = restarting("apply sources", async move || {
            loop {
                let snapshot = changes.borrow_and_update().clone();
                let revision = snapshot.revision();
                match apply(snapshot).await {
                    Ok(()) => {
                        instance.report_revision(revision);
                        let _ = changes.changed().await;
                    }
                    Err(error) => {
                        log::debug!("cannot apply the sources yet: {error}");
                        let _ = tokio::time::timeout(APPLY_RETRY, changes.changed()).await;
                    }
                }
            }
        });

        let sources = sources.clone();
        let poll = restarting("read sources", async move || sources.poll().await);

        let shutdown = self.shutdown.clone();
        self.tasks.push(tokio::spawn(async move {
            tokio::select! {
                () = poll => {}
                () = follow => {}
                () = shutdown.cancelled() => {}
            }
        }));
    }

    /// Registers the metrics of the public port.
    pub fn port_metrics(&self) -> ServerMetrics {
        let registered = PortMetrics::register(&self.metrics);
        ServerMetrics {
            connections: registered.connections,
            connections_dropped: registered.connections_dropped,
            slow_heads: registered.slow_heads,
        }
    }

    /// The error for a server that cannot start on the public port.
    pub fn listen_error(&self, error: std::io::Error) -> StartError {
        StartError::from(format!("--listen {}: {error}", self.address))
    }

    /// Reports that the service is not ready, and tells background tasks to stop.
    pub fn begin_shutdown(&self) {
        self.readiness.stop();
        self.shutdown_on_drop.token().cancel();
    }

    /// Stops the background tasks, then closes the admin port. Aborts tasks that take too long.
    pub async fn stop(self) {
        self.begin_shutdown();

        let deadline = Instant::now() + CLEANUP_TIMEOUT;
        for mut task in self.tasks {
            if timeout_at(deadline, &mut task).await.is_err() {
                task.abort();
            }
        }

        self.admin.stop().await;
    }
}

/// Opens a port. Port 0 selects a free one. The error says what the user can do.
fn bind(flag: &str, address: &str) -> Result<(TcpListener, SocketAddr), StartError> {
    let explain = |error| bind_error(flag, address, &error);

    let listener = TcpListener::bind(address).map_err(explain)?;
    listener.set_nonblocking(true).map_err(explain)?;
    let bound = listener.local_addr().map_err(explain)?;
    Ok((listener, bound))
}

fn bind_error(flag: &str, address: &str, error: &std::io::Error) -> StartError {
    let hint = match error.kind() {
        ErrorKind::AddrInUse => "another process has this port; stop it or choose another",
        ErrorKind::PermissionDenied => "this port requires root privileges; choose one above 1023",
        _ => "use an address of this machine, such as 127.0.0.1:8080",
    };
    format!("{flag} {address} cannot be opened: {error}; {hint}").into()
}
