//! Transactions that are sent at once, with time limits that grow with their data.

use super::{BEGIN, Connection, ConnectionOptions};
use futures_util::future::join3;
use std::time::Duration;
use tokio_postgres::Error;

/// Each time limit grows by a second for this many bytes, so that the largest bodies also pass a
/// slow network or server.
pub const BYTES_PER_SECOND: usize = 1 << 20;

/// Sends BEGIN, `statements` and COMMIT without waiting in between. `bytes` is how much they write
/// or read.
///
/// `statements` must send all its requests when it is first polled, so prepare them before.
/// `connection` must have the limits of [`ConnectionOptions::service`].
///
/// # Errors
/// The first error of the three. `statements` must return every failure: PostgreSQL reports the
/// COMMIT of a failed transaction as a success, after rolling it back.
pub async fn pipeline<T>(
    connection: &Connection,
    bytes: usize,
    statements: impl Future<Output = Result<T, Error>>,
) -> Result<T, Error> {
    connection.record_transfer(bytes);

    let extra = Duration::from_secs((bytes / BYTES_PER_SECOND) as u64);
    let _extra_time = connection.allow_extra(extra);
    let begin = begin(extra);

    // `join3` polls them in this order.
    let (begun, result, committed) = join3(
        connection.batch_execute(&begin),
        statements,
        connection.batch_execute("commit"),
    )
    .await;

    begun?;
    let output = result?;
    committed?;
    Ok(output)
}

/// The statements that begin a transaction whose time limits are longer by `extra`.
///
/// The server counts receiving parameters as idle time, and sending results as the statement's
/// time. The limits are set even without `extra`: a transaction pooler loses those of the session,
/// and a process that froze would then keep its sources locked.
fn begin(extra: Duration) -> String {
    let defaults = ConnectionOptions::service("");
    format!(
        "{BEGIN}; set local statement_timeout = {}; \
         set local idle_in_transaction_session_timeout = {}",
        (defaults.statement_timeout + extra).as_millis(),
        (defaults.idle_in_transaction_timeout + extra).as_millis(),
    )
}
