//! Samples for plots, one per minute. A *series* is a figure such as `event_count`, and its
//! *subjects* are the sources, subscriptions or services for which it is sampled. Idle subjects
//! store no rows, so the statements that read samples fill in their values.

use hooks_postgres::{Connection, FromRow, StoreError, query};
use std::ops::RangeInclusive;
use time::{Duration, OffsetDateTime};

hooks_postgres::statements! {
    TAKE = include_str!("samples_take.sql");
    READ = include_str!("samples_read.sql");
    STEPS = include_str!("samples_steps.sql");
    BEGINNING = include_str!("samples_beginning.sql");
    FIRST = include_str!("samples_first.sql");
    BACKLOG = include_str!("samples_backlog.sql");
}

/// Takes this minute's samples, unless another process has.
pub(crate) async fn take(db: &Connection) -> Result<(), StoreError> {
    db.run(query!(TAKE)).await?;
    Ok(())
}

/// A value of a series.
#[derive(Debug, Clone, FromRow)]
pub struct SeriesSample {
    pub subject: String,
    pub at: OffsetDateTime,
    pub value: f64,
}

/// The values of a series for one subject since `since`, oldest first.
pub(crate) async fn read(
    db: &Connection,
    series: &str,
    subject: &str,
    since: OffsetDateTime,
) -> Result<Vec<SeriesSample>, StoreError> {
    let query = query!(READ {
        series,
        subject,
        since
    });
    Ok(db.list(query).await?)
}

/// For each subject, the newest sample of every step between two times, oldest first.
pub(crate) async fn steps(
    db: &Connection,
    series: &str,
    subjects: &[&str],
    period: RangeInclusive<OffsetDateTime>,
    step: Duration,
) -> Result<Vec<SeriesSample>, StoreError> {
    let from = period.start();
    let until = period.end();
    let step_seconds = step.as_seconds_f64();
    let query = query!(STEPS {
        series,
        subjects,
        from,
        until,
        step_seconds
    });
    Ok(db.list(query).await?)
}

/// The first sampled minute since `since` in which one of the subjects existed.
pub(crate) async fn beginning(
    db: &Connection,
    series: &str,
    subjects: &[&str],
    since: OffsetDateTime,
) -> Result<Option<OffsetDateTime>, StoreError> {
    let query = query!(BEGINNING {
        series,
        subjects,
        since
    });
    Ok(db.value(query).await?)
}

/// The first sampled event count of each of these sources, at or after `since`.
pub(crate) async fn first_event_counts(
    db: &Connection,
    sources: &[&str],
    since: OffsetDateTime,
) -> Result<Vec<SeriesSample>, StoreError> {
    Ok(db.list(query!(FIRST { since, sources })).await?)
}

/// The pending deliveries of all subscriptions.
#[derive(Debug, Clone, Copy, Default, FromRow)]
pub struct Backlog {
    /// Events without a delivery yet, and deliveries that are pending or being sent.
    pub pending: i64,
    /// The age of the oldest event in the backlog of any active subscription.
    pub lag_seconds: Option<f64>,
    pub failed: i64,
}

pub(crate) async fn backlog(db: &Connection) -> Result<Backlog, StoreError> {
    Ok(db.one(query!(BACKLOG)).await?)
}
