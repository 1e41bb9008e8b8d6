//! Checks whether the database was restored from a dump.

use super::check_result::CheckResult;
use super::report::DoctorReport;
use crate::database::{statement_error, store};
use crate::output::hooksctl;
use anyhow::Result;
use hooks_core::db::Connection;
use hooks_core::query;
use hooks_inspector_api::problems::ProblemKind;

/// Reports a restored dump, until somebody runs `admin after-restore`.
pub(crate) async fn examine(connection: &Connection, report: &mut DoctorReport) -> Result<()> {
    let Some(row) = connection
        .row(query!(store::RESTORE))
        .await
        .map_err(statement_error)?
    else {
        return Ok(());
    };
    let is_restored: Option<bool> = row.get("is_restored");

    let Some(is_restored) = is_restored else {
        let detail = "the database's id cannot be read, so a restored dump would go unnoticed";
        return report.add(CheckResult::warning("restore", detail).command(hooksctl!("migrate")));
    };
    if !is_restored || report.inspector_lists(ProblemKind::DatabaseRestored, "Database") {
        return Ok(());
    }

    let detail = "the database was restored from a dump. Later events are missing, and later \
                  changes are undone. Stop the services, and see what to repeat";
    report.add(CheckResult::warning("restore", detail).command(hooksctl!("admin after-restore")))
}
