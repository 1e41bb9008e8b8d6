//! Checks whether the database was restored from a dump.

use super::check_result::CheckResult;
use super::report::DoctorReport;
use crate::database::statement_error;
use crate::output::hooksctl;
use anyhow::Result;
use hooks_inspector_api::problems::ProblemKind;
use hooks_inspector_domain::store::restore::{self, RestoreState};
use hooks_postgres::Connection;

/// Reports a copy, and a restored dump until somebody runs `admin after-restore`.
pub(crate) async fn examine(connection: &Connection, report: &mut DoctorReport) -> Result<()> {
    let state = restore::state(connection).await.map_err(statement_error)?;
    let is_listed = report.inspector_lists(ProblemKind::DatabaseRestored, "Database");

    let result = match state {
        RestoreState::Real => return Ok(()),
        RestoreState::Unconfirmed | RestoreState::Unreviewed if is_listed => return Ok(()),
        RestoreState::Unconfirmed => {
            let detail = "the database was restored from a dump, and may be a copy, so only \
                          alerts are delivered. Say which it is, with --real or --copy";
            CheckResult::bad("restore", detail).command(hooksctl!("admin after-restore"))
        }
        RestoreState::Unreviewed => {
            let detail = "the database was restored from a dump. Later events are missing, and \
                          later changes are undone. Stop the services, and see what to repeat";
            CheckResult::warning("restore", detail).command(hooksctl!("admin after-restore"))
        }
        RestoreState::WithoutId => {
            let detail = "the database's id cannot be read, because it was not restored \
                          completely, so only alerts are delivered";
            CheckResult::bad("restore", detail).command(hooksctl!("migrate"))
        }
        RestoreState::Unknown => {
            let detail = "the database's id cannot be read, so a restored dump would go unnoticed";
            CheckResult::warning("restore", detail).command(hooksctl!("migrate"))
        }
        RestoreState::Copy => CheckResult::advice(
            "restore",
            "this relay is a copy, so recovery and the heartbeat are paused",
        ),
    };
    report.add(result)
}
