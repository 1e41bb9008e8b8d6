//! Updates two readiness conditions: `database` (reachable and writable) and `schema` (fits this build).

use super::schema::{SchemaState, check_schema};
use super::{Pool, StoreError};
use crate::admin::Readiness;
use crate::logging::printable;
use std::time::Duration;
use tokio_util::sync::CancellationToken;

pub const DATABASE: &str = "database";
pub const SCHEMA: &str = "schema";

/// Checks the database until shutdown: every five seconds, or every second while a condition fails.
pub fn watch_database(
    pool: Pool,
    readiness: Readiness,
    shutdown: CancellationToken,
) -> tokio::task::JoinHandle<()> {
    tokio::spawn(async move {
        loop {
            let checked = check(&pool).await;
            readiness.report(DATABASE, checked.as_ref().map(drop));
            match checked.as_ref().map(SchemaState::complaint) {
                Ok(None) => readiness.hold(SCHEMA),
                Ok(Some(complaint)) => readiness.fail(SCHEMA, complaint),
                Err(_) => {}
            }
            let pause = Duration::from_secs(if matches!(checked, Ok(SchemaState::Fits)) { 5 } else { 1 });
            tokio::select! {
                () = tokio::time::sleep(pause) => {}
                () = shutdown.cancelled() => return,
            }
        }
    })
}

async fn check(pool: &Pool) -> Result<SchemaState, StoreError> {
    Ok(check_schema(&*pool.writable().await?).await?)
}

/// Describes a database error in one line: the message of the server with its SQLSTATE, or the cause on the client.
pub fn describe(error: &tokio_postgres::Error) -> String {
    use std::error::Error as _;
    match error.as_db_error() {
        // The owner of an application's database can raise any message.
        Some(server) => format!("{} (SQLSTATE {})", printable(server.message(), 1000), server.code().code()),
        None if error.is_closed() => "the server closed the connection, or stopped responding".to_owned(),
        None => match error.source() {
            Some(source) if source.to_string().contains("CaUsedAsEndEntity") => format!(
                "{error}: the server's certificate is self-signed; use one that an authority has signed, or sslmode=require"
            ),
            Some(source) if source.to_string().contains("peer certificate") => {
                format!(
                    "{error}: {source}; check the host name, and that sslrootcert names the server's authority"
                )
            }
            Some(source) => format!("{error}: {source}"),
            None => error.to_string(),
        },
    }
}
