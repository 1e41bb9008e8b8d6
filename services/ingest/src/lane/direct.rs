//! Stores a batch with a single statement, if it contains nothing unusual. See `append_once.sql`.

use super::Job;
use super::batch::Columns;
use super::burst::Stored;
use crate::store;
use futures_util::join;
use hooks_core::day::Day;
use hooks_core::db::Session;
use std::collections::{HashMap, HashSet};
use std::sync::{Arc, Weak};
use std::time::{Duration, Instant};
use tokio_postgres::types::ToSql;
use tokio_postgres::{Error, Row, Statement};

const DAY_SECONDS: i64 = 86_400;
/// How long to lock the heads first after another process has overtaken the statement.
const LOCK_FOR: Duration = Duration::from_secs(1);

/// The statements of a connection, and how well they work.
#[derive(Debug, Default)]
pub struct Direct {
    session: Weak<Session>,
    /// By the number of days before today that they search. A long window then slows down only its own batches.
    prepared: HashMap<i64, Prepared>,
    /// When another process last moved a head while the statement ran.
    overtaken_at: Option<Instant>,
}

#[derive(Debug)]
struct Prepared {
    statement: Statement,
    /// The days that it searches.
    days: Vec<Day>,
}

impl Direct {
    /// Returns `None` if the batch must be stored by a burst. A part of it may be stored already; the burst finds it.
    pub async fn store(
        &mut self,
        session: &Arc<Session>,
        jobs: &[Job],
    ) -> Result<Option<Vec<Stored>>, Error> {
        if !std::ptr::eq(self.session.as_ptr(), Arc::as_ptr(session)) {
            *self = Self { session: Arc::downgrade(session), ..Self::default() };
        }
        if has_duplicates(jobs) {
            return Ok(None);
        }
        let window = jobs.iter().map(|job| job.event.window_seconds).max().unwrap_or_default();
        let back = (window + DAY_SECONDS - 1).div_euclid(DAY_SECONDS).max(1);
        // After an error, the statement is prepared again: a partition may be gone.
        let prepared = match self.prepared.remove(&back) {
            Some(known) => known,
            None => Prepared::new(session, back).await?,
        };
        let columns = Columns::of(jobs);
        let parameters = columns.parameters();
        let rows = match self.overtaken_at.is_some_and(|at| at.elapsed() < LOCK_FOR) {
            false => session.query(&prepared.statement, &parameters).await?,
            true => locked(session, &prepared.statement, &columns.sources, &parameters).await?,
        };
        if rows.iter().any(|row| row.get::<_, Option<i64>>("before").is_none()) {
            self.overtaken_at = Some(Instant::now());
        }
        // Without any row, the day may have ended. Nothing else is worth a new plan.
        if !rows.is_empty() || prepared.days == days(session, back).await? {
            self.prepared.insert(back, prepared);
        }
        numbered(&rows, jobs.len())
    }
}

/// Runs the statement in a transaction that has locked the heads, so that nobody can overtake it. Sends everything at
/// once, as a burst does.
async fn locked(
    session: &Session,
    statement: &Statement,
    sources: &[&str],
    parameters: &[&(dyn ToSql + Sync)],
) -> Result<Vec<Row>, Error> {
    let lock = session.statement(store::LOCK_HEADS).await?;
    let heads: &[&(dyn ToSql + Sync)] = &[&sources];
    let (begun, locked, rows, committed) = join!(
        session.batch_execute("begin"),
        session.query(&lock, heads),
        session.query(statement, parameters),
        session.batch_execute("commit"),
    );
    begun?;
    locked?;
    let rows = rows?;
    committed?;
    Ok(rows)
}

impl Prepared {
    async fn new(session: &Session, back: i64) -> Result<Self, Error> {
        let days = days(session, back).await?;
        Ok(Self { statement: session.prepare(&store::append_once(&days)).await?, days })
    }
}

/// Today and `back` earlier days, if they have a partition.
async fn days(session: &Session, back: i64) -> Result<Vec<Day>, Error> {
    Ok(session.rows(store::LOG_DAYS, &[&back]).await?.iter().map(|row| row.get("day")).collect())
}

fn has_duplicates(jobs: &[Job]) -> bool {
    let mut seen = HashSet::with_capacity(jobs.len());
    !jobs.iter().all(|Job { event, .. }| seen.insert((&event.source, &event.dedupe_key)))
}

/// The sequence number of each event, if all sources were stored.
fn numbered(rows: &[Row], jobs: usize) -> Result<Option<Vec<Stored>>, Error> {
    let mut stored = vec![None; jobs];
    for row in rows {
        let Some(before) = row.try_get::<_, Option<i64>>("before")? else { continue };
        let is_new = row.try_get("is_new")?;
        for (sequence, place) in (before + 1..).zip(row.try_get::<_, Vec<i32>>("places")?) {
            stored[place as usize - 1] = Some(Stored { sequence, is_new });
        }
    }
    Ok(stored.into_iter().collect())
}
