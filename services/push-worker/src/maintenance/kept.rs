//! Finds and counts the expired events that subscriptions still need. The SQL function
//! `needed_events()` says which those are.

use super::error::Error;
use super::expiry::{Expiry, Period, SourceDay};
use super::partition::Partition;
use super::progress::MaintenanceRun;
use super::statements;
use hooks_core::event::delivery::SubscriptionId;
use hooks_postgres::{FromRow, query};
use tokio_postgres::error::SqlState;

/// Whether a subscription needs an event of one of these periods.
pub async fn is_any_needed(run: &MaintenanceRun<'_>, periods: &[Period]) -> Result<bool, Error> {
    for period in periods {
        let query = query!(statements::NEEDED_BY_PUSH {
            source: period.source,
            received_from: period.from,
            received_before: period.before,
            first_sequence: period.first_sequence,
            last_sequence: period.last_sequence,
            released: run.settings.released
        });
        if run.connection.value(query).await? {
            return Ok(true);
        }
    }
    Ok(false)
}

/// A row of `still_kept.sql`.
#[derive(FromRow)]
struct StillKept {
    source: String,
    events: i64,
    bytes: i64,
    subscription_ids: Vec<SubscriptionId>,
}

/// Takes the sources out of `expired` that have nothing to delete since an earlier run, and adds
/// their events to the report. Such days can pile up for years, so all sources share one statement.
pub async fn count_unchanged(
    run: &mut MaintenanceRun<'_>,
    expiry: Expiry<'_>,
    partition: &Partition,
    expired: &mut Vec<SourceDay>,
) -> Result<(), Error> {
    let (day_start, day_end) = (partition.start(), partition.end());
    let sources: Vec<&str> = expired
        .iter()
        .map(|day| day.source.as_str())
        .filter(|source| expiry.cutoff(source) >= Some(day_end))
        .filter(|source| expiry.backlog_cutoff(source) <= Some(day_start))
        .collect();
    if sources.is_empty() {
        return Ok(());
    }

    let query = query!(statements::STILL_KEPT {
        sources,
        day: partition.day,
        day_start,
        day_end,
        released: run.settings.released
    });
    for unchanged in run.connection.list::<StillKept>(query).await? {
        expired.retain(|day| day.source != unchanged.source);

        let kept = &mut run.report.kept;
        kept.events += unchanged.events;
        kept.bytes += unchanged.bytes;
        kept.subscriptions.extend(unchanged.subscription_ids);
    }
    Ok(())
}

/// A row of `measure_kept.sql`.
#[derive(FromRow)]
struct Measurement {
    events: i64,
    bytes: i64,
    /// Whether the numbers are from `kept_days`.
    is_recorded: bool,
    subscription_ids: Vec<SubscriptionId>,
}

/// Adds what retention has left of a period to the run's report.
pub async fn count(run: &mut MaintenanceRun<'_>, period: &Period) -> Result<(), Error> {
    let source = &period.source;
    let day = period.day.day;
    let is_whole_day = period.is_whole_day();

    let query = query!(statements::MEASURE_KEPT {
        source,
        day,
        is_whole_day,
        received_from: period.from,
        received_before: period.before,
        first_sequence: period.first_sequence,
        last_sequence: period.last_sequence,
        released: run.settings.released
    });
    let Measurement {
        events,
        bytes,
        is_recorded,
        subscription_ids,
    } = run.connection.one(query).await?;
    if events == 0 {
        return Ok(());
    }

    let kept = &mut run.report.kept;
    kept.events += events;
    kept.bytes += bytes;
    kept.subscriptions.extend(subscription_ids);

    if is_recorded || !is_whole_day {
        return Ok(());
    }
    let query = query!(statements::RECORD_KEPT {
        source,
        day,
        events,
        bytes
    });
    match run.connection.run(query).await {
        // The next run measures the day again.
        Err(error) if error.code() == Some(&SqlState::DISK_FULL) => Ok(()),
        result => Ok(result.map(drop)?),
    }
}
