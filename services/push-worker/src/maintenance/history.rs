//! Deletes old finished deliveries with their attempts, and other rows that refer to deleted
//! events.

use super::error::Error;
use super::expiry::{Period, SourceDay};
use super::progress::MaintenanceRun;
use super::statements;
use hooks_core::timing::day::Day;
use hooks_postgres::query;
use time::OffsetDateTime;

/// How many rows one statement deletes. It must match the `limit` in the SQL.
const BATCH_ROWS: u64 = 5_000;

/// Deletes the deliveries that finished before `cutoff`, unless they keep their event. Then removes
/// the rows of deleted subscriptions that have no deliveries left.
pub async fn purge_old_deliveries(
    run: &mut MaintenanceRun<'_>,
    cutoff: Option<OffsetDateTime>,
) -> Result<(), Error> {
    let Some(cutoff) = cutoff else {
        return Ok(());
    };

    loop {
        let deleted_rows = run
            .connection
            .run(query!(statements::PURGE_HISTORY { cutoff }))
            .await?;
        run.report.deliveries += deleted_rows;
        if deleted_rows < BATCH_ROWS {
            break;
        }
        run.check_time()?;
    }

    run.connection
        .run(query!(statements::PURGE_SUBSCRIPTIONS { cutoff }))
        .await?;
    Ok(())
}

/// Cleans up after events in a range of one day's sequences were deleted. Deletes the rows that
/// still refer to these events: finished deliveries, and the records of duplicates.
pub async fn purge_rows_of_deleted_events(
    run: &mut MaintenanceRun<'_>,
    source_day: &SourceDay,
    first_sequence: i64,
    last_sequence: i64,
) -> Result<(), Error> {
    let connection = run.connection;
    let source = &source_day.source;
    let day_start = Day(source_day.day).start();
    let day_end = Day(source_day.day).end();

    let query = query!(statements::PURGE_DELIVERIES_OF_DELETED {
        source,
        first_sequence,
        last_sequence,
        day_start,
        day_end
    });
    loop {
        let deleted_rows = connection.run(query).await?;
        run.report.deliveries += deleted_rows;
        if deleted_rows < BATCH_ROWS {
            break;
        }

        // Ignore the time limit for a source's newest day, because no later run looks at that day
        // once its events are gone.
        if source_day.is_closed() {
            run.check_time()?;
        }
    }

    let query = query!(statements::PURGE_DUPLICATES_OF_DELETED {
        source,
        first_sequence,
        last_sequence,
        day_start,
        day_end
    });
    connection.run(query).await?;
    Ok(())
}

/// Deletes the rows of the search index whose events in this period are all gone.
pub async fn purge_search_of_deleted_events(
    run: &MaintenanceRun<'_>,
    period: &Period,
) -> Result<(), Error> {
    let day = Day(period.day.day);
    let day_start = day.start();
    let day_end = day.end();
    let query = query!(statements::PURGE_SEARCH_OF_DELETED {
        source: period.source,
        last_sequence: period.last_sequence,
        day: day.0,
        day_start,
        day_end
    });
    run.connection.run(query).await?;
    Ok(())
}

/// Deletes everything that refers to a day whose events are gone. The day's row in `event_days` is
/// deleted last, so that the next run finds the day again if this is interrupted.
pub async fn purge_day(run: &mut MaintenanceRun<'_>, source_day: &SourceDay) -> Result<(), Error> {
    let last_sequence = source_day.last_sequence.unwrap_or(i64::MAX);
    purge_rows_of_deleted_events(run, source_day, source_day.first_sequence, last_sequence).await?;

    let day_start = Day(source_day.day).start();
    let day_end = Day(source_day.day).end();
    let query = query!(statements::FORGET_DAY {
        source: source_day.source,
        day: source_day.day,
        day_start,
        day_end
    });
    run.connection.run(query).await?;
    Ok(())
}
