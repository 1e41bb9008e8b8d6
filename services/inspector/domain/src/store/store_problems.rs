//! Reads why ingest cannot store events.

use hooks_ingest_api::store_problems::StoreProblem;
use hooks_postgres::{Connection, query};

hooks_postgres::statements! {
    PROBLEMS = "select problem from hooks_relay.store_problems order by problem";
}

/// Reads the problems that ingest processes report now. A process that cannot connect reports
/// nothing.
///
/// # Errors
/// If the database cannot be read.
pub async fn store_problems(
    connection: &Connection,
) -> Result<Vec<StoreProblem>, tokio_postgres::Error> {
    let rows = connection.rows(query!(PROBLEMS)).await?;
    let names = rows.iter().map(|row| row.get("problem"));
    Ok(names.map(StoreProblem::from_name).collect())
}
