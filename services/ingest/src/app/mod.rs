//! Starts and stops the service.

mod connections;
mod proxy_probe;
mod ready;

use crate::app::connections::Connections;
use crate::config::IngestConfig;
use crate::dependencies::Dependencies;
use crate::intake::state::Ingest;
use crate::metrics::Metrics;
use crate::outage::Outages;
use crate::outage::report::OutageReporter;
use crate::side_tasks::SideTasks;
use crate::sources::rows::SourceRows;
use crate::sources::vault::Vault;
use crate::sources::{self, CurrentSources};
use crate::store::notifier::Notifier;
use crate::store::tokens::PublishTokens;
use crate::writer::{WriterPool, WriterSettings};
use crate::{publish, recover, webhook};
use actix_web::{App, Responder, web};
use hooks_core::config;
use hooks_core::config::dev::is_development;
use hooks_core::secrets::sealed::Keyring;
use hooks_core::service::admin;
use hooks_core::service::key_check::{KeyCheck, NeededSecrets};
use hooks_core::service::spans::Spans;
use hooks_core::service::{self, Addresses, ReloadOutcome, ServiceRuntime, StartError};
use hooks_core::sources::LiveSources;
use hooks_ingest_api::store_problems::StoreProblem;
use hooks_server::budget::MemoryBudget;
use hooks_server::{OnMalformed, Server, ServerOptions};
use hooks_telemetry::tasks::EssentialTasks;
use log::Level;
use proxy_probe::ProxyProbes;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::{Notify, Semaphore};
use tokio::time::{Instant, timeout, timeout_at};
use tokio_util::sync::{CancellationToken, DropGuard};
use tokio_util::task::TaskTracker;

const ABOUT: &str =
    "This is the ingest service of hooks. Providers send webhooks to /ingest/<source>.\n";
/// How long a starting process lets requests wait while it loads the managed sources. This must
/// stay well below the 10 s after which GitHub gives up.
const FIRST_LOAD_WAIT: Duration = Duration::from_secs(3);
/// How long open requests may take after SIGTERM.
const DRAIN_SECONDS: u64 = 20;
/// How long after SIGTERM ingest tries to store held webhooks. A failover with Patroni takes about
/// 30 s. The grace periods in `deploy/` and `docker-compose.yml` are longer.
const HELD_DRAIN_SECONDS: u64 = 120;
/// The minimum memory for connections without a verified request. It is enough for about 5,000 idle
/// connections, or 2,000 that are uploading.
const MIN_UNVERIFIED_BYTES: u64 = 128 << 20;

/// The running service.
#[derive(Debug)]
pub struct Running {
    /// What every service has: its addresses, readiness, metrics and background tasks.
    pub runtime: ServiceRuntime,
    sources: CurrentSources,
    live: LiveSources,
    rows: SourceRows,
    server: Server,
    probes: web::Data<ProxyProbes>,
    writer_task: WriterTask,
    /// Stops recovery when it is cancelled or dropped.
    stop_recovery: DropGuard,
    spans: Spans,
}

/// The task that runs the writers, and what is needed to stop it.
#[derive(Debug)]
struct WriterTask {
    handle: tokio::task::JoinHandle<()>,
    holdable_webhooks: TaskTracker,
    /// Makes the writers drop what they have not stored.
    abandon: DropGuard,
}

impl WriterTask {
    fn spawn(settings: WriterSettings, essential: &EssentialTasks) -> (WriterPool, Self) {
        let holdable_webhooks = settings.holdable_webhooks.clone();
        let abandon = settings.abandon.clone().drop_guard();

        let (writers, running) = WriterPool::new(settings);
        let task = Self {
            handle: essential.spawn("writers", running),
            holdable_webhooks,
            abandon,
        };
        (writers, task)
    }

    /// Waits until the writers have emptied their queue, or abandons the queue at the deadline.
    ///
    /// All clones of [`WriterPool`] must be dropped first.
    async fn stop(mut self, stopping_since: Instant) {
        wait_for_held_webhooks(&self.holdable_webhooks, stopping_since).await;

        let deadline = stopping_since + Duration::from_secs(DRAIN_SECONDS);
        if timeout_at(deadline, &mut self.handle).await.is_err() {
            drop(self.abandon);
            let _ = self.handle.await;
        }
    }
}

/// Starts the service with its real dependencies.
///
/// # Errors
/// As [`build`], or if the environment has invalid settings for tracing.
pub async fn start(config: IngestConfig, addresses: &Addresses) -> Result<Running, StartError> {
    let dependencies = Dependencies {
        spans: Spans::from_env("hooks-ingest")?,
        ..Dependencies::default()
    };
    build(config, addresses, dependencies).await
}

/// Opens the ports and starts all tasks. If the database is down, the service keeps trying to
/// connect. Meanwhile it responds with 503, and `/readyz` gives the reason.
///
/// # Errors
/// The configuration is invalid, or a port cannot be opened. An unreachable database is not an
/// error.
pub async fn build(
    config: IngestConfig,
    addresses: &Addresses,
    dependencies: Dependencies,
) -> Result<Running, StartError> {
    sources::check(&config)?;
    let keys = Keyring::from_env(&|name| std::env::var(name).ok())?;
    let max_body_size = config
        .ingest
        .max_body_size(&|name| std::env::var(name).ok())?;
    let target = config.primary_target()?;

    let connections = Connections::new(&target, &config.ingest);
    let pool = connections.general;
    let service = config::Service::Ingest;
    let (mut runtime, listener) =
        ServiceRuntime::start(service, &config, addresses, &pool, &ready::CONDITIONS)?;
    runtime
        .readiness
        .tolerate_outages(dependencies.ready_in_outage_for);
    let stopping = runtime.shutdown.clone();

    let metrics = Metrics::register(&runtime.metrics);
    let notifier = Notifier::start(target.clone());
    let live = LiveSources::new(&config, pool.clone(), keys.clone());
    let sources = CurrentSources::new(live.clone(), max_body_size);
    let outages = Outages::new(target.clone(), metrics.clone(), dependencies.clock.clone());
    let writer_settings = WriterSettings {
        target: target.clone(),
        writers: connections.writers,
        deadline: config.ingest.commit_deadline,
        // The other half of the budget is for requests, so that webhooks of other sources can still
        // arrive and be verified.
        max_held_bytes: (config.ingest.byte_budget / 2) as usize,
        sources: sources.clone(),
        notifier: notifier.clone(),
        outages: outages.clone(),
        metrics: metrics.clone(),
        clock: dependencies.clock.clone(),
        holdable_webhooks: TaskTracker::new(),
        abandon: CancellationToken::new(),
    };
    let (writers, writer_task) = WriterTask::spawn(writer_settings, &runtime.essential);

    let direct = config.listen_target()?.unwrap_or(target);
    let reporter = OutageReporter {
        outages: outages.clone(),
        readiness: runtime.readiness.clone(),
        pool: pool.clone(),
        direct: direct.clone(),
        notifier,
        sources: sources.clone(),
        instance: runtime.instance.id,
    };
    let reporting = reporter.start(stopping.clone());
    runtime.tasks.push(reporting);

    let rows = SourceRows::new(pool.clone(), sources.clone());
    let sources_loaded = follow_sources(&mut runtime, &live, sources.clone(), rows.clone());

    let needed_secrets = NeededSecrets::of_sources(&config);
    let key_check = KeyCheck::start(&runtime, pool.clone(), keys.clone(), needed_secrets)?;
    let side_pool = connections.side_tasks;
    let vault = Vault::new(side_pool.clone(), keys, key_check);
    let side_tasks = SideTasks::start(side_pool, vault, &sources, &dependencies, &stopping)?;
    let ingest = Ingest {
        side_tasks,
        sources: sources.clone(),
        writers,
        outages,
        settings: config.ingest,
        budget: MemoryBudget::sparing_small_bodies(config.ingest.byte_budget),
        clock: dependencies.clock,
        metrics,
        spans: dependencies.spans.clone(),
        trusted_proxies: config.trusted_proxies.clone(),
        duplicates_level: duplicates_level(),
        tokens: PublishTokens::new(connections.known_tokens, connections.unknown_tokens),
        verification_slots: Arc::new(Semaphore::new(sources::MAX_LARGE_VERIFICATIONS)),
    };

    let readiness = runtime.readiness.clone();
    ready::start(pool, rows.clone(), readiness, stopping);

    let stop_recovery = CancellationToken::new().drop_guard();
    recover::start(direct, ingest.clone(), stop_recovery.token().clone())?;

    // A proxy sends its waiting webhooks as soon as the port opens. Webhooks for a managed source
    // that isn't loaded yet would get 503, and some providers never retry. So wait for the sources
    // before serving, while the kernel queues the connections.
    let _ = timeout(FIRST_LOAD_WAIT, sources_loaded.notified()).await;

    let probes = web::Data::new(ProxyProbes::default());
    let server = serve(listener, &runtime, probes.clone(), ingest)
        .map_err(|error| runtime.listen_error(error))?;
    runtime.essential.spawn("HTTP server", server.ended());

    Ok(Running {
        runtime,
        sources,
        live,
        rows,
        server,
        probes,
        writer_task,
        stop_recovery,
        spans: dependencies.spans,
    })
}

fn duplicates_level() -> Level {
    if is_development(&|name| std::env::var(name).ok()) {
        Level::Info
    } else {
        Level::Debug
    }
}

/// Applies each change of the sources. The process reports the new revision of the sources only
/// once their heads exist, because `subscriptions add` needs the heads. The returned `Notify` fires
/// when the managed sources are loaded.
fn follow_sources(
    runtime: &mut ServiceRuntime,
    live: &LiveSources,
    sources: CurrentSources,
    rows: SourceRows,
) -> Arc<Notify> {
    let loaded = Arc::new(Notify::new());
    let on_load = loaded.clone();
    let readiness = runtime.readiness.clone();
    runtime.follow_sources(live, move |snapshot| {
        sources.update();
        if snapshot.is_loaded() {
            readiness.pass(ready::SOURCES);
            on_load.notify_one();
        }

        let rows = rows.clone();
        async move { rows.write_changed().await }
    });

    loaded
}

fn serve(
    listener: std::net::TcpListener,
    runtime: &ServiceRuntime,
    probes: web::Data<ProxyProbes>,
    ingest: Ingest,
) -> std::io::Result<Server> {
    let unverified_bytes = MIN_UNVERIFIED_BYTES.max(ingest.budget.limit() / 2);
    let data = web::Data::new(ingest);

    let ingest = data.clone();
    let on_malformed: OnMalformed =
        Arc::new(move |error, head| ingest.record_malformed(error, head));
    let options = ServerOptions {
        on_malformed: Some(on_malformed),
        drain_seconds: DRAIN_SECONDS,
        ..ServerOptions::public(
            runtime.port_metrics(),
            unverified_bytes,
            &data.trusted_proxies,
        )
    };

    Server::start(listener, options, move || {
        App::new()
            .app_data(data.clone())
            .app_data(probes.clone())
            // For `hooksctl doctor` behind a proxy. No source's name begins with `_`.
            .route("/ingest/_healthz", web::get().to(healthz))
            // Not `/ingest/{source}`, because actix would run a regular expression for each
            // request.
            .service(web::scope("/ingest").default_service(web::to(webhook::ingest)))
            .route("/", web::get().to(async || ABOUT))
            .route("/healthz", web::get().to(healthz))
            .route("/healthz", web::head().to(proxy_probe::respond))
            .route("/publish/{source}", web::post().to(publish::publish))
    })
}

/// Responds to a health check. A header tells `hooksctl doctor` why events cannot be stored,
/// because ingest may be unable to report that through the database.
async fn healthz(ingest: web::Data<Ingest>) -> impl Responder {
    let response = admin::healthz().await.customize();
    match ingest.outages.status() {
        Some(status) => response.insert_header((StoreProblem::HEADER, status.problem.as_str())),
        None => response,
    }
}

/// Delays the shutdown while webhooks are held, to give the database time to come back. This is
/// skipped in development, where nobody wants to wait for it.
async fn wait_for_held_webhooks(holdable_webhooks: &TaskTracker, stopping_since: Instant) {
    if holdable_webhooks.is_empty() || is_development(&|name| std::env::var(name).ok()) {
        return;
    }

    log::warn!(webhooks = holdable_webhooks.len();
        "trying to store held webhooks for up to {HELD_DRAIN_SECONDS} s before stopping");
    let deadline = stopping_since + Duration::from_secs(HELD_DRAIN_SECONDS);
    holdable_webhooks.close();
    let _ = timeout_at(deadline, holdable_webhooks.wait()).await;
}

impl service::RunningService for Running {
    type Config = IngestConfig;

    fn check(config: &IngestConfig) -> Result<(), StartError> {
        sources::check(config)?;
        config.primary_target()?;
        config.listen_target()?;
        Ok(())
    }

    fn runtime(&self) -> &ServiceRuntime {
        &self.runtime
    }

    /// Applies changes to the sources. All other settings need a restart.
    async fn reload(&self, config: &IngestConfig) -> Result<ReloadOutcome, StartError> {
        sources::check(config)?;

        let before = self.live.current();
        let after = self.live.reconfigure(config);
        self.sources.update();

        let earlier_names = before.config().file_sources().keys();
        for name in earlier_names.filter(|name| !after.contains(name)) {
            log::warn!(
                "source {name} is no longer configured: its webhooks now get 404. Its \
                 subscriptions stay active until you delete them \
                 (hooksctl subscriptions list --source {name})"
            );
        }

        if let Err(reason) = self.rows.write_changed().await {
            self.runtime.readiness.report(ready::HEADS, Err(&reason));
        }

        Ok(ReloadOutcome::InPlace)
    }

    async fn stop(self) {
        let stopping_since = Instant::now();
        self.runtime.readiness.stop();
        self.probes.close().await;

        // Stop recovery and the server first, because the writers run until these two have dropped
        // their clones of `WriterPool`.
        self.stop_recovery.token().cancel();
        self.server.stop().await;
        self.writer_task.stop(stopping_since).await;

        self.spans.stop().await;
        self.runtime.stop().await;
    }
}

#[cfg(test)]
mod tests {
    use super::HELD_DRAIN_SECONDS;

    /// The extra time for the preStop pause of Kubernetes, and for reporting what was dropped.
    const MARGIN_SECONDS: u64 = 15;

    #[test]
    fn deployment_files_allow_the_time_for_held_webhooks() {
        let settings = [
            ("docker-compose.yml", "stop_grace_period: "),
            ("deploy/systemd/hooks-ingest.service", "TimeoutStopSec="),
            ("deploy/helm/values.yaml", "terminationGracePeriodSeconds: "),
        ];

        for (file, key) in settings {
            let path = format!("{}/../../{file}", env!("CARGO_MANIFEST_DIR"));
            let text = std::fs::read_to_string(path).expect(file);

            let expected = format!("{key}{}", HELD_DRAIN_SECONDS + MARGIN_SECONDS);
            assert!(text.contains(&expected), "{file} lacks {expected}");
        }
    }
}
