//! Turns samples into the lines of plots. A *series* is a figure such as `event_count`, and its
//! *subjects* are the sources, subscriptions or services for which it is sampled. A line has one
//! point per *step*, which is a whole number of minutes.

use super::store::samples::{self, SeriesSample};
use crate::ui::period;
use crate::ui::plot::{MAX_POINTS, SampledSpan};
use hooks_core::Timestamp;
use hooks_inspector_api::overview::{Period, Point};
use hooks_postgres::{Connection, StoreError};
use std::collections::BTreeMap;
use time::OffsetDateTime;

/// The series of totals over all sources or subscriptions. Its subjects are the names of other
/// series, such as `event_count`.
pub const TOTAL: &str = "total";
/// The series that counts the events of each source.
pub const EVENT_COUNT: &str = "event_count";
/// The maximum number of samples that one line reads for all its subjects together. It equals the
/// minutes in a week. With more subjects, the steps get longer to stay within it.
const MAX_SAMPLES: i64 = 10_080;
/// The minimum number of points in a line. Fewer would not show a trend.
const MIN_POINTS: i64 = 12;

/// The part of a period for which these subjects have samples.
pub(crate) async fn span(
    db: &Connection,
    series: &str,
    subjects: &[&str],
    period: Period,
) -> Result<SampledSpan, StoreError> {
    let length = period::length(period);
    let since = OffsetDateTime::now_utc() - length;
    let first = samples::beginning(db, series, subjects, since).await?;

    let points = (MAX_SAMPLES / subjects.len().max(1) as i64).clamp(MIN_POINTS, MAX_POINTS);
    Ok(SampledSpan::fitted(length, first, points))
}

/// The combined growth per minute of these subjects' counters.
pub(crate) async fn rate(
    db: &Connection,
    series: &str,
    subjects: &[&str],
    span: SampledSpan,
) -> Result<Vec<Point>, StoreError> {
    let samples = samples::steps(db, series, subjects, span.from..=span.to, span.step).await?;

    let mut sums: BTreeMap<OffsetDateTime, f64> = BTreeMap::new();
    for point in rates(&samples) {
        *sums.entry(point.at.0).or_default() += point.value;
    }

    Ok(sums
        .into_iter()
        .map(|(at, value)| Point {
            at: Timestamp(at),
            value,
        })
        .collect())
}

/// Events per minute between successive samples.
pub fn rates(samples: &[SeriesSample]) -> Vec<Point> {
    samples
        .windows(2)
        .filter(|pair| pair[0].subject == pair[1].subject)
        .map(|pair| rate_between(&pair[0], &pair[1]))
        .collect()
}

fn rate_between(earlier: &SeriesSample, later: &SeriesSample) -> Point {
    let minutes = ((later.at - earlier.at).as_seconds_f64() / 60.0).max(1.0);
    let growth = (later.value - earlier.value).max(0.0);
    Point {
        at: Timestamp(later.at),
        value: growth / minutes,
    }
}

/// How the samples of a step are combined into one value.
#[derive(Debug, Clone, Copy)]
pub enum Aggregate {
    Max,
    Min,
    Mean,
}

/// The values of one subject, one for each step.
pub(crate) async fn values(
    db: &Connection,
    series: &str,
    subject: &str,
    span: SampledSpan,
    aggregate: Aggregate,
) -> Result<Vec<Point>, StoreError> {
    let samples = samples::read(db, series, subject, span.from).await?;

    let step_of = |sample: &SeriesSample| sample.at.unix_timestamp() / span.step.whole_seconds();
    let steps = samples.chunk_by(|a, b| step_of(a) == step_of(b));
    Ok(steps
        .filter_map(|step| summarize(step, aggregate))
        .collect())
}

/// Combines the samples of one step into a point at the time of the last one.
fn summarize(step: &[SeriesSample], aggregate: Aggregate) -> Option<Point> {
    let values = step.iter().map(|sample| sample.value);
    let value = match aggregate {
        Aggregate::Max => values.reduce(f64::max)?,
        Aggregate::Min => values.reduce(f64::min)?,
        Aggregate::Mean => values.sum::<f64>() / step.len() as f64,
    };

    Some(Point {
        at: Timestamp(step.last()?.at),
        value,
    })
}
