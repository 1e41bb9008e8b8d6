//! Why ingest cannot store events, for the overview and `hooksctl doctor`.

use crate::db::Connection;
use hooks_api::overview::StoreProblem;

crate::statements! {
    PROBLEMS = "select problem from hooks_relay.store_problems order by problem";
}

/// What ingest processes report now. One that cannot connect reports nothing.
///
/// # Errors
/// If the database cannot be read.
pub async fn store_problems(
    connection: &Connection,
) -> Result<Vec<StoreProblem>, tokio_postgres::Error> {
    Ok(connection
        .rows(PROBLEMS, &[])
        .await?
        .iter()
        .map(|row| StoreProblem::named(row.get("problem")))
        .collect())
}
