//! Sends a whole transaction in one round trip, with time limits that grow with its data.

use super::{BEGIN, Connection, ConnectionOptions};
use futures_util::future::join3;
use std::time::Duration;
use tokio_postgres::Error;

/// Each time limit grows by one second per this many bytes, so that even the largest bodies can be
/// transferred over a slow network or by a slow server.
pub const BYTES_PER_SECOND: usize = 1 << 20;

/// Sends BEGIN, `statements` and COMMIT without waiting in between. `bytes` is how much they write
/// or read.
///
/// `statements` must send all its requests when it is first polled, so prepare the statements
/// beforehand. `connection` must have the limits of [`ConnectionOptions::service`].
///
/// # Errors
/// The first error of BEGIN, `statements` and COMMIT. `statements` must not swallow an error,
/// because PostgreSQL rolls a failed transaction back and still reports its COMMIT as a success.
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
/// Both limits grow, because the server counts receiving parameters as idle time, and sending
/// results as statement time. The limits are set even if `extra` is zero, because a transaction
/// pooler loses the session's limits. A frozen process would then keep its locks.
fn begin(extra: Duration) -> String {
    let defaults = ConnectionOptions::service("");
    format!(
        "{BEGIN}; set local statement_timeout = {}; \
         set local idle_in_transaction_session_timeout = {}",
        (defaults.statement_timeout + extra).as_millis(),
        (defaults.idle_in_transaction_timeout + extra).as_millis(),
    )
}
