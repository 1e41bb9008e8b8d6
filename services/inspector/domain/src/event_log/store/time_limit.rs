//! More time for statements that rewrite many events or deliveries.

use hooks_postgres::Connection;
use std::time::Duration;

/// How much longer than usual the client waits for such a statement.
const EXTRA_WAIT: Duration = Duration::from_secs(20);

/// Raises the time limit for the statements of the current transaction. Keep the returned guard
/// until they have finished, because it also extends the client's own timeout.
///
/// The new limit stays below the 30 seconds that the inspector allows for an HTTP request.
///
/// # Errors
/// If a statement fails.
pub async fn allow_longer(db: &Connection) -> Result<impl Sized, tokio_postgres::Error> {
    db.batch_execute("set local statement_timeout = '25s'")
        .await?;
    Ok(db.allow_extra(EXTRA_WAIT))
}
