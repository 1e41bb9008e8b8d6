//! Starts, reloads and stops the service.

use crate::accounts::password::Hasher;
use crate::config::InspectorConfig;
use crate::events::feed::EventFeed;
use crate::events::search::indexer;
use crate::manual::Manual;
use crate::overview::sampler;
use crate::state::{AppState, ProcessState};
use crate::{alerts, http, routes};
use actix_web::{App, web};
use hooks_core::config::{ListenSetting, Service};
use hooks_core::db::Standby;
use hooks_core::secrets::sealed::Keyring;
use hooks_core::service::admin::healthz;
use hooks_core::service::key_check::{KeyCheck, NeededSecrets, SECRET_KEYS};
use hooks_core::service::{self, Addresses, ReloadOutcome, ServiceRuntime, StartError};
use hooks_core::sources::LiveSources;
use hooks_core::{Clock, ExposeSecret as _};
use hooks_http1::destination::{Resolver, SystemResolver};
use hooks_inspector_api::dev::DevSettings;
use hooks_postgres::{ConnectionOptions, DatabaseTarget, Pool};
use hooks_server::body_memory::DownloadMemory;
use hooks_server::{Server, ServerOptions};
use hooks_telemetry::tasks::restarting;
use parking_lot::RwLock;
use std::net::TcpListener;
use std::sync::{Arc, LazyLock};
use std::time::Duration;
use tokio::runtime::Handle;
use tokio::sync::Semaphore;

const NAME: &str = "hooks-inspector";
/// The connections outside of the pool: one for LISTEN, one for the search index.
const FIXED_CONNECTIONS: u32 = 2;
/// How long a request waits for a connection from the pool.
const CONNECTION_WAIT: Duration = Duration::from_secs(3);
/// How long a request body may take to arrive.
const BODY_TIME: Duration = Duration::from_secs(20);
/// The threads that read requests and write responses. The handlers run on the main runtime.
const HTTP_WORKERS: usize = 2;
/// How long running requests may take to finish after SIGTERM.
const DRAIN_SECONDS: u64 = 10;
/// The memory for connections of callers who have not signed in, which is enough for about 1,300
/// idle connections.
const UNAUTHENTICATED_BYTES: u64 = 32 << 20;
/// The memory for the bodies of downloads and exports: enough for the largest body of any preset.
const DOWNLOAD_BYTES: usize = 64 << 20;

/// The parts of the environment that tests replace.
#[derive(Clone, derive_more::Debug)]
pub struct Dependencies {
    /// The source of the current time.
    pub clock: Clock,
    /// Resolves the host names of push destinations.
    #[debug(skip)]
    pub resolver: Arc<dyn Resolver>,
    /// Used instead of `HOOKS_SECRET_KEYS`.
    #[debug(skip)]
    pub keyring: Option<Keyring>,
    /// Used instead of the variables that `hooksctl dev` sets.
    #[debug(skip)]
    pub dev: Option<DevSettings>,
    /// How long a request body may take to arrive.
    pub body_time: Duration,
}

impl Default for Dependencies {
    fn default() -> Self {
        Self {
            clock: Clock::system(),
            resolver: Arc::new(SystemResolver),
            keyring: None,
            dev: None,
            body_time: BODY_TIME,
        }
    }
}

/// The inspector after it has started.
#[derive(Debug)]
pub struct Running {
    /// What all services have: ports, metrics, readiness and background tasks.
    pub runtime: ServiceRuntime,
    server: Server,
    state: AppState,
}

/// Starts the service with its real dependencies.
///
/// # Errors
/// As for [`build`].
pub fn start(
    config: InspectorConfig,
    addresses: &Addresses,
    manual: &'static LazyLock<Manual>,
) -> Result<Running, StartError> {
    build(config, addresses, manual, Dependencies::default())
}

/// Opens the ports and starts serving without waiting for the database. Until the database is
/// ready, `/readyz` reports what is missing and requests that need it get 503. Needs a Tokio
/// runtime, on which the handlers then run.
///
/// # Errors
/// Fails if a database URL, the push policy or `HOOKS_SECRET_KEYS` is invalid, or if a port cannot
/// be opened.
pub fn build(
    config: InspectorConfig,
    addresses: &Addresses,
    manual: &'static LazyLock<Manual>,
    dependencies: Dependencies,
) -> Result<Running, StartError> {
    let target = config.primary_target()?;
    let listen_target = config.listen_target()?;
    let standby_target = config.standby_target()?;
    let policy = config.push.policy.clone();
    let keyring = match dependencies.keyring {
        Some(keyring) => Some(keyring),
        None => Keyring::from_env(&env_var)?,
    };

    let connections = config.inspector.max_connections - FIXED_CONNECTIONS;
    let pool = hooks_postgres::pool(
        &target,
        ConnectionOptions::service(NAME),
        connections,
        CONNECTION_WAIT,
    );
    let (mut runtime, listener) = ServiceRuntime::start(
        Service::Inspector,
        &config,
        addresses,
        &pool,
        &[SECRET_KEYS],
    )?;
    let stopping = runtime.shutdown.clone();

    let standby = standby_target.map(|target| {
        let standby = Standby::new(
            &target,
            ConnectionOptions::service(NAME),
            connections,
            pool.clone(),
        );
        standby.watched(&runtime.readiness, &runtime.metrics, &stopping)
    });

    let key_check = check_keys(&runtime, &pool, keyring.as_ref())?;

    let state = AppState::new(ProcessState {
        live_config: RwLock::new(Arc::new(config.clone())),
        live_sources: LiveSources::new(&config, pool.clone(), None),
        feed: EventFeed::default(),
        keyring,
        key_check,
        policy: RwLock::new(policy),
        resolver: dependencies.resolver,
        scripts: hooks_outgoing::script::Runner::new(),
        dev: dependencies.dev.or_else(|| DevSettings::from_env(&env_var)),
        body_time: dependencies.body_time,
        manual,
        pool,
        standby,
        clock: dependencies.clock,
        download_memory: DownloadMemory::new(DOWNLOAD_BYTES),
        live_reads: Semaphore::new(connections.div_ceil(2) as usize),
        findings_lock: Default::default(),
        recent_findings: Default::default(),
        hasher: Hasher::default(),
        oidc: Default::default(),
        oidc_policy: Default::default(),
        stopping,
        runtime: Handle::current(),
    });

    spawn_tasks(&mut runtime, &state, target, listen_target);
    let server =
        serve(listener, &runtime, state.clone()).map_err(|error| runtime.listen_error(error))?;
    runtime.essential.spawn("HTTP server", server.ended());

    Ok(Running {
        runtime,
        server,
        state,
    })
}

/// Starts checking that `HOOKS_SECRET_KEYS` belongs to this database. Without any encryption keys,
/// the inspector still becomes ready, but it can't store secrets.
fn check_keys(
    runtime: &ServiceRuntime,
    pool: &Pool,
    keyring: Option<&Keyring>,
) -> Result<Option<KeyCheck>, StartError> {
    if keyring.is_none() {
        let note = "HOOKS_SECRET_KEYS is not set: creating subscriptions and rotating their \
            secrets is disabled";
        runtime.readiness.note(SECRET_KEYS, Some(note.to_owned()));
        runtime.readiness.pass(SECRET_KEYS);
        return Ok(None);
    }

    let needed = NeededSecrets::OfSubscriptions;
    let check = KeyCheck::start(runtime, pool.clone(), keyring.cloned(), needed)?;
    Ok(Some(check))
}

fn env_var(name: &str) -> Option<String> {
    std::env::var(name).ok()
}

/// Starts the background tasks, which run until shutdown.
fn spawn_tasks(
    runtime: &mut ServiceRuntime,
    state: &AppState,
    primary: DatabaseTarget,
    listen_target: Option<DatabaseTarget>,
) {
    let follower_state = state.clone();
    runtime.follow_sources(&state.live_sources, move |_| {
        // `current` compiles the changed sources, so that no request has to.
        let state = follower_state.current();
        async move { state.store_oidc_policy().await }
    });

    let indexer = restarting("search index", {
        let state = state.clone();
        async move || indexer::run(state.clone(), primary.clone(), state.stopping.clone()).await
    });
    let sampler = restarting("samples", {
        let state = state.clone();
        async move || sampler::run(state.clone(), state.stopping.clone()).await
    });
    let evaluator = restarting("alerts", {
        let state = state.clone();
        let metrics = alerts::metrics::Metrics::register(&runtime.metrics);
        async move || alerts::run(state.clone(), metrics.clone()).await
    });
    let oidc_policy = restarting("single sign-on", {
        let state = state.clone();
        async move || restore_oidc_policy(state.clone()).await
    });
    let feed = restarting("live events", {
        let state = state.clone();
        async move || run_feed(&state, listen_target.clone()).await
    });

    runtime.tasks.extend([
        tokio::spawn(indexer),
        tokio::spawn(sampler),
        tokio::spawn(evaluator),
        tokio::spawn(oidc_policy),
        tokio::spawn(feed),
    ]);
}

async fn run_feed(state: &AppState, listen_target: Option<DatabaseTarget>) {
    let hints =
        listen_target.map(|target| hooks_postgres::listen(target, "hooks-inspector listen").0);
    let feed = state.feed.clone().run(
        state.pool.clone(),
        state.live_sources.clone(),
        hints,
        state.stopping.clone(),
    );
    feed.await;
}

async fn restore_oidc_policy(state: AppState) {
    let task = state
        .oidc_policy
        .restore_periodically(&state.live_config, &state.pool);
    state.stopping.run_until_cancelled(task).await;
}

fn serve(
    listener: TcpListener,
    runtime: &ServiceRuntime,
    state: AppState,
) -> std::io::Result<Server> {
    let state = web::Data::new(state);
    let options = ServerOptions::public(
        runtime.port_metrics(),
        UNAUTHENTICATED_BYTES,
        &state.config.trusted_proxies,
    );

    let options = ServerOptions {
        serves_pages: true,
        workers: HTTP_WORKERS,
        drain_seconds: DRAIN_SECONDS,
        ..options
    };

    Server::start(listener, options, move || {
        App::new()
            .app_data(state.clone())
            // Proxies and orchestrators call this with any host name.
            .route("/healthz", web::get().to(healthz))
            // For `hooksctl doctor` behind a proxy.
            .route("/api/_healthz", web::get().to(healthz))
            .configure(|config| http::configure(config, routes::table()))
    })
}

/// The settings that the open database connections depend on. Changing them requires a restart,
/// whereas a reload applies all other settings in place.
#[derive(PartialEq)]
struct ConnectionSettings<'a> {
    primary_url: &'a str,
    listen_url: Option<&'a str>,
    standby_url: Option<&'a str>,
    max_connections: u32,
}

fn connection_settings(config: &InspectorConfig) -> ConnectionSettings<'_> {
    let listen_url = match &config.listen {
        ListenSetting::Same => Some(config.database_url.expose_secret()),
        ListenSetting::Url(url) => Some(url.expose_secret()),
        ListenSetting::Off => None,
    };
    let standby_url = config
        .read_database_url
        .as_ref()
        .map(|url| url.expose_secret());

    ConnectionSettings {
        primary_url: config.database_url.expose_secret(),
        listen_url,
        standby_url,
        max_connections: config.inspector.max_connections,
    }
}

impl service::RunningService for Running {
    type Config = InspectorConfig;

    fn check(config: &InspectorConfig) -> Result<(), StartError> {
        config.primary_target()?;
        config.listen_target()?;
        config.standby_target()?;
        Ok(())
    }

    fn runtime(&self) -> &ServiceRuntime {
        &self.runtime
    }

    async fn reload(&self, config: &InspectorConfig) -> Result<ReloadOutcome, StartError> {
        if connection_settings(config) != connection_settings(&self.state.config) {
            return Ok(ReloadOutcome::NeedsRestart);
        }

        *self.state.policy.write() = config.push.policy.clone();
        self.server.set_trusted_proxies(&config.trusted_proxies);
        *self.state.live_config.write() = Arc::new(config.clone());
        self.state.live_sources.reconfigure(config);
        Ok(ReloadOutcome::InPlace)
    }

    async fn stop(self) {
        self.runtime.begin_shutdown();
        self.server.stop().await;
        self.runtime.stop().await;
    }
}
