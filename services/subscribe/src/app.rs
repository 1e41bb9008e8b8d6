//! Assembles the service: pool, hub, watchers and the two HTTP servers.

use crate::config::SubscribeConfig;
use crate::hub::{Hub, HubSettings};
use crate::metrics::SubscribeMetrics;
use crate::registry::{CutReason, Registry};
use crate::routes::ReportPolicy;
use crate::routes::{AppState, WaitingStreams, cors, not_found, request_id, routes};
use crate::socket::StreamSocket;
use crate::store::Database;
use crate::watchers::{TokenUse, publish_listeners, watch_memory, watch_stalls, watch_tokens};
use crate::{openapi, rules};
use actix_web::{App, middleware, web};
use hooks_core::db::Standby;
use hooks_core::service::{self, Addresses, ReloadOutcome, ServiceRuntime, StartError};
use hooks_core::sources::LiveSources;
use hooks_core::{Clock, config};
use hooks_postgres::{ConnectionOptions, pool};
use hooks_server::body_memory::DownloadMemory;
use hooks_server::{OnConnect, Server, ServerOptions};
use hooks_telemetry::tasks::EssentialTasks;
use std::net::TcpListener;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::Semaphore;
use tokio::task::JoinHandle;
use uuid::Uuid;

/// The memory for connections whose token is not checked yet. It is enough for about 5,000
/// listeners that reconnect at once.
const UNAUTHENTICATED_BYTES: u64 = 128 << 20;
/// The memory for downloads and exports. One client may take three quarters of it, and the rest
/// still holds GitHub's largest body, which is 25 MiB.
const DOWNLOAD_BYTES: usize = 100 << 20;
/// The connections outside of the pool: one for LISTEN, one for new events.
const FIXED_CONNECTIONS: u32 = 2;
/// Backfill reads leave a part of the pool to other requests. With 5, that part is a fifth.
const RESERVED_CONNECTION_RATIO: usize = 5;
/// The maximum number of connections that backfill reads leave to other requests.
const MAX_RESERVED_CONNECTIONS: usize = 4;
const ABOUT: &str =
    "This is the subscribe service of hooks. It streams events from /subscribe/<source>.\n";
/// How long a request waits for a free connection of the pool.
const CONNECTION_WAIT: Duration = Duration::from_secs(3);
/// `TCP_USER_TIMEOUT`: the kernel closes a connection whose peer acknowledges nothing for this
/// long.
const USER_TIMEOUT: Duration = Duration::from_secs(60);

/// Values that tests replace.
#[derive(Debug, Clone)]
pub struct Dependencies {
    /// The clock that determines which events are stale in an initial backfill.
    pub clock: Clock,
    /// How long a source's newest events stay in memory after its last listener has left.
    pub ring_idle: Duration,
    /// How many new streams may wait for the database at the same time.
    pub max_waiting_streams: usize,
    /// How long each of those streams may wait.
    pub max_stream_wait: Duration,
}

impl Default for Dependencies {
    fn default() -> Self {
        Self {
            clock: Clock::system(),
            ring_idle: Duration::from_secs(60),
            max_waiting_streams: 1_000,
            max_stream_wait: Duration::from_secs(20),
        }
    }
}

/// The running service.
#[derive(Debug)]
pub struct Running {
    /// What every service has: its addresses, readiness, metrics and background tasks.
    pub runtime: ServiceRuntime,
    live_sources: LiveSources,
    hub: Arc<Hub>,
    registry: Registry,
    reports: Arc<ReportPolicy>,
    server: Server,
}

/// Starts the service with production settings.
///
/// # Errors
/// As [`build`].
pub async fn start(config: SubscribeConfig, addresses: &Addresses) -> Result<Running, StartError> {
    build(config, addresses, Dependencies::default()).await
}

/// Opens the ports and serves at once. Until the database is reachable, `/readyz` reports what is
/// missing and requests that need the database get a 503.
///
/// # Errors
/// The configuration is invalid, or a port cannot be opened. An unreachable database is not an
/// error.
pub async fn build(
    config: SubscribeConfig,
    addresses: &Addresses,
    dependencies: Dependencies,
) -> Result<Running, StartError> {
    let settings = hub_settings(&config, dependencies.ring_idle)?;

    let pool_size = config.subscribe.max_connections - FIXED_CONNECTIONS;
    let options = ConnectionOptions::service("hooks-subscribe");
    let pool = pool(&settings.target, options, pool_size, CONNECTION_WAIT);
    let (mut runtime, listener) =
        ServiceRuntime::start(config::Service::Subscribe, &config, addresses, &pool, &[])?;
    let ServiceRuntime {
        readiness,
        metrics,
        shutdown,
        instance,
        ..
    } = &runtime;

    let standby = config.standby_target()?.map(|target| {
        Standby::new(&target, options, pool_size, pool.clone())
            .watched(readiness, metrics, shutdown)
    });
    let live_sources = LiveSources::new(&config, pool.clone(), None);
    let database = Database::new(pool, standby);

    let subscribe_metrics = SubscribeMetrics::register(metrics);
    let registry = Registry::new(subscribe_metrics.clone());
    let gauge = subscribe_metrics.held_streams.clone();
    let hub = Hub::start(
        settings,
        live_sources.clone(),
        database.clone(),
        subscribe_metrics,
        &runtime.essential,
        shutdown.clone(),
    );

    let reports = Arc::new(ReportPolicy::new(config.record_error_responses));
    let service = AppState {
        reports: Arc::clone(&reports),
        hub: Arc::clone(&hub),
        registry: registry.clone(),
        database,
        clock: dependencies.clock,
        settings: config.subscribe.clone(),
        token_use: TokenUse::default(),
        download_memory: DownloadMemory::new(DOWNLOAD_BYTES),
        waiting_streams: WaitingStreams {
            permits: Semaphore::new(dependencies.max_waiting_streams),
            max_wait: dependencies.max_stream_wait,
            gauge,
        },
        shutdown: shutdown.clone(),
    };
    let listener_writer = start_watchers(&service, &runtime.essential, instance.id);
    runtime.tasks.push(listener_writer);
    follow_sources(
        &mut runtime,
        &live_sources,
        Arc::clone(&hub),
        registry.clone(),
    );

    let server =
        serve(listener, &runtime, service, &config).map_err(|error| runtime.listen_error(error))?;
    runtime.essential.spawn("HTTP server", server.ended());

    Ok(Running {
        runtime,
        live_sources,
        hub,
        registry,
        reports,
        server,
    })
}

/// Starts the tasks that watch open streams. Returns the one that writes the `listeners` table,
/// because shutdown waits for it.
fn start_watchers(
    service: &AppState,
    essential: &EssentialTasks,
    instance: Uuid,
) -> JoinHandle<()> {
    let AppState {
        hub,
        registry,
        database,
        settings,
        token_use,
        shutdown,
        ..
    } = service;

    let tokens = watch_tokens(Arc::clone(hub), registry.clone());
    essential.spawn_until("tokens", shutdown, tokens);

    let stalls = watch_stalls(registry.clone(), settings.stall_timeout);
    essential.spawn_until("stalls", shutdown, stalls);

    let memory = watch_memory(Arc::clone(hub), registry.clone());
    essential.spawn_until("memory", shutdown, memory);

    publish_listeners(
        instance,
        registry.clone(),
        token_use.clone(),
        database.clone(),
        shutdown.clone(),
    )
}

/// Applies each later change of the sources.
fn follow_sources(
    runtime: &mut ServiceRuntime,
    live_sources: &LiveSources,
    hub: Arc<Hub>,
    registry: Registry,
) {
    runtime.follow_sources(live_sources, move |_| {
        update_sources(&hub, &registry);
        std::future::ready(Ok(()))
    });
}

/// Applies the newest snapshot of the sources, and cuts the streams of sources that it no longer
/// has. Deleted managed sources stay in the snapshot, so they stay readable.
fn update_sources(hub: &Hub, registry: &Registry) {
    for removed_feed in hub.update_sources() {
        registry.cut_where(CutReason::SourceGone, |stream| {
            stream.source == removed_feed.source
        });
    }
}

/// How many backfill reads may run at the same time. They leave a part of the pool to other
/// requests, unless it has only one connection.
fn backfill_reads(config: &SubscribeConfig) -> usize {
    let pool_size = (config.subscribe.max_connections - FIXED_CONNECTIONS) as usize;
    let reserved = pool_size
        .div_ceil(RESERVED_CONNECTION_RATIO)
        .min(MAX_RESERVED_CONNECTIONS);
    let available = pool_size - reserved;

    config.subscribe.backfill_reads.min(available).max(1)
}

fn hub_settings(config: &SubscribeConfig, ring_idle: Duration) -> Result<HubSettings, StartError> {
    rules::check(config)?;
    Ok(HubSettings {
        ring_bytes: config.subscribe.ring_bytes,
        ring_idle,
        backfill_reads: backfill_reads(config),
        target: config.primary_target()?,
        listen_target: config.listen_target()?,
    })
}

fn serve(
    listener: TcpListener,
    runtime: &ServiceRuntime,
    service: AppState,
    config: &SubscribeConfig,
) -> std::io::Result<Server> {
    let user_timeout = USER_TIMEOUT.max(config.subscribe.stall_timeout);
    let service = web::Data::new(service);

    let on_connect: OnConnect = Arc::new(move |stream, data| {
        let socket = StreamSocket::new(stream, user_timeout);
        match socket {
            Ok(socket) => {
                data.insert(Arc::new(socket));
            }
            Err(error) => log::warn!("cannot prepare a connection for streaming: {error}"),
        }
    });
    let options = ServerOptions {
        on_connect: Some(on_connect),
        // Detects a disconnected client at once instead of at the second keepalive.
        allows_half_closed: false,
        ..ServerOptions::public(
            runtime.port_metrics(),
            UNAUTHENTICATED_BYTES,
            &config.trusted_proxies,
        )
    };

    Server::start(listener, options, move || {
        App::new()
            .app_data(service.clone())
            .wrap(cors(&service.settings.allow_origins))
            .wrap(middleware::from_fn(request_id))
            .configure(routes)
            .configure(openapi::route)
            .route("/", web::get().to(async || ABOUT))
            .default_service(web::to(not_found))
    })
}

impl service::RunningService for Running {
    type Config = SubscribeConfig;

    fn check(config: &SubscribeConfig) -> Result<(), StartError> {
        config.standby_target()?;
        hub_settings(config, Duration::ZERO).map(drop)
    }

    fn runtime(&self) -> &ServiceRuntime {
        &self.runtime
    }

    /// Applies changes to sources and to `push.record_error_responses`; all other settings need a
    /// restart.
    async fn reload(&self, config: &SubscribeConfig) -> Result<ReloadOutcome, StartError> {
        rules::check(config)?;
        self.reports
            .set_stores_responses(config.record_error_responses);
        self.live_sources.reconfigure(config);
        update_sources(&self.hub, &self.registry);
        Ok(ReloadOutcome::InPlace)
    }

    async fn stop(self) {
        self.runtime.readiness.stop();
        self.server.pause().await;
        self.registry.close();
        self.runtime.begin_shutdown();
        self.server.stop().await;
        self.runtime.stop().await;
    }
}
