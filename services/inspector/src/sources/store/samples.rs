//! Samples for plots, one per minute.

use hooks_core::db::{Connection, FromRow, StoreError};
use time::{Duration, OffsetDateTime};

hooks_core::statements! {
    TAKE = include_str!("samples_take.sql");
    /// The series $1 of the subject $2 since $3, oldest first.
    READ =
        "select subject, at, value from hooks_relay.samples
         where series = $1 and subject = $2 and at >= $3
         order by at";
    STEPS = include_str!("samples_steps.sql");
    /// When the first sample of the series $1 since $3 was taken, for any of the subjects $2.
    BEGINNING =
        "select min((select min(at) from hooks_relay.samples where series = $1 and subject = name and at >= $3)) as at
         from unnest($2::text[]) as name";
    /// The first sample of the newest sequence since $1, for each of the sources $2.
    FIRST =
        "select h.source as subject, s.at, s.value
         from unnest($2::text[]) as h (source)
         cross join lateral (
             select at, value from hooks_relay.samples where series = 'sequence' and subject = h.source and at >= $1
             order by at limit 1) s";
    BACKLOG = include_str!("samples_backlog.sql");
}

/// Takes this minute's samples, unless another process has.
pub async fn take(db: &Connection) -> Result<(), StoreError> {
    db.run(TAKE, &[]).await?;
    Ok(())
}

/// A value of a series.
#[derive(Debug, Clone, FromRow)]
pub struct Sample {
    pub subject: String,
    pub at: OffsetDateTime,
    pub value: f64,
}

/// The values of a series for one subject since `since`, oldest first.
pub async fn read(
    db: &Connection,
    series: &str,
    subject: &str,
    since: OffsetDateTime,
) -> Result<Vec<Sample>, StoreError> {
    Ok(db.list(READ, &[&series, &subject, &since]).await?)
}

/// For each subject, the newest sample of every step between two times, oldest first.
pub async fn steps(
    db: &Connection,
    series: &str,
    subjects: &[&str],
    (from, to): (OffsetDateTime, OffsetDateTime),
    step: Duration,
) -> Result<Vec<Sample>, StoreError> {
    Ok(db.list(STEPS, &[&series, &subjects, &from, &to, &step.as_seconds_f64()]).await?)
}

#[derive(FromRow)]
struct Beginning {
    at: Option<OffsetDateTime>,
}

/// The time of the first sample since `since`, if any of the subjects has one.
pub async fn beginning(
    db: &Connection,
    series: &str,
    subjects: &[&str],
    since: OffsetDateTime,
) -> Result<Option<OffsetDateTime>, StoreError> {
    let found: Beginning = db.one(BEGINNING, &[&series, &subjects, &since]).await?;
    Ok(found.at)
}

/// The first known sequence of each of these sources since then.
pub async fn first_sequences(
    db: &Connection,
    sources: &[&str],
    since: OffsetDateTime,
) -> Result<Vec<Sample>, StoreError> {
    Ok(db.list(FIRST, &[&since, &sources]).await?)
}

/// The pending deliveries of all subscriptions.
#[derive(Debug, Clone, Copy, Default, FromRow)]
pub struct Backlog {
    /// Events without a delivery yet, and deliveries that are pending or being sent.
    pub pending: i64,
    /// The age of the oldest event of an active subscription.
    pub lag_seconds: Option<f64>,
    pub failed: i64,
}

pub async fn backlog(db: &Connection) -> Result<Backlog, StoreError> {
    Ok(db.one(BACKLOG, &[]).await?)
}
