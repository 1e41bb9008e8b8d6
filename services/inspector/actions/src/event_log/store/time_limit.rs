//! More time for statements that rewrite many events or deliveries.

use hooks_core::db::Connection;
use std::time::Duration;

/// Raises the time limit of the transaction's statements. Keep the result until they have ended. A handler may take 30
/// seconds.
pub async fn allow_longer(db: &Connection) -> Result<impl Sized, tokio_postgres::Error> {
    db.batch_execute("set local statement_timeout = '25s'")
        .await?;
    Ok(db.allow_extra(Duration::from_secs(20)))
}
