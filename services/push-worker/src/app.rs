//! Assembles, starts and stops the service.
//!
//! # Invariant: stopping loses nothing
//!
//! After SIGTERM a worker makes no new claims, and at once releases the claims for which it has
//! sent nothing. Open requests may finish and are recorded. Any that are still open at the *drain
//! deadline*, `push.drain` after the signal, are cut off.
//!
//! The exit code is 0. If an essential task ends, the worker stops in the same way, but its exit
//! code is 1. Killing a worker at any moment loses nothing.

use crate::APPLICATION;
use crate::attempt::config::{LiveConfig, WorkerConfig};
use crate::attempt::context::RequestContext;
use crate::attempt::deliver::Deliverer;
use crate::attempt::error_readers::ErrorReaders;
use crate::attempt::network::Network;
use crate::attempt::probes;
use crate::attempt::script::Scripts;
use crate::attempt::sender::HttpSender;
use crate::attempt::test_requests;
use crate::claim::cache::SubscriptionCache;
use crate::claim::claimer::{CLAIMS, Claimer, ClaimerState};
use crate::claim::filtering::FilterTask;
use crate::claim::sessions::ClaimSessions;
use crate::claim::start::AttemptStarter;
use crate::claim::{scan, status};
use crate::config::PushConfig;
use crate::dependencies::Dependencies;
use crate::limits::Limits;
use crate::limits::bodies::large_bodies;
use crate::limits::script_queue::ScriptQueue;
use crate::limits::slots::Slots;
use crate::limits::window::{self, Windows};
use crate::maintenance::{self, MaintenanceSchedule};
use crate::metrics::Metrics;
use crate::record::batching::ReportBatches;
use crate::record::health::{self, HealthTracker};
use crate::record::recorder::Recorder;
use crate::record::totals::TotalsWriter;
use crate::record::watchdog;
use crate::work::identity::WorkerIdentity;
use crate::work::list::WorkList;
use actix_web::web;
use hooks_core::config::{ListenSetting, Service};
use hooks_core::db::ChangeHint;
use hooks_core::secrets::sealed::Keyring;
use hooks_core::service::admin;
use hooks_core::service::key_check::{KeyCheck, NeededSecrets, SECRET_KEYS};
use hooks_core::service::spans::Spans;
use hooks_core::service::{self, Addresses, ReloadOutcome, ServiceRuntime, StartError};
use hooks_core::sources::LiveSources;
use hooks_core::{ExposeSecret as _, FieldError};
use hooks_http1::DnsCache;
use hooks_outgoing::script::Runner;
use hooks_postgres::{
    ConnectionOptions, DatabaseTarget, ListenState, Pool, ReconnectingConnection,
};
use hooks_push_api::declared;
use hooks_server::{Server, ServerOptions};
use hooks_telemetry::tasks::restarting;
use std::net::TcpListener;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::{Notify, mpsc, watch};
use tokio::task::JoinHandle;
use tokio::time::timeout;
use tokio_util::sync::CancellationToken;
use tokio_util::task::TaskTracker;

/// The time for recording the last results after the drain deadline.
const RECORD_LIMIT: Duration = Duration::from_secs(5);

/// The number of database sessions outside the pool: one each for claims, results, LISTEN and
/// maintenance.
const FIXED_SESSIONS: u32 = 4;
/// With this many connections, one of them is a second session for claims (`claim/sessions.rs`).
const CONNECTIONS_FOR_TWO_CLAIMS: u32 = 8;
/// How long a task waits for a connection of the pool.
const POOL_TIMEOUT: Duration = Duration::from_secs(3);
/// How many health updates can be queued before the recorder has to wait. It is a little more than
/// the health tracker takes in one batch.
const HEALTH_QUEUE_LENGTH: usize = 1024;

/// A running service.
#[derive(Debug)]
pub struct Running {
    /// What every service has: readiness, metrics, side tasks and the shutdown signal.
    pub runtime: ServiceRuntime,
    delivery_tasks: DeliveryTasks,
    worker_config: watch::Sender<Arc<WorkerConfig>>,
    schedule: watch::Sender<Arc<MaintenanceSchedule>>,
    sources: LiveSources,
    dependencies: Dependencies,
    /// The configuration at startup, to which a reload compares the settings that need a restart.
    started_with: PushConfig,
    server: Server,
}

impl service::RunningService for Running {
    type Config = PushConfig;

    const TASKS: &[service::OneOffTask] = maintenance::JOBS;

    fn check(config: &PushConfig) -> Result<(), StartError> {
        config.primary_target()?;
        config.listen_target()?;
        maintenance::target(config)?;
        HttpSender::new(&config.push)?;
        check_declared(config)
    }

    fn runtime(&self) -> &ServiceRuntime {
        &self.runtime
    }

    /// Applies a new configuration. Open requests keep the configuration that they began with, so a
    /// reload never waits for them.
    async fn reload(&self, config: &PushConfig) -> Result<ReloadOutcome, StartError> {
        let mut config = config.clone();
        let ignored_keys = revert_restart_only_keys(&self.started_with, &mut config);
        let worker_config = WorkerConfig::new(&config, &*self.dependencies.wrap_sender)?;
        let schedule = MaintenanceSchedule::new(&config)?;

        // Update the sources first, because the new configuration makes the worker read its
        // subscriptions again.
        self.sources.reconfigure(&config);
        self.worker_config.send_replace(Arc::new(worker_config));
        self.schedule.send_replace(Arc::new(schedule));

        if !ignored_keys.is_empty() {
            log::warn!(
                "restart the push-worker to apply {}; all other changes are applied",
                ignored_keys.join(", ")
            );
        }
        Ok(ReloadOutcome::InPlace)
    }

    async fn stop(self) {
        self.runtime.begin_shutdown();

        let limit = self.worker_config.borrow().push.drain;
        self.delivery_tasks.drain(limit).await;

        self.dependencies.spans.clone().stop().await;
        self.server.stop().await;
        self.runtime.stop().await;
    }
}

/// Starts the service with the real clock and network.
///
/// # Errors
/// If the encryption keys are missing or invalid, or if [`build`] fails.
pub async fn start(config: PushConfig, addresses: &Addresses) -> Result<Running, StartError> {
    let keyring = Keyring::required(&|name| std::env::var(name).ok())?;
    let dependencies = Dependencies::real()?;
    build(config, keyring, addresses, dependencies).await
}

/// Opens the ports and starts all tasks. If the database is unreachable, the service waits for it.
///
/// # Errors
/// If the configuration is invalid, or a port cannot be opened.
pub async fn build(
    config: PushConfig,
    keyring: Keyring,
    addresses: &Addresses,
    dependencies: Dependencies,
) -> Result<Running, StartError> {
    let target = config.primary_target()?;
    check_declared(&config)?;
    let worker_config = WorkerConfig::new(&config, &*dependencies.wrap_sender)?;
    let worker_config = watch::Sender::new(Arc::new(worker_config));
    let schedule = watch::Sender::new(Arc::new(MaintenanceSchedule::new(&config)?));

    hooks_server::raise_descriptors();
    let pool = connection_pool(&target, &config);
    let (mut runtime, listener) = ServiceRuntime::start(
        Service::PushWorker,
        &config,
        addresses,
        &pool,
        &[status::PROTOCOL, CLAIMS, SECRET_KEYS],
    )?;
    log::info!(
        worker:% = runtime.instance.id, concurrency = config.push.concurrency;
        "claiming deliveries under this name"
    );

    let needed_secrets = NeededSecrets::OfSubscriptions;
    let key_check = KeyCheck::start(
        &runtime,
        pool.clone(),
        Some(keyring.clone()),
        needed_secrets,
    )?;

    let metrics = Metrics::register(&runtime.metrics);
    let sources = LiveSources::new(&config, pool.clone(), None);
    let wakers = Wakers::default();
    let parts = SharedParts {
        identity: WorkerIdentity {
            name: runtime.instance.id.to_string(),
            protocol: dependencies.protocol,
        },
        config: LiveConfig(worker_config.subscribe()),
        listen: start_listening(
            &config,
            wakers.clone(),
            sources.clone(),
            runtime.shutdown.clone(),
        )?,
        network: Network {
            resolver: Arc::new(DnsCache::new(dependencies.resolver.clone())),
            clock: dependencies.clock.clone(),
            cut_off: CancellationToken::new(),
            error_readers: ErrorReaders::default(),
        },
        scripts: Scripts {
            runner: Runner::new(),
            metrics: metrics.clone(),
        },
        windows: Windows::default(),
        keyring,
        key_check,
        sources,
        pool,
        metrics,
        wakers,
    };

    let delivery_tasks = parts.start_delivery_tasks(&runtime, &target, dependencies.spans.clone());
    parts.start_side_tasks(&mut runtime);

    // Maintenance can be aborted at any point, because its next run finishes the work.
    let maintenance = maintenance::spawn(
        schedule.subscribe(),
        runtime.readiness.clone(),
        runtime.shutdown.clone(),
    );
    runtime.tasks.extend([maintenance]);

    follow_sources(&mut runtime, &parts.sources, parts.wakers);
    let server = serve_health(listener).map_err(|error| runtime.listen_error(error))?;
    runtime.essential.spawn("HTTP server", server.ended());

    Ok(Running {
        runtime,
        delivery_tasks,
        worker_config,
        schedule,
        sources: parts.sources,
        dependencies,
        started_with: config,
        server,
    })
}

fn connection_pool(target: &DatabaseTarget, config: &PushConfig) -> Pool {
    let all = config.push.max_connections;
    let size = all - FIXED_SESSIONS - u32::from(all >= CONNECTIONS_FOR_TWO_CLAIMS);
    let options = ConnectionOptions::service(APPLICATION);
    hooks_postgres::pool(target, options, size, POOL_TIMEOUT)
}

/// Creates the session of the claimer or the recorder, which plans each statement only once.
fn dedicated_session(target: &DatabaseTarget) -> ReconnectingConnection {
    let options = ConnectionOptions {
        generic_plans: true,
        ..ConnectionOptions::service(APPLICATION)
    };
    ReconnectingConnection::new(target.clone(), options)
}

/// The values that several tasks need. This struct exists only during startup, when each task gets
/// clones of the fields that it uses.
struct SharedParts {
    identity: WorkerIdentity,
    config: LiveConfig,
    keyring: Keyring,
    /// Holds back the tasks that send requests until the encryption key has been checked, because
    /// all requests would fail with a wrong key.
    key_check: KeyCheck,
    sources: LiveSources,
    pool: Pool,
    listen: ListenState,
    network: Network,
    scripts: Scripts,
    windows: Windows,
    metrics: Metrics,
    wakers: Wakers,
}

/// Wakes tasks before their next poll.
#[derive(Clone, Default)]
struct Wakers {
    /// Wakes the claiming loop, and the task that scans the database for work.
    work: Arc<WorkList>,
    /// Wakes the task that applies filters.
    new_events: Arc<Notify>,
    new_tests: Arc<Notify>,
}

impl SharedParts {
    /// Starts the steps of a delivery, and connects them with channels: claim, attempt, record,
    /// health.
    fn start_delivery_tasks(
        &self,
        runtime: &ServiceRuntime,
        target: &DatabaseTarget,
        spans: Spans,
    ) -> DeliveryTasks {
        let concurrency = self.config.current().push.concurrency;
        let (report_sender, report_receiver) = mpsc::channel(concurrency);
        let (health_sender, health_receiver) = mpsc::channel(HEALTH_QUEUE_LENGTH);
        let attempts = TaskTracker::new();

        let deliverer = Arc::new(Deliverer {
            network: self.network.clone(),
            scripts: self.scripts.clone(),
            pool: self.pool.clone(),
            large_bodies: large_bodies(),
            spans,
            shutdown: runtime.shutdown.clone(),
        });

        let limits = self.limits(concurrency);
        let batches = ReportBatches {
            reports: report_receiver,
            work: self.wakers.work.clone(),
            limits: limits.clone(),
        };
        let has_two = self.config.current().push.max_connections >= CONNECTIONS_FOR_TWO_CLAIMS;
        let second_session = has_two.then(|| dedicated_session(target));
        let claimer = Claimer {
            identity: self.identity.clone(),
            sessions: ClaimSessions::new(dedicated_session(target), second_session),
            work: self.wakers.work.clone(),
            limits,
            subscriptions: SubscriptionCache::new(
                self.config.clone(),
                self.keyring.clone(),
                self.sources.clone(),
            ),
            starter: AttemptStarter {
                deliverer,
                tasks: attempts.clone(),
                reports: report_sender,
                health: health_sender.clone(),
                metrics: self.metrics.clone(),
            },
            readiness: runtime.readiness.clone(),
            state: ClaimerState::default(),
        };

        let recorder = Recorder::new(
            self.identity.clone(),
            dedicated_session(target),
            self.wakers.work.clone(),
            health_sender,
            self.metrics.clone(),
            runtime.readiness.clone(),
        );
        let tracker = HealthTracker {
            pool: self.pool.clone(),
            config: self.config.clone(),
            work: self.wakers.work.clone(),
        };

        let worker = self.identity.name.clone();
        let totals = TotalsWriter::new(recorder.counter(), self.pool.clone(), worker);
        let recording_ended = CancellationToken::new();

        let shutdown = &runtime.shutdown;
        let claiming = self.key_check.gate(shutdown, claimer.run(shutdown.clone()));

        let essential = &runtime.essential;
        DeliveryTasks {
            claimer: essential.spawn("claimer", claiming),
            recorder: essential.spawn("recorder", recorder.run(batches)),
            health: essential.spawn("health", health::run(tracker, health_receiver)),
            totals: essential.spawn("totals", totals.run(recording_ended.clone())),
            recording_ended,
            attempts,
            cut_off: self.network.cut_off.clone(),
        }
    }

    fn limits(&self, concurrency: usize) -> Limits {
        let work = self.wakers.work.clone();
        Limits {
            slots: Slots::new(concurrency, self.metrics.in_flight.clone()),
            windows: self.windows.clone(),
            script_queue: ScriptQueue::new(concurrency, work, self.metrics.script_queue.clone()),
        }
    }

    /// Starts the tasks that own no claim, so that a shutdown need not drain them.
    fn start_side_tasks(&self, runtime: &mut ServiceRuntime) {
        let Self {
            config,
            pool,
            listen,
            metrics,
            ..
        } = self;
        let Wakers {
            work,
            new_events,
            new_tests,
        } = self.wakers.clone();
        let protocol = self.identity.protocol;
        let readiness = runtime.readiness.clone();
        let shutdown = runtime.shutdown.clone();

        let filtering = FilterTask::new(
            pool.clone(),
            config.clone(),
            protocol,
            work.clone(),
            metrics.clone(),
        );
        let context = Arc::new(RequestContext {
            network: self.network.clone(),
            scripts: self.scripts.clone(),
            pool: pool.clone(),
            config: config.clone(),
            keyring: self.keyring.clone(),
            sources: self.sources.clone(),
        });

        let probing = probes::run(context.clone(), shutdown.clone());
        let testing = test_requests::run(context, new_tests, listen.clone(), shutdown.clone());

        let essential = &runtime.essential;
        runtime.tasks.extend([
            essential.spawn("probes", self.key_check.gate(&shutdown, probing)),
            filtering.start(
                essential.clone(),
                new_events,
                listen.clone(),
                shutdown.clone(),
            ),
            essential.spawn(
                "scan",
                scan::run(
                    pool.clone(),
                    config.clone(),
                    work.clone(),
                    listen.clone(),
                    shutdown.clone(),
                ),
            ),
            essential.spawn(
                "windows",
                window::save(self.windows.clone(), pool.clone(), work, shutdown.clone()),
            ),
            essential.spawn("test requests", self.key_check.gate(&shutdown, testing)),
            essential.spawn(
                "watchdog",
                watchdog::run(pool.clone(), config.clone(), shutdown.clone()),
            ),
            essential.spawn(
                "status",
                status::run(pool.clone(), protocol, metrics.clone(), readiness, shutdown),
            ),
        ]);
    }
}

/// Resets the configuration keys that only a restart can change to their `running` values. Returns
/// the names of the keys that it had to reset.
fn revert_restart_only_keys(running: &PushConfig, changed: &mut PushConfig) -> Vec<&'static str> {
    let mut changed_keys = Vec::new();
    if running.database_url.expose_secret() != changed.database_url.expose_secret() {
        changed_keys.push("database_url");
    }
    if !is_same_listen(&running.listen, &changed.listen) {
        changed_keys.push("listen_database_url");
    }
    if running.push.concurrency != changed.push.concurrency {
        changed_keys.push("push.concurrency");
    }
    if running.push.max_connections != changed.push.max_connections {
        changed_keys.push("push.max_connections");
    }

    changed.common.database_url = running.database_url.clone();
    changed.common.listen = running.listen.clone();
    changed.push.concurrency = running.push.concurrency;
    changed.push.max_connections = running.push.max_connections;

    changed_keys
}

fn is_same_listen(old: &ListenSetting, new: &ListenSetting) -> bool {
    match (old, new) {
        (ListenSetting::Url(old), ListenSetting::Url(new)) => {
            old.expose_secret() == new.expose_secret()
        }
        (ListenSetting::Same, ListenSetting::Same) | (ListenSetting::Off, ListenSetting::Off) => {
            true
        }
        _ => false,
    }
}

/// Checks the subscriptions in `hooks.yaml` at startup, so that a mistake is noticed before
/// somebody runs `hooksctl subscriptions apply`.
fn check_declared(config: &PushConfig) -> Result<(), StartError> {
    let errors = declared::check(config, &config.push)
        .err()
        .unwrap_or_default();

    // Only `apply` uses these filters, so one that a release has come to refuse stops no delivery.
    let is_in_filter =
        |error: &FieldError| error.field.split('.').skip(3).any(|name| name == "where");
    let (in_filters, others): (Vec<_>, Vec<_>) = errors.into_iter().partition(is_in_filter);
    for error in in_filters {
        log::warn!("{error}");
    }
    if !others.is_empty() {
        let lines: Vec<String> = others.iter().map(FieldError::to_string).collect();
        return Err(lines.join("\n").into());
    }
    Ok(())
}

/// Looks for work whenever the sources change, because a paused source may have been resumed.
fn follow_sources(runtime: &mut ServiceRuntime, sources: &LiveSources, wakers: Wakers) {
    runtime.follow_sources(sources, move |_| {
        wakers.work.scan_now();
        wakers.new_events.notify_one();
        std::future::ready(Ok(()))
    });
}

/// Wakes the worker on notifications. Without them, it finds the same work at its next poll
/// (invariant "notifications are hints").
fn start_listening(
    config: &PushConfig,
    wakers: Wakers,
    sources: LiveSources,
    shutdown: CancellationToken,
) -> Result<ListenState, StartError> {
    let Some(target) = config.listen_target()? else {
        return Ok(ListenState::default());
    };
    let (mut hints, state) = hooks_postgres::listen(target, "hooks-push-worker-listen");

    tokio::spawn(restarting("notifications", async move || {
        loop {
            let hint = tokio::select! {
                Some(hint) = hints.recv() => hint,
                () = shutdown.cancelled() => return,
            };

            match hint {
                ChangeHint::Sources(names) => wakers.work.add_sources(names),
                ChangeHint::Push | ChangeHint::Everything => {
                    wakers.work.scan_now();
                    wakers.new_tests.notify_one();
                }
                ChangeHint::ManagedSources => sources.hint(),
                ChangeHint::Replay | ChangeHint::Tokens => continue,
            }
            wakers.new_events.notify_one();
        }
    }));
    Ok(state)
}

/// The tasks that claim, send and record.
#[derive(Debug)]
struct DeliveryTasks {
    claimer: JoinHandle<()>,
    recorder: JoinHandle<()>,
    health: JoinHandle<()>,
    totals: JoinHandle<()>,
    /// Makes `totals` write the last counts and end.
    recording_ended: CancellationToken,
    attempts: TaskTracker,
    /// Cuts off open requests.
    cut_off: CancellationToken,
}

impl DeliveryTasks {
    /// Waits until open requests have finished and are recorded, and unsent claims are released.
    /// Cuts off the requests that are still open after `limit` (invariant "stopping loses
    /// nothing").
    async fn drain(self, limit: Duration) {
        let started = tokio::time::Instant::now();
        let _ = self.claimer.await;
        self.attempts.close();

        let time_left = limit.saturating_sub(started.elapsed());
        if timeout(time_left, self.attempts.wait()).await.is_err() {
            log::warn!(
                open = self.attempts.len();
                "the drain deadline has passed, cutting off open requests"
            );
            self.cut_off.cancel();
            let _ = timeout(RECORD_LIMIT, self.attempts.wait()).await;
        }

        if timeout(RECORD_LIMIT, self.recorder).await.is_err() {
            log::warn!(
                "could not record all results before stopping; other workers will send these \
                 events again"
            );
        }

        self.recording_ended.cancel();
        let last_writes = async { tokio::join!(self.health, self.totals) };
        let _ = timeout(RECORD_LIMIT, last_writes).await;
    }
}

/// Serves the public port. The worker has no public API, so there is only `/healthz`.
fn serve_health(listener: TcpListener) -> std::io::Result<Server> {
    let app = || actix_web::App::new().route("/healthz", web::get().to(admin::healthz));
    Server::start(listener, ServerOptions::internal(), app)
}
