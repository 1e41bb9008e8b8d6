//! Asks ingest to fetch a source's missed events from the provider, and reads the result. Only
//! ingest has the provider's API key, so request and result pass through the table `recoveries`.

use crate::store::audit::{self, Actor, AuditEntry};
use hooks_ingest_api::recovery::{Recovery, RecoveryRequest, RequestedRecovery};
use hooks_inspector_api::audit::AuditAction;
use hooks_postgres::{Connection, query, transaction};
use serde_json::json;
use std::time::Duration;
use tokio_postgres::Error;
use tokio_postgres::types::Json;

/// How long to wait for the result of a run. Ingest stops a run after eight minutes.
pub const FINISHED_WITHIN: Duration = Duration::from_secs(600);

hooks_postgres::statements! {
    /// Requests a run that recovers the recent events of a source. A dry run only counts them.
    REQUEST_RECOVERY =
        "update hooks_relay.recoveries
         set request_id = $request_id, requested_at = now(),
             request_since = now() - make_interval(secs => $since_seconds),
             request_dry_run = $dry_run
         where source = $source";

    RECOVERY =
        "select ran_at, report, problem, request_id, requested_at, result_request_id, result_at,
             result
         from hooks_relay.recoveries
         where source = $source";
}

/// Requests a recovery run, replacing any earlier request that has not started. Returns None if
/// ingest does not recover this source.
///
/// # Errors
/// If a statement fails.
pub async fn request(
    db: &Connection,
    actor: &Actor,
    source: &str,
    request: RecoveryRequest,
) -> Result<Option<RequestedRecovery>, Error> {
    let request_id = uuid::Uuid::new_v4().to_string();
    let since_seconds = f64::from(request.since_seconds);

    transaction(db, async {
        let query = query!(REQUEST_RECOVERY {
            source,
            request_id,
            since_seconds,
            dry_run: request.dry_run
        });
        if db.run(query).await? == 0 {
            return Ok(None);
        }

        let entry = AuditEntry::new(AuditAction::SourceRecover, format!("source:{source}"))
            .details(json!(request));
        audit::record(db, actor, entry).await?;
        Ok(Some(RequestedRecovery { request_id }))
    })
    .await
}

/// Reads the results of a source's latest recovery runs, and any run that has been requested.
///
/// # Errors
/// If the statement fails.
pub async fn state(db: &Connection, source: &str) -> Result<Recovery, Error> {
    let Some(row) = db.row(query!(RECOVERY { source })).await? else {
        return Ok(Recovery::default());
    };

    let report_in = |column: &str| row.try_get(column).ok().map(|Json(report)| report);
    Ok(Recovery {
        ran_at: row.get("ran_at"),
        report: report_in("report"),
        problem: row.get("problem"),
        request_id: row.get("request_id"),
        requested_at: row.get("requested_at"),
        result_request_id: row.get("result_request_id"),
        result_at: row.get("result_at"),
        result: report_in("result"),
    })
}
