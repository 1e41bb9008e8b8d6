//! Notices a restored dump, and says what a restore has undone.

use super::check_result::CheckResult;
use super::report::DoctorReport;
use crate::database::{failed, store};
use crate::output::hooksctl;
use anyhow::Result;
use hooks_core::db::Connection;
use hooks_core::query;
use hooks_inspector_api::problems::ProblemKind;

/// Reports a restored dump, until somebody runs `doctor --after-restore`.
pub(crate) async fn examine(connection: &Connection, report: &mut DoctorReport) -> Result<()> {
    let Some(row) = connection
        .row(query!(store::RESTORE))
        .await
        .map_err(failed)?
    else {
        return Ok(());
    };
    let is_restored: Option<bool> = row.get("is_restored");

    let Some(is_restored) = is_restored else {
        let detail = "the database's id cannot be read, so a restored dump would go unnoticed";
        return report.add(CheckResult::warning("restore", detail).command(hooksctl!("migrate")));
    };
    if !is_restored || report.lists(ProblemKind::DatabaseRestored) {
        return Ok(());
    }

    let detail = "the database was restored from a dump. Later events are missing, and later \
                  changes are undone. Stop the services, and see what to repeat";
    report.add(CheckResult::warning("restore", detail).command(hooksctl!("doctor --after-restore")))
}

/// What a restore undoes, and how to start safely. `guides/back-up.md` has the details.
pub fn advice() -> Vec<CheckResult> {
    let undone = "every change since the backup is undone. Withdrawn secrets, revoked tokens, old \
                  passwords and deactivated users work again, and newer secrets do not. Deleted \
                  sources and subscriptions, erased events and cancelled deliveries are back. \
                  Pauses, URLs, filters and retentions are as in the backup";
    let order = "start only the inspector, and repeat those changes. Then start ingest. Start \
                 subscribe, the push-workers and the maintenance job last";

    vec![
        CheckResult::warning("restore", undone),
        CheckResult::warning("restore", order),
    ]
}
