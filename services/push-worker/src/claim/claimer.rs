//! The claiming loop. While the worker has capacity, it claims what is on its agenda and starts it.

use crate::APPLICATION;
use crate::attempt::config::WorkerConfig;
use crate::attempt::deliver::deliver;
use crate::attempt::job::{Job, Report};
use crate::attempt::subscription::Definition;
use crate::claim::batch::{
    self as claim, Again, Batch, ClaimError, ClaimRequest, MAX_SUBSCRIPTIONS, Unknown,
};
use crate::context::{BODIES_KIB, Context};
use crate::record::health::FollowUp;
use crate::store::{self, Claimed, Lease, Picked};
use hooks_api::FailureReason;
use hooks_core::backoff::Reconnect;
use hooks_core::db::{Connection, ConnectionOptions, Failure, ReconnectingConnection, StoreError};
use std::collections::HashMap;
use std::sync::Arc;
use std::time::{Duration, Instant};
use tokio::sync::mpsc;
use tokio_util::task::TaskTracker;

/// The readiness condition that claims succeed.
pub const CLAIMS: &str = "claims";

/// The shortest time between claims under load, because a claim of many events costs little more than one of a few. It
/// applies neither to light traffic nor while any subscription has a backlog.
const LOAD_INTERVAL: Duration = Duration::from_millis(20);
/// An idle worker claims this often, to know whether it is ready.
const IDLE_INTERVAL: Duration = Duration::from_secs(1);
/// How long the worker keeps the definition, with its secrets, and the rounds of a subscription that sends nothing.
const KEEP_FOR: Duration = Duration::from_secs(3600);

/// A subscription that this worker has claimed for.
#[derive(Debug)]
struct Known {
    version: String,
    definition: Arc<Definition>,
    used: Instant,
}

/// Claims and starts deliveries until shutdown.
#[derive(Debug)]
pub struct Worker {
    context: Arc<Context>,
    /// Changes only between claims.
    config: Arc<WorkerConfig>,
    /// The recorder stops when this sender and its clones in the attempts are dropped.
    reports: mpsc::Sender<Report>,
    follow_ups: mpsc::Sender<FollowUp>,
    tasks: TaskTracker,
    database: ReconnectingConnection,
    pause: Reconnect,
    known: HashMap<String, Known>,
    last_success: Option<Instant>,
    last_purge: Instant,
    /// An interrupted commit, whose claims must be returned before the next claim.
    unknown: Option<Unknown>,
}

impl Worker {
    pub fn new(
        context: Arc<Context>,
        reports: mpsc::Sender<Report>,
        follow_ups: mpsc::Sender<FollowUp>,
        tasks: TaskTracker,
    ) -> Self {
        let database = ReconnectingConnection::new(
            context.target.clone(),
            ConnectionOptions { generic_plans: true, ..ConnectionOptions::service(APPLICATION) },
        );
        Self {
            config: context.config(),
            context,
            database,
            reports,
            follow_ups,
            tasks,
            pause: Reconnect::default(),
            known: HashMap::new(),
            last_success: None,
            last_purge: Instant::now(),
            unknown: None,
        }
    }

    /// Runs until shutdown.
    pub async fn run(mut self) {
        let context = self.context.clone();
        while !context.shutdown.is_cancelled() {
            match self.try_claim().await {
                Ok(true) => {}
                Ok(false) => tokio::select! {
                    () = context.agenda.wait(context.slots.has_capacity()) => {}
                    () = context.shutdown.cancelled() => {}
                },
                Err(error) => self.failed("claiming failed", &error).await,
            }
        }
        // If this fails, other workers take over the claims when their leases end.
        if self.unknown.is_some() {
            let _ = tokio::time::timeout(Duration::from_secs(2), self.resolve_unknown()).await;
        }
    }

    /// Claims once and starts the deliveries. Returns false if there is nothing to look at or no capacity.
    async fn try_claim(&mut self) -> Result<bool, StoreError> {
        if self.unknown.is_some() {
            self.resolve_unknown().await?;
        }
        self.adopt_config();
        let Some(request) = self.request() else { return Ok(false) };
        let connection = self.database.connection().await?;
        let began = Instant::now();
        let is_known =
            |picked: &Picked| self.known.get(&picked.id).is_some_and(|known| known.version == picked.version);
        let mut batch = match claim::claim(&connection, &request, is_known).await {
            Ok(batch) => batch,
            Err(ClaimError { error, unknown }) => {
                self.unknown = unknown;
                return Err(error.into());
            }
        };
        let (took, agenda) = (began.elapsed(), &self.context.agenda);
        for (subscription, again) in &batch.unfinished {
            match again {
                Again::After(wait) => agenda.add_at(subscription, Instant::now() + *wait),
                Again::AfterResult => agenda.add_after_result(subscription),
            }
        }
        let can_pause = batch.keeps_up_with_load() && !agenda.has_ready();
        let reloaded = self.reload_sources(&connection, &mut batch).await;
        self.remember(&connection, &mut batch).await;
        self.start(batch).await;
        reloaded?;
        connection.replan_after(took).await;
        self.pause.reset();
        self.last_success = Some(began);
        self.context.readiness.hold(CLAIMS);
        if can_pause {
            tokio::time::sleep_until((began + LOAD_INTERVAL).into()).await;
        }
        Ok(true)
    }

    /// Switches to a reloaded configuration. Open attempts keep their definitions, and with them the previous one.
    fn adopt_config(&mut self) {
        let config = self.context.config();
        if !Arc::ptr_eq(&config, &self.config) {
            self.context.windows.set_timeout(config.push.attempt_timeout);
            self.known.clear();
            self.config = config;
        }
    }

    fn request(&self) -> Option<ClaimRequest> {
        let (Context { agenda, slots, .. }, settings) = (&*self.context, &self.config.push);
        if !slots.has_capacity() {
            return None;
        }
        let capacity = slots.capacity();
        let (sources, subscriptions) = agenda.take(capacity.budget.min(MAX_SUBSCRIPTIONS));
        let is_idle = sources.is_empty() && subscriptions.is_empty();
        if is_idle && self.last_success.is_some_and(|at| at.elapsed() < IDLE_INTERVAL) {
            return None;
        }
        Some(ClaimRequest {
            lease: Lease {
                protocol: self.context.dependencies.protocol,
                worker: self.context.worker.clone(),
                length: settings.lease,
            },
            sources,
            subscriptions,
            paused_sources: self.config.paused_sources.clone(),
            capacity,
            windows: self.context.windows.clone(),
            script_queue: self.context.script_queue.clone(),
            max_lost_claims: settings.max_lost_claims,
            // Even if all slots hold such a body, they stay within the limit.
            inline: (BODIES_KIB << 10) / settings.concurrency.max(512),
        })
    }

    /// Updates the snapshot before new definitions are read, because a source's verifier says which headers are
    /// credentials. Creating or changing a source changes the version of its subscriptions' definitions.
    ///
    /// # Errors
    /// If the query fails. The definitions are then forgotten, so that [`Self::start`] returns their claims.
    async fn reload_sources(&mut self, connection: &Connection, batch: &mut Batch) -> Result<(), StoreError> {
        if !batch.definitions.is_empty()
            && let Err(error) = self.context.sources.reload_on(connection).await
        {
            batch.definitions.clear();
            self.known.clear();
            return Err(error);
        }
        Ok(())
    }

    /// Decrypts and parses the new definitions, and disables subscriptions whose settings cannot be read.
    async fn remember(&mut self, connection: &Connection, batch: &mut Batch) {
        let now = Instant::now();
        for stored in batch.definitions.drain(..) {
            if let Some(column) = &stored.stored.unusable {
                // If this fails, the next claim tries again.
                let _ = store::disable_unusable(connection, &stored.id, column).await;
                self.known.remove(&stored.id);
                continue;
            }
            let definition = Arc::new(Definition::read(&stored, &self.context, self.config.clone()));
            self.context.script_queue.forget(&stored.id);
            self.known.insert(stored.id, Known { version: stored.version, definition, used: now });
        }
        for id in batch.subscriptions.keys() {
            self.known.get_mut(id).into_iter().for_each(|known| known.used = now);
        }
        if now - self.last_purge > KEEP_FOR / 10 {
            self.last_purge = now;
            let unused = self.known.extract_if(|_, known| now - known.used > KEEP_FOR);
            for (id, _) in unused {
                self.context.windows.forget(&id);
                self.context.script_queue.forget(&id);
            }
        }
    }

    /// Starts the attempts. Returns claims that cannot be started.
    async fn start(&mut self, batch: Batch) {
        let metrics = &self.context.metrics;
        if let Some(failed) = &batch.failed {
            metrics.lost_to_ceiling.inc();
            let _ = self.follow_ups.send(FollowUp::unsent_failure(failed, FailureReason::LostClaims)).await;
        }
        metrics.claims.inc_by(batch.claims.len() as u64);
        metrics.reclaims.inc_by(batch.claims.iter().filter(|claim| claim.lost_claims > 0).count() as u64);
        for claim in &batch.claims {
            let (context, reports, job) =
                (self.context.clone(), self.reports.clone(), self.job(claim.clone(), &batch));
            self.tasks.spawn(async move {
                let report = match job {
                    Ok(job) => deliver(&context, job).await,
                    Err(report) => *report,
                };
                let _ = reports.send(report).await;
            });
        }
    }

    fn job(&self, claim: Claimed, batch: &Batch) -> Result<Job, Box<Report>> {
        let (context, id) = (&self.context, &claim.subscription);
        let picked = batch.subscriptions.get(id);
        let slot = context.slots.take(
            id,
            picked.is_some_and(|picked| picked.last_attempt_succeeded),
            claim.is_alone(),
        );
        let Some((picked, known)) = picked.zip(self.known.get(id)).filter(|_| batch.active.contains(id))
        else {
            return Err(Report::Unsent(claim, slot).into());
        };
        let Some(fetched) = batch.events.get(&(claim.source.clone(), claim.sequence)) else {
            return Err(Report::Expired(claim, slot).into());
        };
        Ok(Job {
            definition: known.definition.clone(),
            was_healthy: picked.is_healthy(),
            fetched: fetched.clone(),
            claimed_at: picked.read_at,
            lease_until: batch.started + self.config.push.lease,
            confirmed: batch.confirmed,
            ticket: (!picked.ordered).then(|| context.windows.start(id, claim.in_flight as usize)).flatten(),
            reservation: picked.has_script.then(|| context.script_queue.enter(id)),
            slot,
            claim,
        })
    }

    /// Returns the claims of an interrupted commit, if it took effect.
    async fn resolve_unknown(&mut self) -> Result<(), StoreError> {
        let Some(unknown) = self.unknown.clone() else { return Ok(()) };
        let connection = self.database.connection().await?;
        let given = store::give_back_unknown(&connection, &unknown.subscriptions, &unknown.tokens).await?;
        log::info!(claims = given; "returned the claims of an interrupted commit");
        self.context.metrics.given_back.inc_by(given as u64);
        self.unknown = None;
        self.context.agenda.scan_now();
        Ok(())
    }

    async fn failed(&mut self, what: &str, error: &StoreError) {
        log::warn!("{what}, trying again: {error}");
        // The claim has taken its part of the agenda, and another server may have other versions of the definitions.
        self.context.agenda.scan_now();
        self.known.clear();
        self.last_success = None;
        if error.failure() != Failure::Contended {
            self.database.close();
            self.context.readiness.fail(CLAIMS, format!("{what}: {error}"));
        }
        let shutdown = self.context.shutdown.clone();
        tokio::select! {
            () = self.pause.wait() => {}
            () = shutdown.cancelled() => {}
        }
    }
}
