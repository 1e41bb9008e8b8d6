//! Finds what keeps vacuum from removing dead rows, such as an old transaction. While vacuum is
//! held back, push gets slower, because every claim has to read past the dead rows that deliveries
//! leave behind. Deleted events also keep their disk space.

use super::check_result::CheckResult;
use super::report::DoctorReport;
use crate::database::{statement_error, store};
use crate::output::{printable, rfc3339};
use anyhow::Result;
use hooks_postgres::{Connection, FromRow, query};

/// Checks for each thing that can keep PostgreSQL from vacuuming.
pub(crate) async fn examine(connection: &Connection, report: &mut DoctorReport) -> Result<()> {
    check_old_transaction(connection, report).await?;
    check_prepared_transactions(connection, report).await?;
    check_standby_queries(connection, report).await?;
    check_replication_slots(connection, report).await
}

async fn check_old_transaction(connection: &Connection, report: &mut DoctorReport) -> Result<()> {
    let row = connection
        .row(query!(store::OLD_TRANSACTION))
        .await
        .map_err(statement_error)?;
    let Some(row) = row else {
        return Ok(());
    };

    let pid: i32 = row.get("pid");
    let later_transactions: i32 = row.get("later");
    let role: &str = row.get("role");
    let application: &str = row.get("application_name");
    let age = match row.get("xact_start") {
        Some(at) => format!("since {}", rfc3339(at)),
        None => format!("while {later_transactions} others ran"),
    };

    let detail = format!(
        "process {pid} (role {role}, application `{application}`) has kept a transaction open \
         {age}. Delivery gets slower until it ends. Wait if it is a backup, or end it with \
         `select pg_terminate_backend({pid})`"
    );
    report.add(CheckResult::warning("old transaction", printable(&detail)))
}

async fn check_prepared_transactions(
    connection: &Connection,
    report: &mut DoctorReport,
) -> Result<()> {
    let rows = connection
        .rows(query!(store::OLD_PREPARED_TRANSACTIONS))
        .await
        .map_err(statement_error)?;

    for row in rows {
        let id: &str = row.get("id");
        let database: &str = row.get("database");
        let detail = format!(
            "a prepared transaction holds back vacuum, so push gets slower. In the database \
             {database}, finish it with `commit prepared {id}` or `rollback prepared {id}`"
        );
        report.add(CheckResult::warning(
            "prepared transaction",
            printable(&detail),
        ))?;
    }
    Ok(())
}

async fn check_standby_queries(connection: &Connection, report: &mut DoctorReport) -> Result<()> {
    let rows = connection
        .rows(query!(store::OLD_STANDBY_QUERIES))
        .await
        .map_err(statement_error)?;

    for row in rows {
        let name: &str = row.get("application_name");
        let detail = format!(
            "the standby `{name}` holds back vacuum through hot_standby_feedback, so push gets \
             slower. End its oldest transaction, which its own pg_stat_activity shows"
        );
        report.add(CheckResult::warning("standby", printable(&detail)))?;
    }
    Ok(())
}

/// A row of `old_slots.sql`.
#[derive(FromRow)]
struct ReplicationSlot {
    name: String,
    active: bool,
    holds_back_vacuum: bool,
}

async fn check_replication_slots(connection: &Connection, report: &mut DoctorReport) -> Result<()> {
    let slots: Vec<ReplicationSlot> = connection
        .list(query!(store::OLD_SLOTS))
        .await
        .map_err(statement_error)?;

    for slot in slots {
        let name = &slot.name;
        let effect = if slot.holds_back_vacuum {
            "holds back vacuum, so push gets slower and the disk fills"
        } else {
            "keeps WAL, so the disk fills"
        };
        let advice = if slot.active {
            "Check its standby or consumer for lag and for old transactions".to_owned()
        } else {
            format!(
                "Start its standby or consumer. If that is gone for good, run \
                 `select pg_drop_replication_slot('{name}')`"
            )
        };

        let detail = format!("the replication slot {name} {effect}. {advice}");
        report.add(CheckResult::warning("replication slot", printable(&detail)))?;
    }
    Ok(())
}
