//! Recovers events that a provider could not deliver, because ingest, its database or the network
//! was down. Ingest lists what the provider has sent, and compares that with the event log. It asks
//! GitHub to send missing events again, and fetches missing events from Stripe's API.
//!
//! A *pass* goes through the provider's list once, back to where the previous pass began. A *run*
//! works on one source's pass with a limited number of API requests, so a pass can take several
//! runs.

mod api;
mod fetched;
mod github;
mod pause;
mod redirects;
mod run;
mod stripe;

use crate::intake::state::Ingest;
use crate::metrics::SourceLabel;
use crate::sources::{ReadySource, ServedSource};
use crate::store::recovery as store;
use api::{ProviderApi, StopReason, WebhookSettings};
use futures_util::FutureExt as _;
use hooks_core::ExposeSecret as _;
use hooks_core::config::{RecoverSettings, RecoveryProvider, SYSTEM_SOURCE};
use hooks_core::db::notify_or_log;
use hooks_core::event::ids;
use hooks_core::service::StartError;
use hooks_ingest_api::recovery::RecoveryReport;
use hooks_net::https;
use hooks_net::remote::is_loopback;
use hooks_postgres::{Connection, ConnectionOptions, DatabaseTarget, StoreError, connect, query};
use pause::Pause;
use run::{RecoveryPass, RecoveryRun};
use serde_json::{Value, json};
use std::collections::{BTreeSet, HashMap, HashSet};
use std::panic::AssertUnwindSafe;
use std::sync::Arc;
use std::time::Duration;
use time::OffsetDateTime;
use tokio::task::JoinSet;
use tokio_postgres::Row;
use tokio_util::sync::CancellationToken;
use uuid::Uuid;

/// How often to look for operators' requests and for sources that are due.
const POLL_INTERVAL: Duration = Duration::from_secs(1);
/// How long to wait after the connection to the database has failed.
const RECONNECT_DELAY: Duration = Duration::from_secs(5);
/// The longest time until a run that has used up its requests or its time is continued.
const CONTINUE_WITHIN: Duration = Duration::from_mins(5);
/// The maximum number of concurrent runs. Each keeps one page of deliveries in memory, and a
/// thousand managed sources can be due together.
const MAX_RUNS: usize = 16;
/// The time limit for one request to a provider.
const REQUEST_TIMEOUT: Duration = Duration::from_secs(15);

/// Starts the recovery task. Cancel `stopping` early in the shutdown, because the writers can't
/// stop while this task holds a handle to them.
///
/// # Errors
/// The HTTP client cannot be created.
pub fn start(
    target: DatabaseTarget,
    ingest: Ingest,
    stopping: CancellationToken,
) -> Result<(), StartError> {
    let client = build_client(https::client_builder())?;
    let local_client = build_client(https::client_builder().no_proxy())?;
    let recovery = Recovery {
        target,
        ingest,
        client,
        local_client,
    };

    tokio::spawn(async move {
        tokio::select! {
            () = recovery.watch() => {}
            () = stopping.cancelled() => {}
        }
    });
    Ok(())
}

fn build_client(builder: reqwest::ClientBuilder) -> Result<reqwest::Client, String> {
    builder
        .user_agent(concat!("hooks/", env!("CARGO_PKG_VERSION")))
        .redirect(reqwest::redirect::Policy::none())
        .timeout(REQUEST_TIMEOUT)
        .build()
        .map_err(|error| format!("cannot create the HTTP client for providers' APIs: {error}"))
}

/// The task that starts a run for each source that is due.
#[derive(Clone)]
struct Recovery {
    target: DatabaseTarget,
    ingest: Ingest,
    client: reqwest::Client,
    /// The client for an `api_url` on this machine. It uses no proxy.
    local_client: reqwest::Client,
}

/// How far the recovery of one source has got: a row of `recoveries`.
struct RecoveryState {
    source: String,
    /// The database's time when the row was read.
    now: OffsetDateTime,
    pass: RecoveryPass,
    ran_at: Option<OffsetDateTime>,
    /// The earliest time for the next run, after a rate limit or a failure.
    not_before: Option<OffsetDateTime>,
    /// How many runs in a row have ended with a rate limit or a failure.
    setbacks: i32,
    /// Whether the last run has left work for the next.
    continues: bool,
    problem: Option<String>,
    request: Option<RequestedRun>,
}

/// A run that an operator requested.
struct RequestedRun {
    id: String,
    since: OffsetDateTime,
    dry_run: bool,
}

/// Whether events may have been missed since the last run, which makes a source due at once.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Downtime {
    /// The source was not checked since ingest connected, or since the source changed.
    Possible,
    RuledOut,
}

/// What a run found, and why it ended early if it did.
struct RunOutcome {
    report: RecoveryReport,
    webhook: WebhookSettings,
    stop: Option<StopReason>,
}

impl RunOutcome {
    fn not_started(stop: StopReason) -> Self {
        Self {
            report: RecoveryReport::default(),
            webhook: WebhookSettings::default(),
            stop: Some(stop),
        }
    }
}

/// The runs that share one database connection, and the sources checked since it was opened.
#[derive(Default)]
struct ActiveRuns {
    tasks: JoinSet<FinishedRun>,
    running_sources: BTreeSet<String>,
    /// The sources that were checked. For a managed source, the value is the version that it had
    /// then.
    checked_versions: HashMap<String, Option<Uuid>>,
}

struct FinishedRun {
    source: String,
    version: Option<Uuid>,
    was_checked: Result<bool, StoreError>,
}

impl ActiveRuns {
    /// Records the results of the runs that have ended, without waiting for the others.
    fn collect_finished(&mut self) -> Result<(), StoreError> {
        while let Some(result) = self.tasks.try_join_next() {
            let run = result.map_err(|error| StoreError::Unusable(error.to_string()))?;

            self.running_sources.remove(&run.source);
            if run.was_checked? {
                self.checked_versions.insert(run.source, run.version);
            }
        }
        Ok(())
    }
}

impl RecoveryState {
    fn from_row(row: &Row) -> Self {
        let request = row
            .get::<_, Option<String>>("request_id")
            .map(|id| RequestedRun {
                id,
                since: row.get("request_since"),
                dry_run: row.get("request_dry_run"),
            });

        Self {
            source: row.get("source"),
            now: row.get("now"),
            pass: RecoveryPass {
                until: row.get("checked_until"),
                began_at: row.get("began_at"),
                cursor: row.get("cursor"),
                is_manual: row.get("is_manual"),
                unstored_pages: row.get("unstored_pages"),
            },
            ran_at: row.get("ran_at"),
            not_before: row.get("not_before"),
            setbacks: row.get("setbacks"),
            continues: row.get("continues"),
            problem: row.get("problem"),
            request,
        }
    }

    /// Whether a run should start now.
    fn is_due(&self, recover: &RecoverSettings, downtime: Downtime) -> bool {
        if self.request.is_some() {
            return true;
        }

        // A run that had to stop continues as soon as it may.
        if let Some(not_before) = self.not_before {
            return not_before <= self.now;
        }

        let Some(ran_at) = self.ran_at else {
            return true;
        };
        let was_clock_set_back = ran_at > self.now;
        let interval = if self.continues {
            recover.every.min(CONTINUE_WITHIN)
        } else {
            recover.every
        };
        downtime == Downtime::Possible || was_clock_set_back || ran_at + interval <= self.now
    }

    fn is_dry_run(&self) -> bool {
        self.request.as_ref().is_some_and(|request| request.dry_run)
    }

    /// How long the provider's rate limit still applies. The pause after a failure does not count.
    fn rate_limit_wait(&self) -> Option<Duration> {
        let not_before = self.not_before?;
        if not_before <= self.now || self.problem.is_some() {
            return None;
        }
        Some((not_before - self.now).unsigned_abs())
    }
}

impl Recovery {
    /// Restarts [`Self::serve`] after each failure or panic.
    async fn watch(&self) {
        loop {
            if let Ok(Err(reason)) = AssertUnwindSafe(self.serve()).catch_unwind().await {
                log::warn!("recovery waits for the database: {reason}");
            }
            tokio::time::sleep(RECONNECT_DELAY).await;
        }
    }

    /// Returns the sources that have the setting `recover`. Sources without a secret are left out,
    /// because they could neither sign nor verify events.
    fn sources(&self) -> HashMap<String, Arc<ReadySource>> {
        let mut sources = HashMap::new();
        for (name, served) in self.ingest.sources.all().entries() {
            if let ServedSource::Ready(source) = served
                && source.recover.is_some()
                && !source.verifier.needs_secret()
            {
                sources.insert(name.to_owned(), source.clone());
            }
        }
        sources
    }

    /// Starts runs while the connection lasts. A new connection means that ingest or its database
    /// was down, so this begins by checking every source.
    async fn serve(&self) -> Result<(), StoreError> {
        while self.sources().is_empty() {
            tokio::time::sleep(POLL_INTERVAL).await;
        }

        let options = ConnectionOptions::service("hooks-ingest recover");
        let connection = Arc::new(connect(&self.target, &options).await?);
        let mut runs = ActiveRuns::default();

        loop {
            let sources = self.sources();
            let names: Vec<&str> = sources.keys().map(String::as_str).collect();
            for state in load_states(&connection, &names).await? {
                if let Some(source) = sources.get(&state.source) {
                    self.start_if_due(&mut runs, &connection, source, state);
                }
            }

            tokio::time::sleep(POLL_INTERVAL).await;
            runs.collect_finished()?;
        }
    }

    /// Starts a run if the source is due, has no run yet, and there is room for one.
    fn start_if_due(
        &self,
        runs: &mut ActiveRuns,
        connection: &Arc<Connection>,
        source: &Arc<ReadySource>,
        state: RecoveryState,
    ) {
        let Some(recover) = &source.recover else {
            return;
        };

        // Check a managed source again after each change, which may have corrected its API key.
        let version = source
            .definition
            .managed
            .as_ref()
            .map(|managed| managed.version);
        let downtime = if runs.checked_versions.get(&state.source) == Some(&version) {
            Downtime::RuledOut
        } else {
            Downtime::Possible
        };

        let is_running = runs.running_sources.contains(&state.source);
        let has_room = runs.running_sources.len() < MAX_RUNS;
        if is_running || !has_room || !state.is_due(recover, downtime) {
            return;
        }

        let recovery = self.clone();
        let connection = connection.clone();
        let source = source.clone();
        runs.running_sources.insert(state.source);
        runs.tasks.spawn(async move {
            let was_checked = recovery.run_locked(&connection, &source, downtime).await;
            FinishedRun {
                source: source.name.to_string(),
                version,
                was_checked,
            }
        });
    }

    /// Performs a run under the source's advisory lock.
    ///
    /// Returns false if the source still needs its check, because another process has the lock or
    /// this was a dry run.
    async fn run_locked(
        &self,
        connection: &Connection,
        source: &ReadySource,
        downtime: Downtime,
    ) -> Result<bool, StoreError> {
        let name = source.name.as_ref();
        let has_lock = connection
            .row(query!(store::LOCK { name }))
            .await?
            .is_some_and(|row| row.get("locked"));
        if !has_lock {
            return Ok(false);
        }

        // The process that had the lock before may have changed the state.
        let state = connection
            .row(query!(store::STATES { names: vec![name] }))
            .await?
            .as_ref()
            .map(RecoveryState::from_row);
        let was_checked = if let Some(state) = state
            && let Some(recover) = &source.recover
            && state.is_due(recover, downtime)
        {
            self.run(connection, source, recover, state).await
        } else {
            Ok(true)
        };

        connection.row(query!(store::UNLOCK { name })).await?;
        was_checked
    }

    /// Performs a run and records its result. Returns false if it was a dry run.
    async fn run(
        &self,
        connection: &Connection,
        source: &ReadySource,
        recover: &RecoverSettings,
        mut state: RecoveryState,
    ) -> Result<bool, StoreError> {
        let name = source.name.as_ref();
        let dry_run = state.is_dry_run();
        take_request(connection, &mut state).await?;

        // A manual run respects rate limits, but skips the pause after a failure.
        let rate_limit_wait = state.rate_limit_wait();
        let RunOutcome {
            mut report,
            webhook,
            stop,
        } = match rate_limit_wait {
            Some(wait) => RunOutcome::not_started(StopReason::RateLimited(wait)),
            None => self.check(connection, source, recover, &mut state).await,
        };
        if connection.is_broken()
            && let Some(StopReason::Store(reason)) = stop
        {
            return Err(reason);
        }

        let mut problem = None;
        report.dry_run = dry_run;
        if let Some(stop) = &stop {
            problem = describe_problem(&recover.provider, stop);
            report.continues = problem.is_none();
            report.stopped = Some(problem.clone().unwrap_or_else(|| stop.to_string()));
        }
        let report_json = json!(report);

        if !dry_run {
            // Store the provider's webhook settings with the report. Every later run replaces the
            // report, so outdated settings don't linger.
            let mut stored_report = report_json.clone();
            stored_report["webhook"] = json!(webhook);
            let query = query!(store::SAVE_REPORT {
                source: name,
                report: stored_report
            });
            connection.run(query).await?;

            // Raise the alerts before saving the progress, because no later run would raise them
            // afterwards. Alerts and progress can't share a transaction, because all runs use one
            // connection.
            if let Some(problem) = &problem {
                self.announce_problem(connection, &state, problem).await?;
            }
            if state.request.is_none() {
                self.announce_skipped(connection, &state, &report).await?;
                self.announce_version(connection, &state, &report).await?;
            }

            // A run that has not asked the provider leaves the pause as it is.
            let pause = match rate_limit_wait {
                Some(_) => Pause {
                    wait: rate_limit_wait,
                    setbacks: state.setbacks,
                },
                None => Pause::after(stop.as_ref(), state.setbacks, recover.every),
            };
            save_progress(connection, &state, stop.as_ref(), problem.as_deref(), pause).await?;
            connection.run(query!(store::PURGE { name })).await?;
        }

        self.count_recovered(name, report.requested + report.fetched);

        if let Some(request) = &state.request {
            let query = query!(store::STORE_RESULT {
                source: name,
                request_id: request.id,
                report: report_json
            });
            connection.run(query).await?;
        }
        Ok(!dry_run)
    }

    /// Compares the provider's list with the event log, and recovers what is missing.
    async fn check(
        &self,
        connection: &Connection,
        source: &ReadySource,
        recover: &RecoverSettings,
        state: &mut RecoveryState,
    ) -> RunOutcome {
        let token = match api_token(recover) {
            Ok(token) => token,
            Err(stop) => return RunOutcome::not_started(stop),
        };

        let is_local =
            reqwest::Url::parse(recover.api_url.as_str()).is_ok_and(|url| is_loopback(&url));
        let client = if is_local {
            &self.local_client
        } else {
            &self.client
        };

        let mut run = RecoveryRun {
            connection,
            ingest: &self.ingest,
            source,
            provider: &recover.provider,
            api: ProviderApi::new(client.clone(), recover, token),
            now: state.now,
            webhook: WebhookSettings::default(),
            dry_run: state.is_dry_run(),
            is_manual: state.request.is_some(),
            report: RecoveryReport::default(),
            seen_ids: HashSet::new(),
        };
        let stop = run.execute(&mut state.pass).await.err();
        RunOutcome {
            report: run.report,
            webhook: run.webhook,
            stop,
        }
    }

    fn count_recovered(&self, source: &str, count: usize) {
        if count == 0 {
            return;
        }

        log::info!(source; "requested {count} events that the provider could not deliver");
        let label = SourceLabel {
            source: source.to_owned(),
        };
        let counters = &self.ingest.metrics.recovered;
        counters.get_or_create(&label).inc_by(count as u64);
    }

    /// Reports why a run has failed, unless the previous run had the same problem.
    async fn announce_problem(
        &self,
        connection: &Connection,
        state: &RecoveryState,
        problem: &str,
    ) -> Result<(), StoreError> {
        if state.problem.as_deref() == Some(problem) {
            return Ok(());
        }

        let source = state.source.as_str();
        log::error!(source; "cannot recover events: {problem}");
        let details = json!({"source": source, "problem": problem});
        self.announce(connection, state, "recovery.failed", details)
            .await
    }

    /// Reports the missing events that an automatic run has not recovered, if there are any.
    async fn announce_skipped(
        &self,
        connection: &Connection,
        state: &RecoveryState,
        report: &RecoveryReport,
    ) -> Result<(), StoreError> {
        let RecoveryReport {
            rejected,
            expired,
            abandoned,
            ..
        } = *report;
        if rejected + expired + abandoned == 0 {
            return Ok(());
        }

        let source = state.source.as_str();
        log::warn!(source, rejected, expired, abandoned;
            "some missing events are not recovered; to ask for them anyway, run \
             `hooksctl sources recover {source}`");

        let details = json!({
            "source": source,
            "rejected": rejected,
            "expired": expired,
            "abandoned": abandoned,
        });
        self.announce(connection, state, "recovery.skipped", details)
            .await
    }

    /// Reports the events that an automatic run has found in another API version, if there are any.
    async fn announce_version(
        &self,
        connection: &Connection,
        state: &RecoveryState,
        report: &RecoveryReport,
    ) -> Result<(), StoreError> {
        if report.other_version == 0 {
            return Ok(());
        }

        let details = json!({"source": state.source, "other_version": report.other_version});
        self.announce(connection, state, "recovery.other_version", details)
            .await
    }

    /// Appends an event to `hooks.system`.
    async fn announce(
        &self,
        connection: &Connection,
        state: &RecoveryState,
        event_type: &str,
        details: Value,
    ) -> Result<(), StoreError> {
        let sources = self.ingest.sources.all();
        let public_url = sources.snapshot.config().public_url.clone();
        let event_id = ids::event_id(state.now);

        let query = query!(store::ANNOUNCE {
            source: state.source,
            event_type,
            event_id,
            details,
            public_url
        });
        connection.row(query).await?;
        notify_or_log(connection, SYSTEM_SOURCE).await;
        Ok(())
    }
}

/// Reads the state of each source, and creates the rows that are missing.
async fn load_states(
    connection: &Connection,
    names: &[&str],
) -> Result<Vec<RecoveryState>, StoreError> {
    let mut rows = connection.rows(query!(store::STATES { names })).await?;
    if rows.len() < names.len() {
        connection
            .run(query!(store::ENSURE_STATES { names }))
            .await?;
        rows = connection.rows(query!(store::STATES { names })).await?;
    }
    Ok(rows.iter().map(RecoveryState::from_row).collect())
}

/// Takes an operator's request, if there is one, and starts a new pass for it.
async fn take_request(
    connection: &Connection,
    state: &mut RecoveryState,
) -> Result<(), StoreError> {
    let Some(request) = &state.request else {
        return Ok(());
    };

    let query = query!(store::TAKE_REQUEST {
        source: state.source,
        request_id: request.id
    });
    connection.run(query).await?;

    // Unless this is a dry run, the new pass replaces the current one, so it must reach at least as
    // far back.
    let until = if request.dry_run {
        request.since
    } else {
        request.since.min(state.pass.until)
    };
    state.pass = RecoveryPass {
        until,
        began_at: None,
        cursor: None,
        is_manual: true,
        unstored_pages: Vec::new(),
    };
    Ok(())
}

/// Saves where the next run continues, and how long it must wait.
async fn save_progress(
    connection: &Connection,
    state: &RecoveryState,
    stop: Option<&StopReason>,
    problem: Option<&str>,
    pause: Pause,
) -> Result<(), StoreError> {
    // After a rejected request the pass starts again: the provider may no longer know the cursor.
    let mut pass = state.pass.clone();
    if matches!(stop, Some(StopReason::Rejected(_))) {
        pass.began_at = None;
        pass.cursor = None;
        pass.unstored_pages.clear();
    }

    let wait_seconds = pause.wait.map(|wait| wait.as_secs_f64());
    let query = query!(store::SAVE_PROGRESS {
        source: state.source,
        checked_until: pass.until,
        began_at: pass.began_at,
        cursor: pass.cursor,
        problem,
        wait_seconds,
        setbacks: pause.setbacks,
        is_manual: pass.is_manual,
        unstored_pages: pass.unstored_pages
    });
    connection.run(query).await?;
    Ok(())
}

/// Returns the bearer token for the provider's API.
fn api_token(recover: &RecoverSettings) -> Result<String, StopReason> {
    let credential = &recover.credential;
    if credential.expose_secret().is_empty() {
        let message = "the stored key cannot be read: set `recover` again";
        return Err(StopReason::Setup(message.to_owned()));
    }

    match &recover.provider {
        RecoveryProvider::GitHub { app: Some(app), .. } => {
            github::app_token(app, credential, OffsetDateTime::now_utc())
        }
        _ => Ok(credential.expose_secret().to_owned()),
    }
}

/// Describes why a run has failed and, where possible, what an operator has to change. `None` if
/// the run has only reached a limit, so that a later run continues.
fn describe_problem(provider: &RecoveryProvider, stop: &StopReason) -> Option<String> {
    let requirement = match provider {
        RecoveryProvider::Stripe { .. } => {
            "a restricted key needs the permissions \"Events\" and \"Webhook Endpoints\" (read)"
        }
        RecoveryProvider::GitHub { app: Some(_), .. } => {
            "`app` and `key` must be the id and a private key of the same app"
        }
        RecoveryProvider::GitHub { hook, .. } if hook.starts_with("orgs/") => {
            "the token needs the organization permission \"Webhooks\" (read and write), \
             and `hook` must exist"
        }
        RecoveryProvider::GitHub { .. } => {
            "the token needs the repository permission \"Webhooks\" (read and write), \
             and `hook` must exist"
        }
    };

    match stop {
        StopReason::Denied(_) | StopReason::Rejected(_) => Some(format!("{stop}: {requirement}")),
        StopReason::Setup(_) | StopReason::Failed(_) | StopReason::Store(_) => {
            Some(stop.to_string())
        }
        StopReason::BudgetExhausted | StopReason::Interrupted | StopReason::RateLimited(_) => None,
    }
}
