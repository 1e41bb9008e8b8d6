//! Stores a batch with a pipelined transaction: begin, lock the sources' heads,
//! append, commit. All four are sent without waiting for responses, so the heads stay locked only
//! briefly. Writers use this if the single statement in `single_statement.rs` can't store a batch.

use super::StoreJob;
use super::columns::{AppendParameters, BatchColumns};
use crate::store;
use crate::store::event::NewEvent;
use futures_util::join;
use hooks_postgres::{Connection, pipeline, query};
use tokio_postgres::{Error, Row, Statement};

/// Where an event of a batch is in the log.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct LogPosition {
    pub sequence: i64,
    /// False if the event is a duplicate. `sequence` is then that of the original.
    pub is_new: bool,
}

/// Stores a batch and returns one position per job, in order. `None` means that `append.sql`
/// returned no row for some job, so no job may be acknowledged.
pub async fn store(
    connection: &Connection,
    jobs: &[StoreJob],
) -> Result<Option<Vec<LogPosition>>, Error> {
    let append = connection.statement(store::APPEND).await?;
    let columns = BatchColumns::new(jobs);

    let rows =
        append_with_locks(connection, &append, &columns.append_parameters(), &columns).await?;
    match_rows_to_jobs(&rows, jobs.len())
}

/// Runs `append` in a transaction that first locks the heads, so that no other process can move
/// them meanwhile.
pub async fn append_with_locks(
    connection: &Connection,
    append: &Statement,
    parameters: &AppendParameters<'_>,
    columns: &BatchColumns<'_>,
) -> Result<Vec<Row>, Error> {
    connection.statement(store::LOCK_HEADS).await?;
    let lock = query!(store::LOCK_HEADS {
        sources: columns.sources
    });

    let statements = async {
        // Each future sends its message when first polled, and `join!` polls them in this order.
        let (locked, appended) = join!(connection.rows(lock), connection.query(append, parameters));
        locked?;
        appended
    };
    pipeline(connection, columns.bytes, statements).await
}

/// Inserts an event and rolls it back, but commits the lock on its source's head. Because it really
/// commits, this fails or waits whenever a batch would, such as on a full disk, on a read-only
/// server, or without a synchronous standby.
pub async fn test_write(connection: &Connection, event: &NewEvent) -> Result<(), Error> {
    connection.statement(store::LOCK_HEADS).await?;
    let append = connection.statement(store::APPEND).await?;

    let mut columns = BatchColumns::default();
    columns.push(event, event.window_seconds);
    let lock = query!(store::LOCK_HEADS {
        sources: columns.sources
    });
    let parameters = columns.append_parameters();

    let statements = async {
        let (locked, saved, appended, undone) = join!(
            connection.rows(lock),
            connection.batch_execute("savepoint test_write"),
            connection.query(&append, &parameters),
            connection.batch_execute("rollback to test_write"),
        );

        // Return the first error, because it has caused the later ones.
        locked?;
        saved?;
        appended?;
        undone
    };
    pipeline(connection, columns.bytes, statements).await
}

/// Puts the rows of `append.sql` into the order of the jobs. Returns `None` if a job has no row.
fn match_rows_to_jobs(rows: &[Row], job_count: usize) -> Result<Option<Vec<LogPosition>>, Error> {
    let mut positions = vec![None; job_count];
    for row in rows {
        let ordinal: i64 = row.try_get("ordinal")?;
        let position = LogPosition {
            sequence: row.try_get("sequence")?,
            is_new: row.try_get("is_new")?,
        };

        if let Ok(index) = usize::try_from(ordinal - 1)
            && let Some(slot) = positions.get_mut(index)
        {
            *slot = Some(position);
        }
    }
    Ok(positions.into_iter().collect())
}
