//! The results that `hooksctl forward` reports. This service can add them, but not read them.

use hooks_postgres::{Connection, query};
use hooks_subscribe_api::forward::ForwardReport;
use tokio_postgres::Error;
use tokio_postgres::types::Json;
use uuid::Uuid;

hooks_postgres::statements! {
    RECORD_FORWARD_RESULTS =
        "select from hooks_relay.record_forward_results($token_id, $source, $target, $results)";
}

/// Stores the results of a report, except those for unknown or erased events.
pub async fn record_forward_results(
    connection: &Connection,
    token_id: Uuid,
    source: &str,
    report: &ForwardReport,
) -> Result<(), Error> {
    let results = Json(&report.results);
    let query = query!(RECORD_FORWARD_RESULTS {
        token_id,
        source,
        target: report.target,
        results
    });
    connection.run(query).await?;
    Ok(())
}
