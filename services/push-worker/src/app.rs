//! Assembles, starts and stops the service.

use crate::APPLICATION;
use crate::attempt::config::{WorkerConfig, keep_fixed_keys};
use crate::attempt::sender::HttpSender;
use crate::attempt::test_requests as testing;
use crate::claim::claimer::{CLAIMS, Worker};
use crate::claim::filtering::Filtering;
use crate::context::{BODIES_KIB, Context};
use crate::dependencies::Dependencies;
use crate::limits::script_queue::ScriptQueue;
use crate::limits::slots::Slots;
use crate::limits::window::{self, Windows};
use crate::metrics::Metrics;
use crate::record::{health as follow_up, incidents, recorder as record};
use crate::work::list::{self as agenda, Agenda};
use crate::{maintenance, store};
use actix_web::dev::{Server, ServerHandle};
use actix_web::web;
use hooks_api::FieldError;
use hooks_core::admin::{self, Readiness};
use hooks_core::config::declared;
use hooks_core::config::{Config, Service};
use hooks_core::db::{self, ConnectionOptions, Hint, ListenState, Pool, Target};
use hooks_core::dev::is_development;
use hooks_core::sealed::Keyring;
use hooks_core::service::{self, Addresses, Reloaded, Skeleton, StartError};
use hooks_core::sources::LiveSources;
use hooks_outgoing::script::Runner;
use std::net::TcpListener;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::{Notify, Semaphore, mpsc, watch};
use tokio::task::JoinHandle;
use tokio::time::{sleep, timeout};
use tokio_util::sync::CancellationToken;
use tokio_util::task::TaskTracker;

/// The time for recording the last results after the drain deadline.
const RECORD_LIMIT: Duration = Duration::from_secs(5);

/// The sessions outside of the pool: one each for claims, results, LISTEN and maintenance.
const FIXED_SESSIONS: u32 = 4;

/// A running service.
#[derive(Debug)]
pub struct Running {
    pub skeleton: Skeleton,
    push: Push,
    context: Arc<Context>,
    /// The configuration at the start.
    started_with: Config,
    server: ServerHandle,
}

impl service::Running for Running {
    const TASK: Option<service::Task> = Some(maintenance::ONCE);

    fn check(config: &Config) -> Result<(), StartError> {
        Target::primary(config)?;
        Target::for_listening(config)?;
        maintenance::target(config)?;
        HttpSender::new(&config.push)?;
        config.push.policy()?;
        check_declared(config)
    }

    fn skeleton(&self) -> &Skeleton {
        &self.skeleton
    }

    /// Never waits for open requests: they end with the configuration that they began with.
    async fn reload(&self, config: &Config) -> Result<Reloaded, StartError> {
        let mut config = config.clone();
        let fixed = keep_fixed_keys(&self.started_with, &mut config);
        let worker_config = WorkerConfig::new(&config, &self.context.dependencies)?;
        // The sources come first, because the new configuration makes the worker read its definitions again.
        self.context.sources.reconfigure(&config);
        self.context.config.send_replace(Arc::new(worker_config));
        if !fixed.is_empty() {
            log::warn!(
                "restart the push-worker to apply {}; all other changes are applied",
                fixed.join(", ")
            );
        }
        Ok(Reloaded::InPlace)
    }

    async fn stop(self) {
        self.skeleton.begin_shutdown();
        self.push.drain(self.context.config().push.drain).await;
        self.context.dependencies.spans.clone().stop().await;
        self.server.stop(true).await;
        self.skeleton.stop().await;
    }
}

/// Starts the service.
pub async fn start(config: Config, addresses: &Addresses) -> Result<Running, StartError> {
    let keyring = Keyring::required(&|name| std::env::var(name).ok())?;
    let dependencies = Dependencies::real()?;
    build(config, keyring, addresses, dependencies).await
}

/// Opens the ports and starts all tasks. If the database is unreachable, the service waits for it.
pub async fn build(
    config: Config,
    keyring: Keyring,
    addresses: &Addresses,
    dependencies: Dependencies,
) -> Result<Running, StartError> {
    let target = Target::primary(&config)?;
    check_declared(&config)?;
    let worker_config = WorkerConfig::new(&config, &dependencies)?;
    service::raise_descriptors();
    let sessions = config.push.max_connections - FIXED_SESSIONS;
    let pool = db::pool(&target, ConnectionOptions::service(APPLICATION), sessions, Duration::from_secs(3));
    let (mut skeleton, listener) =
        Skeleton::start(Service::PushWorker, &config, addresses, &pool, &["protocol", CLAIMS])?;
    let Skeleton { readiness, shutdown, instance, .. } = &skeleton;
    let metrics = Metrics::register(&skeleton.metrics);
    log::info!(worker:% = instance.id, concurrency = config.push.concurrency; "claiming deliveries under this name");

    let (reports, reported) = mpsc::channel(config.push.concurrency);
    let (follow_ups, to_follow) = mpsc::channel(1024);
    let cut = CancellationToken::new();
    let agenda = Arc::new(Agenda::default());
    let context = Arc::new(Context {
        worker: instance.id.to_string(),
        config: watch::Sender::new(Arc::new(worker_config)),
        keyring,
        target,
        sources: LiveSources::new(&config, pool.clone(), None),
        pool,
        slots: Slots::new(config.push.concurrency, metrics.in_flight.clone()),
        scripts: Runner::new(),
        script_queue: ScriptQueue::new(config.push.concurrency, agenda.clone(), metrics.script_queue.clone()),
        metrics,
        readiness: readiness.clone(),
        shutdown: shutdown.clone(),
        cut: cut.clone(),
        large_bodies: Arc::new(Semaphore::new(BODIES_KIB)),
        agenda,
        windows: Windows::new(config.push.attempt_timeout),
        new_events: Notify::new(),
        new_tests: Notify::new(),
        new_incidents: Notify::new(),
        records_errors: is_development(&|name| std::env::var(name).ok()),
        dependencies,
    });
    let listen_state = start_listening(&config, &context)?;
    let tasks = TaskTracker::new();
    let filtering = Filtering::new(context.clone(), listen_state.clone());
    let worker = Worker::new(context.clone(), reports, follow_ups.clone(), tasks.clone());
    let push = Push {
        worker: tokio::spawn(worker.run()),
        recorder: tokio::spawn(record::run(context.clone(), reported, follow_ups)),
        follow_up: tokio::spawn(follow_up::run(context.clone(), to_follow)),
        tasks,
        cut,
    };
    skeleton.tasks.extend([
        filtering.start(),
        tokio::spawn(agenda::scan(context.clone(), listen_state.clone())),
        tokio::spawn(window::save(context.clone())),
        tokio::spawn(testing::run(context.clone(), listen_state)),
        tokio::spawn(incidents::run(context.clone())),
        watch_claims(context.clone(), readiness.clone()),
        // Maintenance can be aborted at any point, because the next round finishes its work.
        maintenance::spawn(context.config.subscribe(), readiness.clone(), shutdown.clone()),
    ]);
    follow_sources(&mut skeleton, &context);
    let server = serve_health(listener).map_err(|error| skeleton.cannot_serve(error))?;
    let running = Running { skeleton, push, context, started_with: config, server: server.handle() };
    tokio::spawn(server);
    Ok(running)
}

/// Checks the subscriptions in `hooks.yaml` at startup, so that an invalid one does not first fail when it is applied.
fn check_declared(config: &Config) -> Result<(), StartError> {
    let text =
        |errors: Vec<FieldError>| errors.iter().map(FieldError::to_string).collect::<Vec<_>>().join("\n");
    declared::check(config).map_err(text)?;
    Ok(())
}

/// Looks for work after each change of the sources, because it may have resumed one.
fn follow_sources(skeleton: &mut Skeleton, context: &Arc<Context>) {
    let woken = context.clone();
    skeleton.follow_sources(&context.sources, move |_| {
        woken.agenda.scan_now();
        woken.new_events.notify_one();
        std::future::ready(Ok(()))
    });
}

/// Wakes the worker on notifications. Without them, it finds the same work at its next poll (L13).
fn start_listening(config: &Config, context: &Arc<Context>) -> Result<ListenState, StartError> {
    let Some(target) = Target::for_listening(config)? else { return Ok(ListenState::default()) };
    let (mut hints, state) = db::listen(target, "hooks-push-worker-listen");
    let context = context.clone();
    tokio::spawn(async move {
        loop {
            let hint = tokio::select! {
                Some(hint) = hints.recv() => hint,
                () = context.shutdown.cancelled() => return,
            };
            match hint {
                Hint::Sources(sources) => context.agenda.add_sources(sources),
                Hint::Push | Hint::Everything => {
                    context.agenda.scan_now();
                    context.new_tests.notify_one();
                }
                Hint::ManagedSources => context.sources.hint(),
                Hint::Replay | Hint::Tokens | Hint::Outbox => continue,
            }
            context.new_events.notify_one();
        }
    });
    Ok(state)
}

/// Updates the readiness condition `protocol` (L12) and the metrics about pending deliveries.
fn watch_claims(context: Arc<Context>, readiness: Readiness) -> JoinHandle<()> {
    let (pool, shutdown) = (context.pool.clone(), context.shutdown.clone());
    let (ours, metrics) = (context.dependencies.protocol, context.metrics.clone());
    drop(context);
    tokio::spawn(async move {
        loop {
            let known = update_claim_status(&pool, ours, &metrics, &readiness).await;
            let pause = Duration::from_secs(if known { 10 } else { 1 });
            tokio::select! {
                () = sleep(pause) => {}
                () = shutdown.cancelled() => return,
            }
        }
    })
}

async fn update_claim_status(pool: &Pool, ours: i32, metrics: &Metrics, readiness: &Readiness) -> bool {
    let Ok(connection) = pool.get().await else { return false };
    match store::protocol(&connection).await {
        Ok(theirs) if theirs > ours => readiness.fail(
            "protocol",
            format!("this worker uses claim protocol {ours}, but the database needs {theirs}, so it claims nothing; start a newer build"),
        ),
        Ok(_) => readiness.hold("protocol"),
        Err(error) => {
            log::debug!("cannot read the claim protocol: {}", db::describe(&error));
            return false;
        }
    }
    if let Ok(depth) = store::depth(&connection).await {
        metrics.open_deliveries.set(depth.open);
        metrics.due_deliveries.set(depth.due);
        metrics.oldest_due_seconds.set(depth.oldest);
    }
    if let Ok(failing) = store::failing_longest(&connection).await {
        metrics.set_failing(failing);
    }
    true
}

/// The tasks that claim, send and record.
#[derive(Debug)]
struct Push {
    worker: JoinHandle<()>,
    recorder: JoinHandle<()>,
    follow_up: JoinHandle<()>,
    tasks: TaskTracker,
    cut: CancellationToken,
}

impl Push {
    /// Finishes open requests and records them, and returns unsent claims. Cuts off the remaining requests at the drain
    /// deadline (L14).
    async fn drain(self, limit: Duration) {
        let started = tokio::time::Instant::now();
        let _ = self.worker.await;
        self.tasks.close();
        if timeout(limit.saturating_sub(started.elapsed()), self.tasks.wait()).await.is_err() {
            log::warn!(open = self.tasks.len(); "the drain deadline has passed, cutting off open requests");
            self.cut.cancel();
            let _ = timeout(RECORD_LIMIT, self.tasks.wait()).await;
        }
        if timeout(RECORD_LIMIT, self.recorder).await.is_err() {
            log::warn!(
                "could not record all results before stopping; other workers will send these events again"
            );
        }
        let _ = timeout(RECORD_LIMIT, self.follow_up).await;
    }
}

/// Serves the public port. The worker has no public API, so there is only `/healthz`.
fn serve_health(listener: TcpListener) -> std::io::Result<Server> {
    let app = || actix_web::App::new().route("/healthz", web::get().to(admin::healthz));
    let server = actix_web::HttpServer::new(app).workers(1).disable_signals().shutdown_timeout(1);
    Ok(server.listen(listener)?.run())
}
