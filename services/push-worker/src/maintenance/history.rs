//! Deletes old finished deliveries with their attempts, and other rows that refer to deleted events.

use super::error::Error;
use super::partition::Partition;
use super::report::Report;
use super::settings::Settings;
use super::statements;
use hooks_core::db::Connection;

/// Rows per delete. The statements contain the same number.
const BATCH: u64 = 5_000;

/// Deletes finished deliveries by age, then deleted subscriptions without deliveries.
pub async fn purge(connection: &Connection, settings: &Settings, report: &mut Report) -> Result<(), Error> {
    let history = settings.history.as_secs_f64();
    loop {
        let gone = connection.run(statements::PURGE_HISTORY, &[&history]).await?;
        report.deliveries += gone;
        if gone < BATCH {
            break;
        }
    }
    connection.run(statements::PURGE_SUBSCRIPTIONS, &[&history]).await?;
    Ok(())
}

/// Deletes the finished deliveries of a day whose events are gone, for one source or for all.
pub async fn purge_day(
    connection: &Connection,
    partition: &Partition,
    source: Option<&str>,
    report: &mut Report,
) -> Result<(), Error> {
    let (lower, upper) = (partition.lower(), partition.upper());
    loop {
        let gone = connection.run(statements::PURGE_DAY, &[&lower, &upper, &source]).await?;
        report.deliveries += gone;
        if gone < BATCH {
            return Ok(());
        }
    }
}

/// Deletes the finished deliveries, duplicates and search terms of a source's deleted events in this partition, up to
/// the sequence `last`. With a retention below a day, they would otherwise stay until the whole day has expired.
pub async fn purge_part_of_day(
    connection: &Connection,
    partition: &Partition,
    source: &str,
    last: i64,
    report: &mut Report,
) -> Result<(), Error> {
    let (lower, upper) = (partition.lower(), partition.upper());
    loop {
        let gone = connection
            .run(statements::PURGE_DELIVERIES_OF_DELETED, &[&source, &last, &lower, &upper])
            .await?;
        report.deliveries += gone;
        if gone < BATCH {
            break;
        }
    }
    connection.run(statements::PURGE_DUPLICATES_OF_DELETED, &[&source, &last, &lower, &upper]).await?;
    connection
        .run(statements::PURGE_SEARCH_OF_DELETED, &[&source, &last, &lower, &upper, &partition.day])
        .await?;
    Ok(())
}
