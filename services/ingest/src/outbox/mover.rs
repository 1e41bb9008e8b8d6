//! The task of one outbox. It takes whatever events it can see, appends them to the log through the lanes, and deletes
//! them. It remembers no position, so it misses no event whose transaction commits late.

use super::pace::Pace;
use crate::lane::StoreOutcome;
use crate::publish::Published;
use crate::routes::Ingest;
use crate::store;
use bytes::Bytes;
use futures_util::future::join_all;
use hooks_core::Invalid;
use hooks_core::backoff::Reconnect;
use hooks_core::db::{Hint, Pool, Session, SessionOptions, StoreError, Target, connect, listen};
use std::collections::BTreeMap;
use std::convert::Infallible;
use std::time::{Duration, Instant};
use tokio::sync::mpsc;
use tokio::time::timeout;
use tokio_postgres::Row;
use tokio_postgres::error::SqlState;

/// Key of the advisory lock that lets one process at a time move the events of an outbox.
const LOCK: i64 = 0x686f_6f6b_735f_6f62;
/// How often a process tries to get the lock.
const LOCK_INTERVAL: Duration = Duration::from_secs(2);
/// A process without the lock reports this if the holder of the lock has reported nothing for `SILENCE`.
const LOCKED: &str = "another session holds the outbox's lock: list each database in one outbox of one deployment, and \
                      connect without a transaction pooler";
const SILENCE: Duration = Duration::from_secs(40);
/// Maximum events and bytes per batch. A single event may be larger.
const MAX_ROWS: i64 = 500;
const MAX_BYTES: i64 = 4 << 20;
/// Switch to the other partition after this many deleted rows.
const TURN: usize = 10_000;
/// How often to report that the outbox works, and to rewrite the permissions, in case the outbox is new.
const CHECK_INTERVAL: Duration = Duration::from_secs(5);
/// Indexes are always used, because the outbox may have grown since the statements were planned.
const SESSION: SessionOptions =
    SessionOptions { generic_plans: true, ..SessionOptions::service("hooks-ingest outbox") };

/// The position and the event id of a row.
type RowKey = (i64, String);

pub struct Mover {
    pub name: String,
    /// The database roles that may publish to each source.
    pub publish: BTreeMap<String, Vec<String>>,
    pub target: Target,
    pub ingest: Ingest,
    pub pool: Pool,
}

impl Mover {
    pub async fn run(self) {
        let mut pause = Reconnect::default();
        let mut last = String::new();
        loop {
            let began = Instant::now();
            let Err(error) = self.serve(&mut pause).await;
            let problem = explain(&error);
            // The same problem is logged once, not with each attempt.
            if problem != last || began.elapsed() > Duration::from_secs(60) {
                log::warn!(outbox = self.name.as_str(); "cannot move events, trying again: {problem}");
            }
            self.report(Some(&problem), Duration::ZERO).await;
            last = problem;
            pause.wait().await;
        }
    }

    /// Moves events until something fails.
    async fn serve(&self, pause: &mut Reconnect) -> Result<Infallible, StoreError> {
        let session = connect(&self.target, &SESSION).await?;
        session.batch_execute(store::READ_COMMITTED).await?;
        while !session.row(store::LOCK_OUTBOX, &[&LOCK]).await?.is_some_and(|row| row.get("locked")) {
            tokio::time::sleep(LOCK_INTERVAL).await;
            self.report(Some(LOCKED), SILENCE).await;
        }
        session.run(store::RETRY_HELD, &[]).await?;
        let (mut hints, _) = listen(self.target.clone(), "hooks-ingest outbox");
        let mut pace = Pace::new(Instant::now());
        // The deletions before a restart are not known.
        let (mut deleted, mut checked) = (TURN, None::<Instant>);
        let mut next_turn = Instant::now();
        loop {
            if checked.is_none_or(|at| at.elapsed() >= CHECK_INTERVAL) {
                checked = Some(Instant::now());
                self.allow_publishers(&session).await?;
                let held = session.row(store::HELD, &[]).await?;
                self.report(held.as_ref().and_then(|row| row.get("problem")), Duration::ZERO).await;
            }
            // The events of earlier notifications are visible now.
            while hints.try_recv().is_ok() {}
            let moved = self.move_batch(&session).await?;
            pause.reset();
            if let Some(lease) = pace.count(moved, Instant::now()) {
                session.run(store::ANNOUNCE_LISTENING, &[&(lease.as_millis() as i64)]).await?;
            }
            deleted += moved;
            if deleted >= TURN && next_turn <= Instant::now() {
                match session.row(store::TAKE_TURN, &[]).await {
                    Ok(_) => deleted = 0,
                    // Each attempt delays events by its lock timeout, and pg_dump keeps its lock for hours.
                    Err(_) => next_turn = Instant::now() + CHECK_INTERVAL,
                }
            }
            if moved == 0 {
                let _ = timeout(pace.patience(Instant::now()), published(&mut hints)).await;
            }
        }
    }

    /// Writes to the outbox who may publish to which source.
    async fn allow_publishers(&self, session: &Session) -> Result<(), StoreError> {
        let (mut sources, mut roles, mut limits) = (vec![], vec![], vec![]);
        for (name, all) in &self.publish {
            let Some(source) = self.ingest.sources.get(name) else { continue };
            for role in all {
                sources.push(name.as_str());
                roles.push(role.as_str());
                limits.push(source.body_limit.min(self.ingest.budget.limit()) as i64);
            }
        }
        session.run(store::ALLOW_PUBLISHERS, &[&sources, &roles, &limits]).await?;
        Ok(())
    }

    /// Moves the first events. Returns how many were deleted.
    async fn move_batch(&self, session: &Session) -> Result<usize, StoreError> {
        let began = self.ingest.clock.now();
        let (mut keys, mut storing) = (vec![], vec![]);
        let rows = session.rows(store::TAKE_OUTBOX, &[&MAX_ROWS, &MAX_BYTES]).await?;
        let since = Instant::now();
        for row in rows {
            let key: RowKey = (row.try_get("position")?, row.try_get("event_id")?);
            let event = match self.event(&row) {
                Ok(event) => event,
                Err(problem) => {
                    self.hold(session, key, &problem.0).await?;
                    continue;
                }
            };
            // If the memory budget is used up, the next batch takes the rest.
            let Ok(hold) = self.ingest.budget.reserve(event.body.len() as u64) else { break };
            keys.push(key);
            storing.push(self.ingest.commit(event, hold, began, since));
        }
        let (mut done, mut unavailable) = (vec![], None);
        for (key, outcome) in keys.into_iter().zip(join_all(storing).await) {
            match outcome {
                StoreOutcome::Stored { .. } | StoreOutcome::Duplicate { .. } => done.push(key),
                StoreOutcome::Refused { reason } => self.hold(session, key, &reason).await?,
                StoreOutcome::Unavailable { reason } => unavailable = Some(reason),
            }
        }
        let (positions, ids): (Vec<_>, Vec<_>) = done.into_iter().unzip();
        if !ids.is_empty() {
            session.run(store::DELETE_MOVED, &[&positions, &ids]).await?;
        }
        match unavailable {
            Some(reason) => {
                Err(StoreError::Unusable(format!("the relay's database is unavailable: {reason}")))
            }
            None => Ok(ids.len()),
        }
    }

    /// Checks everything again, because the owner of the application's database can write any row.
    fn event(&self, row: &Row) -> Result<crate::event::NewEvent, Invalid> {
        let unreadable = |error: tokio_postgres::Error| Invalid(error.to_string());
        let name: &str = row.try_get("source").map_err(unreadable)?;
        let source = self.ingest.sources.get(name).filter(|source| source.is_published);
        let source = source
            .filter(|_| self.publish.contains_key(name))
            .ok_or_else(|| Invalid(format!("source `{name}` takes no events from this outbox")))?;
        let event_id: String = row.try_get("event_id").map_err(unreadable)?;
        if event_id.len() != 30 || !event_id.bytes().all(|b| b.is_ascii_alphanumeric() || b == b'_') {
            return Err("the event id is not valid".into());
        }
        let headers: serde_json::Value = row.try_get("headers").map_err(unreadable)?;
        let age: f64 = row.try_get("age").map_err(unreadable)?;
        let published = Published {
            event_id,
            event_type: row.try_get("event_type").map_err(unreadable)?,
            content_type: row.try_get("content_type").map_err(unreadable)?,
            key: row.try_get("key").map_err(unreadable)?,
            headers: headers.as_object().cloned().unwrap_or_default(),
            body: Bytes::from(row.try_get::<_, Vec<u8>>("body").map_err(unreadable)?),
            remote_addr: None,
            age: Duration::try_from_secs_f64(age).unwrap_or_default(),
        };
        if published.body.len() as u64 > self.ingest.budget.limit() {
            return Err("the event is larger than ingest.byte_budget: raise it, then restart ingest".into());
        }
        published.into_event(&source)
    }

    /// Leaves an event in the outbox, where it does not block others.
    async fn hold(&self, session: &Session, (position, id): RowKey, problem: &str) -> Result<(), StoreError> {
        log::error!(outbox = self.name.as_str(), position; "cannot move an event: {problem}");
        session.run(store::HOLD, &[&position, &id, &problem]).await?;
        Ok(())
    }

    /// Records the status for `hooksctl doctor` and the overview, unless there is a report newer than `keep`.
    async fn report(&self, problem: Option<&str>, keep: Duration) {
        let stored = async {
            self.pool
                .get()
                .await?
                .run(store::REPORT_OUTBOX, &[&self.name, &problem, &keep.as_secs_f64()])
                .await?;
            Ok::<_, StoreError>(())
        };
        if let Err(error) = stored.await {
            log::debug!(outbox = self.name.as_str(); "cannot report the state of the outbox: {error}");
        }
    }
}

/// Describes an error, with the remedy if the installation is incomplete.
fn explain(error: &StoreError) -> String {
    let StoreError::Query(cause) = error else { return error.to_string() };
    match cause.code() {
        Some(&SqlState::UNDEFINED_TABLE | &SqlState::INSUFFICIENT_PRIVILEGE) => {
            format!(
                "{error}: run `hooksctl outbox install --mover ROLE` with the role as which ingest connects"
            )
        }
        _ => error.to_string(),
    }
}

/// Waits for a publisher's notification. The relay's own database also sends unrelated ones.
async fn published(hints: &mut mpsc::Receiver<Hint>) {
    while let Some(hint) = hints.recv().await {
        if matches!(hint, Hint::Outbox | Hint::Everything) {
            return;
        }
    }
}
