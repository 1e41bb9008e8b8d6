//! The claiming loop. While the worker has capacity, it claims due deliveries and starts them. Otherwise it waits for a
//! result, a notification or the next poll.

use crate::APPLICATION;
use crate::attempt::deliver;
use crate::claim::{self, Batch, ClaimError, ClaimRequest, Unknown};
use crate::context::Context;
use crate::definition::Definition;
use crate::follow_up::FollowUp;
use crate::job::{Job, Report};
use crate::outcome::LOST_CLAIMS;
use crate::slot::Slot;
use crate::store::{self, Claimed, Fetched, Picked};
use hooks_core::backoff::Reconnect;
use hooks_core::db::{Failure, Kept, ListenState, SessionOptions, describe, failure_of};
use std::collections::{BTreeSet, HashMap};
use std::sync::Arc;
use std::time::{Duration, Instant};
use time::OffsetDateTime;
use tokio::sync::mpsc;
use tokio_util::task::TaskTracker;

/// The readiness condition that claims succeed.
pub const CLAIMS: &str = "claims";

/// Bodies up to this size are loaded with the batch, once for all subscriptions. Each attempt loads larger ones itself.
const INLINE_BODY: usize = 256 << 10;
/// The shortest time between claims under load, because a claim of many events costs little more than one of a few. It
/// applies neither to light traffic nor while any subscription has a backlog.
const LOAD_INTERVAL: Duration = Duration::from_millis(20);
/// How long a busy worker ignores a subscription that had nothing to start.
const SKIP_FOR: Duration = Duration::from_millis(20);
/// How often to scan without the lower bound on due times.
const FULL_SCAN_INTERVAL: Duration = Duration::from_secs(5);
/// How far the lower bound is below the earliest due time of the last retries.
const MIN_DUE_MARGIN: time::Duration = time::Duration::seconds(60);

/// Claims and starts deliveries until shutdown.
#[derive(Debug)]
pub struct Worker {
    context: Arc<Context>,
    listen: ListenState,
    /// The recorder stops when this sender and its clones in the attempts are dropped.
    reports: mpsc::Sender<Report>,
    follow_ups: mpsc::Sender<FollowUp>,
    tasks: TaskTracker,
    database: Kept,
    pause: Reconnect,
    /// Subscriptions that had nothing to start. Cleared after every wait, and while others keep the worker busy.
    skip: BTreeSet<String>,
    skip_cleared: Instant,
    min_due: OffsetDateTime,
    last_full_scan: Instant,
    /// An interrupted commit, whose claims must be returned before the next claim.
    unknown: Option<Unknown>,
}

impl Worker {
    pub fn new(
        context: Arc<Context>,
        listen: ListenState,
        reports: mpsc::Sender<Report>,
        follow_ups: mpsc::Sender<FollowUp>,
        tasks: TaskTracker,
    ) -> Self {
        let database = Kept::new(
            context.target.clone(),
            SessionOptions { generic_plans: true, ..SessionOptions::service(APPLICATION) },
        );
        Self {
            context,
            database,
            listen,
            reports,
            follow_ups,
            tasks,
            pause: Reconnect::default(),
            skip: BTreeSet::new(),
            skip_cleared: Instant::now(),
            min_due: OffsetDateTime::UNIX_EPOCH,
            last_full_scan: Instant::now(),
            unknown: None,
        }
    }

    /// Runs until shutdown.
    pub async fn run(mut self) {
        let shutdown = self.context.shutdown.clone();
        while !shutdown.is_stopping() {
            match self.try_claim().await {
                Ok(true) => {}
                Ok(false) => self.wait().await,
                Err(error) => self.failed("claiming failed", &error).await,
            }
        }
        // If this fails, other workers take over the claims when their leases end.
        if self.unknown.is_some() {
            let _ = tokio::time::timeout(Duration::from_secs(2), self.resolve_unknown()).await;
        }
    }

    /// Waits until there may be new work or the worker stops.
    async fn wait(&mut self) {
        let context = self.context.clone();
        tokio::select! {
            () = context.wake.notified() => {}
            () = tokio::time::sleep(self.listen.poll_interval()) => {}
            () = context.shutdown.wait() => {}
        }
        self.clear_skip();
    }

    fn clear_skip(&mut self) {
        self.skip.clear();
        self.skip_cleared = Instant::now();
    }

    /// Claims once. Returns false if there is nothing to claim or no capacity.
    async fn try_claim(&mut self) -> Result<bool, tokio_postgres::Error> {
        if self.unknown.is_some() {
            self.resolve_unknown().await?;
        }
        let slots = &self.context.slots;
        match (slots.free(), slots.free_for_unproven()) {
            (0, _) => Ok(false),
            (reserved, 0) => self.claim(reserved, true).await,
            (_, for_all) => self.claim(for_all, false).await,
        }
    }

    /// Claims and starts deliveries. Returns false if no subscription has work.
    async fn claim(&mut self, budget: usize, only_proven: bool) -> Result<bool, tokio_postgres::Error> {
        let request = self.request(budget, only_proven);
        let session = self.database.session().await?;
        let began = Instant::now();
        match claim::claim(&session, &request).await {
            Ok(batch) => {
                session.replan_after(began.elapsed()).await;
                self.pause.reset();
                self.context.readiness.hold(CLAIMS);
                let picked = !batch.subscriptions.is_empty() || !batch.idle.is_empty();
                self.skip.extend(batch.idle.iter().cloned());
                self.update_min_due(&batch);
                let can_pause = self.skip.is_empty() && batch.keeps_up_with_load();
                // Only after a success: until then, the list lets claims get past subscriptions that can start nothing.
                if !batch.claims.is_empty() && self.skip_cleared.elapsed() >= SKIP_FOR {
                    self.clear_skip();
                }
                self.start(batch).await;
                if can_pause {
                    tokio::time::sleep_until((began + LOAD_INTERVAL).into()).await;
                }
                Ok(picked)
            }
            Err(ClaimError { error, unknown }) => {
                self.unknown = unknown;
                Err(error)
            }
        }
    }

    fn request(&mut self, budget: usize, only_proven: bool) -> ClaimRequest {
        if self.last_full_scan.elapsed() >= FULL_SCAN_INTERVAL {
            self.last_full_scan = Instant::now();
            self.min_due = OffsetDateTime::UNIX_EPOCH;
        }
        let settings = &self.context.settings;
        ClaimRequest {
            protocol: self.context.seams.protocol,
            worker: self.context.worker.clone(),
            lease: settings.lease,
            budget,
            only_proven,
            unproven: self.context.slots.unproven(),
            may_reclaim: self.context.slots.may_reclaim(),
            max_lost_claims: settings.max_lost_claims,
            paused_sources: self.context.paused_sources.clone(),
            skip: self.skip.iter().cloned().collect(),
            min_due: self.min_due,
        }
    }

    /// Raises the lower bound on due times. Claims take the earliest deliveries first, so no due delivery is much older
    /// than the first one in the batch.
    fn update_min_due(&mut self, batch: &Batch) {
        if let Some(earliest) = batch.earliest_due {
            self.min_due = earliest - MIN_DUE_MARGIN;
        }
    }

    /// Loads the events and starts the attempts. Returns claims that cannot be started.
    async fn start(&mut self, batch: Batch) {
        for gone in &batch.failed {
            self.context.metrics.lost_to_ceiling.inc();
            let _ = self.follow_ups.send(FollowUp::unsent_failure(gone, LOST_CLAIMS)).await;
        }
        if batch.claims.is_empty() {
            return;
        }
        let reclaimed = batch.claims.iter().filter(|claim| claim.lost_claims > 0).count();
        self.context.metrics.claims.inc_by(batch.claims.len() as u64);
        self.context.metrics.reclaims.inc_by(reclaimed as u64);
        let slotted = self.slotted(&batch);
        let definitions = self.definitions(&batch);
        match self.load(&batch).await {
            Ok(loaded) => self.spawn(slotted, &definitions, &loaded, &batch),
            Err(error) => {
                self.failed("cannot load claimed deliveries", &error).await;
                for (claim, slot) in slotted {
                    let _ = self.reports.send(Report::Unsent(claim, slot)).await;
                }
            }
        }
    }

    fn slotted(&self, batch: &Batch) -> Vec<(Claimed, Slot)> {
        let proven =
            |claim: &Claimed| batch.subscriptions.get(&claim.subscription).is_some_and(|one| one.proven);
        let slots = &self.context.slots;
        let with_slot = batch.claims.iter().filter_map(|claim| {
            // There is always a slot: the budget was the number of free ones, and only this loop takes them.
            Some((claim.clone(), slots.take(&claim.subscription, proven(claim), claim.is_alone())?))
        });
        with_slot.collect()
    }

    fn definitions(&self, batch: &Batch) -> HashMap<String, Arc<Definition>> {
        let read = batch
            .subscriptions
            .values()
            .map(|one| (one.id.clone(), Arc::new(Definition::read(&one.definition, &self.context))));
        read.collect()
    }

    async fn load(&mut self, batch: &Batch) -> Result<Loaded, tokio_postgres::Error> {
        let session = self.database.session().await?;
        let fetched = store::fetch_events(&session, &batch.claims, INLINE_BODY).await?.into_iter();
        let events = fetched.map(|one| ((one.event.source.clone(), one.event.sequence), one)).collect();
        // Confirm last, so that this is as recent as possible when the requests are sent.
        let confirmed = Instant::now();
        let subscriptions: Vec<&str> = batch.subscriptions.keys().map(String::as_str).collect();
        Ok(Loaded { events, active: store::confirm(&session, &subscriptions).await?, confirmed })
    }

    fn spawn(
        &self,
        slotted: Vec<(Claimed, Slot)>,
        definitions: &HashMap<String, Arc<Definition>>,
        loaded: &Loaded,
        batch: &Batch,
    ) {
        let lease_until = batch.started + self.context.settings.lease;
        for (claim, slot) in slotted {
            let (context, reports) = (self.context.clone(), self.reports.clone());
            let name = (claim.source.clone(), claim.sequence);
            let definition = definitions.get(&claim.subscription).cloned();
            let report =
                match (loaded.active.contains(&claim.subscription), loaded.events.get(&name), definition) {
                    (true, Some(fetched), Some(definition)) => {
                        let (fetched, confirmed) = (fetched.clone(), loaded.confirmed);
                        let was_healthy =
                            batch.subscriptions.get(&claim.subscription).is_some_and(Picked::is_healthy);
                        let job =
                            Job { claim, definition, was_healthy, fetched, lease_until, confirmed, slot };
                        self.tasks.spawn(async move {
                            let report = deliver(&context, job).await;
                            let _ = reports.send(report).await;
                        });
                        continue;
                    }
                    (true, None, _) => Report::Expired(claim, slot),
                    _ => Report::Unsent(claim, slot),
                };
            self.tasks.spawn(async move {
                let _ = reports.send(report).await;
            });
        }
    }

    /// Returns the claims of an interrupted commit, if it took effect.
    async fn resolve_unknown(&mut self) -> Result<(), tokio_postgres::Error> {
        let Some(unknown) = self.unknown.clone() else { return Ok(()) };
        let session = self.database.session().await?;
        let given = store::give_back_unknown(&session, &unknown.subscriptions, &unknown.tokens).await?;
        log::info!(claims = given; "returned the claims of an interrupted commit");
        self.context.metrics.given_back.inc_by(given as u64);
        self.unknown = None;
        Ok(())
    }

    async fn failed(&mut self, what: &str, error: &tokio_postgres::Error) {
        log::warn!("{what}, trying again: {}", describe(error));
        if failure_of(error) != Failure::Contended {
            self.database.close();
            self.context.readiness.fail(CLAIMS, format!("{what}: {}", describe(error)));
        }
        let shutdown = self.context.shutdown.clone();
        tokio::select! {
            () = self.pause.wait() => {}
            () = shutdown.wait() => {}
        }
    }
}

/// The events of a batch, and which of its subscriptions are still active.
struct Loaded {
    events: HashMap<(String, i64), Fetched>,
    active: Vec<String>,
    confirmed: Instant,
}
