//! The task of one outbox. It takes whatever events it can see, appends them to the log through the
//! lanes, and deletes them. It remembers no position, so it misses no event whose transaction
//! commits late.

use super::pace::Pace;
use super::row;
use crate::intake::state::Ingest;
use crate::lane::{Origin, StoreOutcome};
use crate::metrics::OutboxLabel;
use crate::sources::ReadySource;
use crate::store;
use crate::store::event::NewEvent;
use futures_util::FutureExt as _;
use futures_util::future::join_all;
use hooks_core::db::{
    Connection, ConnectionOptions, Hint, Pool, StoreError, Target, connect, listen,
};
use hooks_core::telemetry::logging::printable;
use hooks_core::timing::backoff::ReconnectBackoff;
use hooks_core::{FieldError, query};
use std::collections::BTreeMap;
use std::convert::Infallible;
use std::panic::AssertUnwindSafe;
use std::sync::Arc;
use std::sync::atomic::{AtomicI64, Ordering};
use std::time::{Duration, Instant};
use time::OffsetDateTime;
use tokio::sync::{Notify, mpsc, watch};
use tokio::time::timeout;
use tokio_postgres::Row;
use tokio_postgres::error::SqlState;

/// After this time without a renewal, another process moves the events.
const LEASE: Duration = Duration::from_secs(20);
/// How often a process tries to get the lease.
const LEASE_INTERVAL: Duration = Duration::from_secs(2);
/// A process without the lease reports this if the holder has reported nothing for `MAX_SILENCE`.
const LOCKED_MESSAGE: &str = "another session holds the outbox's lock: list each database in one \
    outbox of one deployment, and connect without a transaction pooler";
/// How long the lease holder's last report stays valid. It is a little longer than the lease.
const MAX_SILENCE: Duration = Duration::from_secs(25);
/// Maximum events and bytes per batch. A single event may be larger.
const MAX_ROWS: i64 = 500;
const MAX_BYTES: i64 = 4 << 20;
/// Switch to the other partition after this many deleted rows.
const ROWS_PER_PARTITION: usize = 10_000;
/// How often to renew the lease, to report that the outbox works, and to rewrite the permissions,
/// in case the outbox is new.
const CHECK_INTERVAL: Duration = Duration::from_secs(5);
/// A problem is logged again if the mover has run this long since it last occurred.
const REPEAT_LOG_AFTER: Duration = Duration::from_secs(60);
/// How often the age of the oldest event is exported while the outbox is not read.
const EXPORT_INTERVAL: Duration = Duration::from_secs(1);
/// How many characters of a row's problem are kept. The statement `OUTBOX_STATE` has the same
/// limit.
const MAX_PROBLEM_CHARACTERS: usize = 300;
/// PostgreSQL's limit for the name of a role.
const MAX_ROLE_CHARACTERS: usize = 63;
/// The options of a mover's connection.
/// Indexes are always used, because the outbox may have grown since the statements were planned.
const CONNECTION_OPTIONS: ConnectionOptions = ConnectionOptions {
    generic_plans: true,
    ..ConnectionOptions::service("hooks-ingest outbox")
};

/// Identifies a row of an outbox. Its position alone can repeat after a restore.
struct RowKey {
    position: i64,
    event_id: String,
}

/// A row that cannot be moved, and why.
struct InvalidRow {
    key: RowKey,
    problem: String,
}

/// What became of the rows of one batch.
#[derive(Default)]
struct BatchOutcome {
    stored: Vec<RowKey>,
    invalid: Vec<InvalidRow>,
    /// Why the relay's database did not store some rows in time.
    outage_reason: Option<String>,
}

/// Switches the outbox to its other partition when enough rows were deleted.
struct PartitionSwitch {
    deleted_rows: usize,
    not_before: Instant,
}

impl PartitionSwitch {
    fn new() -> Self {
        Self {
            // The deletions before a restart are not known, so the first switch is due at once.
            deleted_rows: ROWS_PER_PARTITION,
            not_before: Instant::now(),
        }
    }

    async fn switch_if_due(&mut self, connection: &Connection) {
        if self.deleted_rows < ROWS_PER_PARTITION || Instant::now() < self.not_before {
            return;
        }

        match connection.row(query!(store::SWITCH_PARTITION)).await {
            Ok(_) => self.deleted_rows = 0,
            // Each attempt delays events by its lock timeout, and pg_dump keeps its lock for hours.
            Err(_) => self.not_before = Instant::now() + CHECK_INTERVAL,
        }
    }
}

/// What is known about the oldest event of an outbox.
#[derive(Debug, Clone, Copy)]
pub struct OldestEvent {
    /// Its age when it was read. Zero if the outbox was empty.
    age: Duration,
    read_at: Instant,
}

impl OldestEvent {
    pub fn unknown() -> Self {
        Self {
            age: Duration::ZERO,
            read_at: Instant::now(),
        }
    }

    /// Estimates the age now. It grows while the outbox is not read on time, because events may be
    /// waiting there.
    fn age(self) -> Duration {
        let overdue = self.read_at.elapsed().saturating_sub(2 * CHECK_INTERVAL);
        self.age.saturating_add(overdue)
    }
}

/// Moves the events of one outbox to the log.
pub struct Mover {
    pub name: String,
    /// The database roles that may publish to each source.
    pub publish: BTreeMap<String, Vec<String>>,
    pub target: Target,
    pub ingest: Ingest,
    pub pool: Pool,
    /// Whether to reject a role that has rights outside the application's database.
    pub checks_role: bool,
    /// The advisory lock key of this process's last session that had the lease.
    pub last_key: AtomicI64,
    pub oldest: watch::Sender<OldestEvent>,
    /// Notified after SIGHUP, which may have changed the limits of the sources.
    pub reloaded: Arc<Notify>,
}

impl Mover {
    pub async fn run(&self) {
        tokio::join!(self.keep_serving(), self.export_age());
    }

    /// Restarts [`Self::serve`] after each failure or panic, and reports the problem.
    async fn keep_serving(&self) {
        let mut pause = ReconnectBackoff::default();
        let mut last_problem = String::new();
        loop {
            let began = Instant::now();
            let result = AssertUnwindSafe(self.serve(&mut pause))
                .catch_unwind()
                .await;
            let problem = match result {
                Ok(Err(error)) => explain(&error),
                Err(_) => {
                    "an internal error interrupted the mover; the log of ingest has the details"
                        .to_owned()
                }
            };

            // The same problem is logged once, not with each attempt.
            if problem != last_problem || began.elapsed() > REPEAT_LOG_AFTER {
                log::warn!(outbox = self.name.as_str();
                    "cannot move events, trying again: {problem}");
            }
            self.report(Some(&problem), Duration::ZERO).await;

            last_problem = problem;
            pause.wait().await;
        }
    }

    /// Keeps the metric `outbox_oldest_seconds` current.
    async fn export_age(&self) {
        let label = OutboxLabel {
            outbox: self.name.clone(),
        };
        let mut oldest = self.oldest.subscribe();

        loop {
            let age = oldest.borrow_and_update().age();
            let seconds = i64::try_from(age.as_secs()).unwrap_or(i64::MAX);
            let gauges = &self.ingest.metrics.outbox_oldest_seconds;
            gauges.get_or_create(&label).set(seconds);

            let _ = timeout(EXPORT_INTERVAL, oldest.changed()).await;
        }
    }

    /// Moves events until something fails.
    async fn serve(&self, pause: &mut ReconnectBackoff) -> Result<Infallible, StoreError> {
        let connection = connect(&self.target, &CONNECTION_OPTIONS).await?;
        self.check_role(&connection).await?;

        let lock_key = self.wait_for_lease(&connection).await?;
        connection.run(query!(store::RETRY_INVALID)).await?;

        let (mut hints, _) = listen(self.target.clone(), "hooks-ingest outbox");
        let mut pace = Pace::new(Instant::now());
        let mut partitions = PartitionSwitch::new();
        let mut next_check = Instant::now();

        loop {
            let was_reloaded = self.reloaded.notified().now_or_never().is_some();
            if was_reloaded {
                connection.run(query!(store::RETRY_INVALID)).await?;
            }

            let is_check_due = was_reloaded || Instant::now() >= next_check;
            if is_check_due {
                next_check = Instant::now() + CHECK_INTERVAL;
                if !self.take_lease(&connection, lock_key).await? {
                    return Err(StoreError::Unusable(LOCKED_MESSAGE.to_owned()));
                }
                self.allow_publishers(&connection).await?;
            }

            // Discard earlier notifications, because this batch already sees their events.
            while hints.try_recv().is_ok() {}
            let moved_count = self.move_batch(&connection).await?;
            pause.reset();

            // Only now is it known that moving works.
            if is_check_due {
                let problem = self.read_state(&connection).await?;
                self.report(problem.as_deref(), Duration::ZERO).await;
            }

            if let Some(notify_for) = pace.count(moved_count, Instant::now()) {
                let millis = notify_for.as_millis() as i64;
                connection
                    .run(query!(store::ANNOUNCE_LISTENING { millis }))
                    .await?;
            }

            partitions.deleted_rows += moved_count;
            partitions.switch_if_due(&connection).await;

            if moved_count == 0 {
                let poll_interval = pace.poll_interval(Instant::now());
                let _ = timeout(poll_interval, wait_for_publisher(&mut hints)).await;
            }
        }
    }

    /// Rejects a role that has rights outside the application's database.
    ///
    /// The owner of that database can run code as the mover's role, for example to change its
    /// password.
    async fn check_role(&self, connection: &Connection) -> Result<(), StoreError> {
        if !self.checks_role {
            return Ok(());
        }

        let relay = self
            .pool
            .get()
            .await?
            .rows(query!(store::RELAY_IDENTITY))
            .await?
            .remove(0);
        let relay_cluster: i64 = relay.try_get("cluster")?;
        let relay_database: &str = relay.try_get("database")?;
        let relay_roles: Vec<Option<&str>> = relay.try_get("roles")?;

        let query = query!(store::MOVER_ROLE {
            relay_cluster,
            relay_database,
            relay_roles
        });
        let session = connection.rows(query).await?.remove(0);
        let Some(powerful_role) = session.try_get::<_, Option<&str>>("powerful")? else {
            return Ok(());
        };
        if session.try_get("is_relay")? {
            return Ok(());
        }

        Err(StoreError::Unusable(format!(
            "the role {} must not move events, because the owner of this database could use the \
             rights of {}: create a role without other rights, run \
             `hooksctl admin install-outbox --mover ROLE`, and put it into outboxes.{}.database",
            printable(session.try_get("role")?, MAX_ROLE_CHARACTERS),
            printable(powerful_role, MAX_ROLE_CHARACTERS),
            self.name
        )))
    }

    /// Waits until this session has the lease. Returns the key of the session's advisory lock.
    async fn wait_for_lease(&self, connection: &Connection) -> Result<i64, StoreError> {
        let lock_key: i64 = rand::random();
        connection
            .run(query!(store::LOCK_SESSION_KEY { lock_key }))
            .await?;

        while !self.take_lease(connection, lock_key).await? {
            tokio::time::sleep(LEASE_INTERVAL).await;
            self.read_state(connection).await?;
            self.report(Some(LOCKED_MESSAGE), MAX_SILENCE).await;
        }
        Ok(lock_key)
    }

    /// Takes or renews the lease. Returns false if another session has it.
    async fn take_lease(&self, connection: &Connection, lock_key: i64) -> Result<bool, StoreError> {
        let previous_key = self.last_key.load(Ordering::Relaxed);
        let lease_seconds = LEASE.as_secs_f64();
        let query = query!(store::LEASE_OUTBOX {
            lock_key,
            previous_key,
            lease_seconds
        });

        let has_lease = connection.run(query).await? > 0;
        if has_lease {
            self.last_key.store(lock_key, Ordering::Relaxed);
        }
        Ok(has_lease)
    }

    /// Notes the age of the oldest event. Returns the problem, if events cannot be moved.
    async fn read_state(&self, connection: &Connection) -> Result<Option<String>, StoreError> {
        let Some(row) = connection.row(query!(store::OUTBOX_STATE)).await? else {
            return Ok(None);
        };

        let age = row
            .try_get::<_, Option<f64>>("age")?
            .and_then(|age| Duration::try_from_secs_f64(age).ok());
        self.oldest.send_replace(OldestEvent {
            age: age.unwrap_or_default(),
            read_at: Instant::now(),
        });

        let invalid_count: i64 = row.try_get("held")?;
        let Some(first_problem) = row.try_get::<_, Option<&str>>("problem")? else {
            return Ok(None);
        };
        Ok(Some(format!(
            "events that cannot be moved: {invalid_count}; the first: {}",
            printable(first_problem, MAX_PROBLEM_CHARACTERS)
        )))
    }

    /// The largest body that can be moved to a source, in bytes.
    fn body_limit(&self, source: &ReadySource) -> u64 {
        source.configured_body_limit.min(self.ingest.budget.limit())
    }

    /// Writes to the outbox who may publish to which source.
    async fn allow_publishers(&self, connection: &Connection) -> Result<(), StoreError> {
        let mut sources = Vec::new();
        let mut roles = Vec::new();
        let mut body_limits = Vec::new();
        for (name, allowed_roles) in &self.publish {
            let Some(source) = self.ingest.sources.get(name) else {
                continue;
            };
            for role in allowed_roles {
                sources.push(name.as_str());
                roles.push(role.as_str());
                body_limits.push(self.body_limit(&source) as i64);
            }
        }

        let query = query!(store::ALLOW_PUBLISHERS {
            sources,
            roles,
            body_limits
        });
        connection.run(query).await?;
        Ok(())
    }

    /// Moves the first events. Returns how many were deleted.
    async fn move_batch(&self, connection: &Connection) -> Result<usize, StoreError> {
        let began = self.ingest.clock.now();
        let rows = self.read_batch(connection).await?;
        let outcome = self.store_rows(rows, began).await?;

        delete_rows(connection, &outcome.stored).await?;
        for row in &outcome.invalid {
            self.mark_invalid(connection, row).await?;
        }

        if let Some(reason) = outcome.outage_reason {
            let message = format!("the relay's database is unavailable: {reason}");
            return Err(StoreError::Unusable(message));
        }
        Ok(outcome.stored.len())
    }

    /// Reads the first rows. Bodies that no source would accept are left out.
    async fn read_batch(&self, connection: &Connection) -> Result<Vec<Row>, StoreError> {
        let largest_limit = self
            .publish
            .keys()
            .filter_map(|name| self.ingest.sources.get(name))
            .map(|source| self.body_limit(&source))
            .max()
            .unwrap_or(0);
        let max_body_bytes = i32::try_from(largest_limit).unwrap_or(i32::MAX);

        let query = query!(store::TAKE_OUTBOX {
            max_rows: MAX_ROWS,
            max_bytes: MAX_BYTES,
            max_body_bytes
        });
        Ok(connection.rows(query).await?)
    }

    /// Appends the valid rows to the log, in their order.
    async fn store_rows(
        &self,
        rows: Vec<Row>,
        began: OffsetDateTime,
    ) -> Result<BatchOutcome, StoreError> {
        let waiting_since = Instant::now();
        let mut batch = BatchOutcome::default();
        let mut keys = Vec::new();
        let mut commits = Vec::new();

        for row in rows {
            let key = RowKey {
                position: row.try_get("position")?,
                event_id: row.try_get("event_id")?,
            };
            let event = match self.event_from_row(&row) {
                Ok(event) => event,
                Err(error) => {
                    let problem = error.message;
                    batch.invalid.push(InvalidRow { key, problem });
                    continue;
                }
            };

            // If the memory budget is used up, the next batch takes the rest.
            let Ok(memory) = self.ingest.budget.reserve(event.body.len() as u64) else {
                break;
            };

            let commit = self
                .ingest
                .commit(event, Origin::Retrying, memory, began, waiting_since);
            keys.push(key);
            commits.push(commit);
        }

        let outcomes = join_all(commits).await;
        for (key, outcome) in keys.into_iter().zip(outcomes) {
            match outcome {
                StoreOutcome::Stored { .. } | StoreOutcome::Duplicate { .. } => {
                    batch.stored.push(key);
                }
                StoreOutcome::NotStorable { reason: problem } => {
                    batch.invalid.push(InvalidRow { key, problem });
                }
                StoreOutcome::Unavailable { reason } => batch.outage_reason = Some(reason),
            }
        }
        Ok(batch)
    }

    /// Writes a row's problem into the outbox. The row stays there, but no longer blocks others.
    async fn mark_invalid(
        &self,
        connection: &Connection,
        row: &InvalidRow,
    ) -> Result<(), StoreError> {
        let problem = printable(&row.problem, MAX_PROBLEM_CHARACTERS);
        log::error!(outbox = self.name.as_str(), position = row.key.position;
            "cannot move an event: {problem}");

        let query = query!(store::MARK_INVALID {
            position: row.key.position,
            event_id: row.key.event_id,
            problem
        });
        connection.run(query).await?;
        Ok(())
    }

    fn event_from_row(&self, row: &Row) -> Result<NewEvent, FieldError> {
        let name: &str = row::column(row, "source")?;
        let source = match self.ingest.sources.get(name) {
            Some(source) if source.is_published && self.publish.contains_key(name) => source,
            _ => return Err(format!("source `{name}` takes no events from this outbox").into()),
        };

        row::read_event(row, name, self.body_limit(&source))?.into_event(&source)
    }

    /// Records the status for `hooksctl doctor` and the overview, unless the last report is younger
    /// than `min_age`.
    async fn report(&self, problem: Option<&str>, min_age: Duration) {
        if let Err(error) = self.write_report(problem, min_age).await {
            log::debug!(outbox = self.name.as_str();
                "cannot report the state of the outbox: {error}");
        }
    }

    async fn write_report(
        &self,
        problem: Option<&str>,
        min_age: Duration,
    ) -> Result<(), StoreError> {
        let min_age_seconds = min_age.as_secs_f64();
        let query = query!(store::REPORT_OUTBOX {
            name: self.name,
            problem,
            min_age_seconds
        });

        let connection = self.pool.get().await?;
        connection.run(query).await?;
        Ok(())
    }
}

/// Deletes the rows whose events are in the log.
async fn delete_rows(connection: &Connection, keys: &[RowKey]) -> Result<(), StoreError> {
    if keys.is_empty() {
        return Ok(());
    }

    let positions: Vec<i64> = keys.iter().map(|key| key.position).collect();
    let event_ids: Vec<&str> = keys.iter().map(|key| key.event_id.as_str()).collect();
    let query = query!(store::DELETE_MOVED {
        positions,
        event_ids
    });
    let deleted_count = connection.run(query).await?;

    // Without an error, the mover would read the same rows again and again, without a pause.
    if deleted_count == 0 {
        let message = "moved events cannot be deleted from hooks.outbox; remove its triggers, \
                       rules and policies";
        return Err(StoreError::Unusable(message.to_owned()));
    }
    Ok(())
}

/// Describes an error, with the remedy if the installation is incomplete.
fn explain(error: &StoreError) -> String {
    let StoreError::Query(cause) = error else {
        return error.to_string();
    };

    match cause.code() {
        Some(
            &SqlState::UNDEFINED_TABLE
            | &SqlState::UNDEFINED_COLUMN
            | &SqlState::INSUFFICIENT_PRIVILEGE,
        ) => {
            format!(
                "{error}: run `hooksctl admin install-outbox --mover ROLE` with the role as which \
                 ingest connects"
            )
        }
        _ => error.to_string(),
    }
}

/// Waits for a publisher's notification. The relay's own database also sends unrelated ones.
async fn wait_for_publisher(hints: &mut mpsc::Receiver<Hint>) {
    while let Some(hint) = hints.recv().await {
        if matches!(hint, Hint::Outbox | Hint::Everything) {
            return;
        }
    }
}
