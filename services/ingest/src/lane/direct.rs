//! Stores a batch with a single statement, if it contains nothing unusual. See `append_once.sql`.

use super::Job;
use super::batch::Columns;
use super::burst::Stored;
use crate::store;
use futures_util::join;
use hooks_core::day::Day;
use hooks_core::db::Session;
use std::collections::HashSet;
use std::sync::{Arc, Weak};
use std::time::{Duration, Instant};
use tokio_postgres::types::ToSql;
use tokio_postgres::{Error, Row, Statement};

const DAY_SECONDS: i64 = 86_400;
/// How long to lock the heads first after another process has overtaken the statement.
const LOCK_FOR: Duration = Duration::from_secs(1);

/// The statement of a connection, and how well it works.
#[derive(Debug, Default)]
pub struct Direct {
    session: Weak<Session>,
    prepared: Option<Prepared>,
    /// When another process last moved a head while the statement ran.
    overtaken_at: Option<Instant>,
}

#[derive(Debug)]
struct Prepared {
    statement: Statement,
    /// How many days before today the statement covers.
    back: i64,
    /// The days that it searches.
    days: Vec<Day>,
}

impl Direct {
    /// Returns `None` if the batch must be stored by a burst. A part of it may be stored already; the burst finds it.
    pub async fn store(
        &mut self,
        session: &Arc<Session>,
        jobs: &[Job],
    ) -> Result<Option<Vec<Option<Stored>>>, Error> {
        if !std::ptr::eq(self.session.as_ptr(), Arc::as_ptr(session)) {
            *self = Self { session: Arc::downgrade(session), ..Self::default() };
        }
        let Some(groups) = Groups::of(jobs) else { return Ok(None) };
        let window = jobs.iter().map(|job| job.event.window_seconds).max().unwrap_or_default();
        let back = (window + DAY_SECONDS - 1).div_euclid(DAY_SECONDS).max(1);
        // After an error, the statement is prepared again: a partition may be gone.
        let prepared = match self.prepared.take().filter(|known| known.back >= back) {
            Some(known) => known,
            None => Prepared::new(session, back).await?,
        };
        let columns = Columns::of(jobs);
        let parameters = groups.parameters(&columns);
        let rows = match self.overtaken_at.is_some_and(|at| at.elapsed() < LOCK_FOR) {
            false => session.query(&prepared.statement, &parameters).await?,
            true => locked(session, &prepared.statement, &groups.sources, &parameters).await?,
        };
        if rows.iter().any(|row| row.get::<_, Option<i64>>("before").is_none()) {
            self.overtaken_at = Some(Instant::now());
        }
        // Without any row, the batch has a duplicate or the day has ended. Only the latter is worth a new plan.
        if !rows.is_empty() || prepared.days == days(session, prepared.back).await? {
            self.prepared = Some(prepared);
        }
        let stored = groups.numbered(&rows)?;
        Ok(stored.iter().all(Option::is_some).then_some(stored))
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
        Ok(Self { statement: session.prepare(&store::append_once(&days)).await?, back, days })
    }
}

/// Today and `back` earlier days, if they have a partition.
async fn days(session: &Session, back: i64) -> Result<Vec<Day>, Error> {
    Ok(session.rows(store::LOG_DAYS, &[&back]).await?.iter().map(|row| row.get("day")).collect())
}

/// The events of a batch by source.
struct Groups<'a> {
    sources: Vec<&'a str>,
    /// How many events each source has.
    sizes: Vec<i64>,
    /// For each event, the place of its source, from 1.
    places: Vec<i64>,
    /// For each event, its number among those of its source, from 1.
    numbers: Vec<i64>,
}

impl<'a> Groups<'a> {
    /// Returns `None` if the batch contains duplicates.
    fn of(jobs: &'a [Job]) -> Option<Self> {
        let mut groups = Self { sources: vec![], sizes: vec![], places: vec![], numbers: vec![] };
        let mut seen = HashSet::with_capacity(jobs.len());
        for Job { event, .. } in jobs {
            if !seen.insert((event.source.as_ref(), event.dedupe_key)) {
                return None;
            }
            let known = groups.sources.iter().position(|source| *source == event.source.as_ref());
            let place = known.unwrap_or_else(|| {
                groups.sources.push(&event.source);
                groups.sizes.push(0);
                groups.sources.len() - 1
            });
            groups.sizes[place] += 1;
            groups.places.push(place as i64 + 1);
            groups.numbers.push(groups.sizes[place]);
        }
        Some(groups)
    }

    fn parameters<'b>(&'b self, columns: &'b Columns<'_>) -> Vec<&'b (dyn ToSql + Sync)> {
        let own: [&(dyn ToSql + Sync); 4] = [&self.sources, &self.sizes, &self.places, &self.numbers];
        [&own[..], &columns.parameters()].concat()
    }

    /// The sequence number of each event, if its source was stored.
    fn numbered(&self, rows: &[Row]) -> Result<Vec<Option<Stored>>, Error> {
        let mut before = vec![None; self.sources.len() + 1];
        for row in rows {
            before[row.try_get::<_, i64>("place")? as usize] = row.try_get::<_, Option<i64>>("before")?;
        }
        let stored = self.places.iter().zip(&self.numbers).map(|(place, number)| {
            before[*place as usize].map(|before| Stored { sequence: before + number, is_new: true })
        });
        Ok(stored.collect())
    }
}
