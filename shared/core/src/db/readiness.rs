//! Updates two readiness conditions: `database` (reachable and writable) and `schema` (fits this
//! build).

use super::schema::{SchemaState, check_schema};
use hooks_postgres::{Pool, StoreError};
use hooks_telemetry::readiness::Readiness;
use hooks_telemetry::tasks::restarting;
use std::time::Duration;
use tokio_util::sync::CancellationToken;

/// The readiness condition that the database is reachable and accepts writes.
pub const DATABASE: &str = "database";
/// The readiness condition that the schema fits this build.
pub const SCHEMA: &str = "schema";

/// The time between two checks while both conditions are met, and while one fails.
const CHECK_INTERVAL: Duration = Duration::from_secs(5);
const RETRY_INTERVAL: Duration = Duration::from_secs(1);

/// Starts a task that checks the database until shutdown.
pub fn watch_database(
    pool: Pool,
    readiness: Readiness,
    shutdown: CancellationToken,
) -> tokio::task::JoinHandle<()> {
    tokio::spawn(restarting("database check", async move || {
        loop {
            let result = check(&pool).await;
            readiness.report(DATABASE, result.as_ref().map(drop));
            if let Ok(schema) = &result {
                match schema.problem("hooksctl migrate") {
                    None => readiness.pass(SCHEMA),
                    Some(complaint) => readiness.fail(SCHEMA, complaint),
                }
            }

            let pause = match result {
                Ok(SchemaState::Fits) => CHECK_INTERVAL,
                _ => RETRY_INTERVAL,
            };
            tokio::select! {
                () = tokio::time::sleep(pause) => {}
                () = shutdown.cancelled() => return,
            }
        }
    }))
}

async fn check(pool: &Pool) -> Result<SchemaState, StoreError> {
    let connection = pool.writable().await?;
    Ok(check_schema(&connection).await?)
}
