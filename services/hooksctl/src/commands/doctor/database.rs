//! Checks the database: connection, version, write access, clock, LISTEN, schema, timeline, and the
//! services that use it.

use super::check_result::{CheckResult, DatabaseCoverage};
use super::report::DoctorReport;
use super::round_trip::notify_round_trip;
use super::{Args, clock, problems, restore, services, vacuum};
use crate::database::migrations::OLDEST_SERVER;
use crate::database::{sequences, statement_error, store, target, url};
use crate::discovery::DevFolder;
use crate::output::{duration, hooksctl, printable, rfc3339};
use crate::whole_config::WholeConfig;
use anyhow::Result;
use hooks_core::config::ListenSetting;
use hooks_core::db::{SchemaState, check_schema};
use hooks_core::sources::{OnConflict, OtherRetentions, Retentions};
use hooks_inspector_domain::store::store_problems::store_problems;
use hooks_postgres::{
    Connection, ConnectionOptions, DatabaseTarget, connect_allowing_read_only, query,
};
use std::time::{Duration, Instant};

/// How long the check of LISTEN waits for its notification.
const NOTIFICATION_TIMEOUT: Duration = Duration::from_secs(5);

/// Runs the database checks. Stops early if the rest can't work, as with an outdated schema.
pub(crate) async fn examine(
    config: Option<&WholeConfig>,
    args: &Args,
    report: &mut DoctorReport,
) -> Result<DatabaseCoverage> {
    let Some(target) = find_database(report)? else {
        return Ok(DatabaseCoverage::Partial);
    };
    let Some(connection) = connect(&target, report).await? else {
        return Ok(DatabaseCoverage::Partial);
    };

    compare_clock(&connection, report).await?;
    vacuum::examine(&connection, report).await?;
    check_listen(config, args, &target, report).await?;

    let schema = check_schema(&connection).await.map_err(statement_error)?;
    if !matches!(schema, SchemaState::Fits) {
        let detail = schema.problem(hooksctl!("migrate")).unwrap_or_default();
        report.add(CheckResult::bad("schema", detail))?;
        return Ok(DatabaseCoverage::Partial);
    }
    report.add(CheckResult::good("schema", "fits this build").brief("schema current"))?;

    check_timeline(&connection, report).await?;
    restore::examine(&connection, report).await?;
    check_future_events(&connection, report).await?;
    check_sequences(&connection, report).await?;

    examine_relay(&connection, config, report).await
}

/// Returns the configured database, or reports why there is none.
fn find_database(report: &mut DoctorReport) -> Result<Option<DatabaseTarget>> {
    if url().is_none() {
        if DevFolder::find().is_none() {
            report.add(CheckResult::skipped(
                "database",
                "HOOKS_DATABASE_URL is not set",
            ))?;
        }
        return Ok(None);
    }

    match target() {
        Ok(target) => Ok(Some(target)),
        Err(error) => {
            report.add(CheckResult::bad("database", format!("{error:#}")))?;
            Ok(None)
        }
    }
}

/// Connects and checks the server, or reports why it cannot be reached.
async fn connect(target: &DatabaseTarget, report: &mut DoctorReport) -> Result<Option<Connection>> {
    let started = Instant::now();
    let options = ConnectionOptions::service("hooksctl doctor");
    let connection = match connect_allowing_read_only(target, &options).await {
        Ok(connection) => connection,
        Err(error) => {
            let detail = format!("{}: {error}", target.describe());
            report.add(CheckResult::unreachable("database", detail))?;
            return Ok(None);
        }
    };

    let took = duration(started.elapsed().as_secs_f64());
    check_server(&connection, &target.describe(), &took, report).await?;
    Ok(Some(connection))
}

/// Checks what the database knows about incidents, maintenance and the running services.
async fn examine_relay(
    connection: &Connection,
    config: Option<&WholeConfig>,
    report: &mut DoctorReport,
) -> Result<DatabaseCoverage> {
    if !report.has_inspector_problems() {
        report_open_incidents(connection, report).await?;
    }

    report_maintenance(connection, report).await?;
    if let Some(config) = config {
        check_retention(connection, config, report).await?;
    }

    let obstacles = store_problems(connection).await.map_err(statement_error)?;
    for problem in &obstacles {
        services::report_store_problem(*problem, report)?;
    }
    if obstacles.iter().any(|problem| problem.stops_all_writes()) {
        return Ok(DatabaseCoverage::Partial);
    }

    services::instances(connection, report).await?;
    Ok(DatabaseCoverage::Complete)
}

/// Checks the server's version and settings. `took` says how long connecting took.
async fn check_server(
    connection: &Connection,
    address: &str,
    took: &str,
    report: &mut DoctorReport,
) -> Result<()> {
    let Some(row) = connection
        .row(query!(store::SERVER))
        .await
        .map_err(statement_error)?
    else {
        return Ok(());
    };

    let version_number: i32 = row.get("version");
    let version_text: &str = row.get("version_text");
    let version = version_text.split_whitespace().next().unwrap_or_default();
    let role: &str = row.get("role");
    if version_number < OLDEST_SERVER {
        let detail = format!("{address} is PostgreSQL {version}; version 15 or later is needed");
        report.add(CheckResult::bad("database", detail))?;
    } else {
        let detail = format!("{address}, PostgreSQL {version}, as {role}, connected in {took}");
        report.add(CheckResult::good("database", detail).brief(format!("PostgreSQL {version}")))?;
    }

    if row.get::<_, bool>("standby") {
        let detail = "this is a standby: point HOOKS_DATABASE_URL at the primary";
        report.add(CheckResult::bad("writable", detail))?;
    } else if row.get::<_, bool>("read_only") {
        let detail = "default_transaction_read_only is on: nothing can be stored; switch it off \
                      for this role and database";
        report.add(CheckResult::bad("writable", detail))?;
    } else {
        report.add(CheckResult::good("writable", "takes writes"))?;
    }

    if !row.get::<_, bool>("autovacuum") {
        report.add(CheckResult::warning(
            "autovacuum",
            "autovacuum is off, so push gets slower and the disk fills; switch it on",
        ))?;
    }
    // Neon safely runs without fsync, because its commits wait for a separate storage service.
    if !row.get::<_, bool>("fsync") && !row.get::<_, bool>("is_neon") {
        report.add(CheckResult::warning(
            "durability",
            "fsync is off: a crash of the machine loses accepted events",
        ))?;
    }
    Ok(())
}

async fn compare_clock(connection: &Connection, report: &mut DoctorReport) -> Result<()> {
    let sent_at = Instant::now();
    let row = connection
        .query_one("select clock_timestamp()", &[])
        .await
        .map_err(statement_error)?;

    report.add(clock::compare(
        "clock",
        "the database's",
        row.get(0),
        sent_at,
    ))
}

/// Reports sources that stored an event while the database's clock was ahead.
///
/// The effect lasts, because an event never gets an earlier time than the one before it.
async fn check_future_events(connection: &Connection, report: &mut DoctorReport) -> Result<()> {
    let rows = connection
        .rows(query!(store::FUTURE_HEADS))
        .await
        .map_err(statement_error)?;

    for row in rows {
        let source: &str = row.get("source");
        let at = rfc3339(row.get("last_received_at"));
        let detail = format!(
            "{source}: an event was stored while the database's clock was ahead. Until {at}, new \
             events get that time, so searches by time miss them and retention keeps them longer. \
             Check the clock of the database's server. {}",
            clock::STALLED_DELIVERIES
        );
        report.add(CheckResult::warning("future", detail))?;
    }
    Ok(())
}

/// Reports the open incidents, as a fallback when the inspector's list of problems is unavailable.
async fn report_open_incidents(connection: &Connection, report: &mut DoctorReport) -> Result<()> {
    let rows = match connection.rows(query!(store::OPEN_INCIDENTS)).await {
        Ok(rows) => rows,
        // If this is a service's database role, it may not be allowed to read incidents.
        Err(error) => {
            return report.add(CheckResult::skipped(
                "alerts",
                statement_error(error).to_string(),
            ));
        }
    };

    for row in rows {
        let name = printable(row.get("name"));
        let kind = printable(row.get("kind"));
        let since = rfc3339(row.get("since"));
        let detail = format!("{name}: {kind} since {since}, when an inspector last checked");
        report.add(CheckResult::bad(problems::NAME, detail))?;
    }
    Ok(())
}

/// Reports what the last run of maintenance could not do.
async fn report_maintenance(connection: &Connection, report: &mut DoctorReport) -> Result<()> {
    let rows = connection
        .rows(query!(store::MAINTENANCE_WARNINGS))
        .await
        .map_err(statement_error)?;

    for row in rows {
        let warning = printable(row.get("warning"));
        report.add(CheckResult::warning("last maintenance", warning))?;
    }
    Ok(())
}

/// Warns if a retention in the local hooks.yaml differs from the one that the services use.
async fn check_retention(
    connection: &Connection,
    config: &WholeConfig,
    report: &mut DoctorReport,
) -> Result<()> {
    let others = OtherRetentions {
        backlog_limit: &config.push.backlog_limit,
        history: &config.push.history,
        audit: &config.inspector.audit_retention,
    };
    let retentions = Retentions::read(connection, config, others, OnConflict::KeepLonger).await?;

    let file = "this hooks.yaml";
    let ambiguous = config.ambiguous_periods().into_iter();
    let warnings = ambiguous
        .map(|error| format!("{error}. Until then, nothing is deleted by this setting"))
        .chain(retentions.describe_conflicts(file))
        .chain(retentions.describe_missing_keys(file));
    for warning in warnings {
        report.add(CheckResult::warning("retention", printable(&warning)))?;
    }
    Ok(())
}

async fn check_sequences(connection: &Connection, report: &mut DoctorReport) -> Result<()> {
    let lagging = sequences::lagging(connection).await?;
    if lagging.is_empty() {
        return Ok(());
    }

    let names: Vec<String> = lagging.into_iter().map(|sequence| sequence.name).collect();
    let detail = format!(
        "changes fail, because sequences are behind their tables, as after logical replication: {}",
        names.join(", ")
    );
    report.add(CheckResult::bad("sequences", detail).command(hooksctl!("migrate")))
}

/// Checks that notifications arrive on the connection that the services use for LISTEN.
async fn check_listen(
    config: Option<&WholeConfig>,
    args: &Args,
    target: &DatabaseTarget,
    report: &mut DoctorReport,
) -> Result<()> {
    let target = match config.map(|config| &config.listen) {
        Some(ListenSetting::Off) => {
            return report.add(CheckResult::skipped(
                "listen",
                "listen_database_url is off: the services poll",
            ));
        }
        // Connect only if the user has named the file. A hooks.yaml from a cloned repository could
        // put any environment variable into this URL, and so send a secret to another server.
        Some(ListenSetting::Url(_)) if args.config.is_none() => {
            let advice = "to connect to listen_database_url, add --config hooks.yaml";
            return report.add(CheckResult::skipped("listen", advice));
        }
        Some(ListenSetting::Url(url)) => match DatabaseTarget::parse(url) {
            Ok(target) => target,
            Err(error) => {
                return report.add(CheckResult::bad(
                    "listen",
                    format!("listen_database_url: {error}"),
                ));
            }
        },
        Some(ListenSetting::Same) | None => target.clone(),
    };

    let payload = format!("!doctor-{}", uuid::Uuid::new_v4().simple());
    match notify_round_trip(&target, &payload, NOTIFICATION_TIMEOUT).await {
        Ok(elapsed) => {
            let took = duration(elapsed.as_secs_f64());
            let detail = format!("a notification comes back in {took}");
            report.add(CheckResult::good("listen", detail))
        }
        Err(error) => {
            let detail = format!(
                "{error}; a transaction pooler in between? Give listen_database_url a direct \
                 address, or set it to off (events then come up to a second later)"
            );
            report.add(CheckResult::bad("listen", detail))
        }
    }
}

/// Checks whether the server was promoted since event numbers were last assigned. A promotion
/// changes PostgreSQL's *timeline* id.
async fn check_timeline(connection: &Connection, report: &mut DoctorReport) -> Result<()> {
    let Some(row) = connection
        .row(query!(store::TIMELINE))
        .await
        .map_err(statement_error)?
    else {
        return Ok(());
    };
    let remembered: Option<String> = row.get("remembered");
    let current: Option<String> = row.get("current");

    let Some(current) = current else {
        let detail = format!(
            "this server does not tell its timeline: after a failover run `{}`, and after a \
             restore `{}`",
            hooksctl!("admin after-failover"),
            hooksctl!("admin after-restore")
        );
        return report.add(CheckResult::warning("timeline", detail));
    };

    if let Some(old) = remembered
        && old != current
    {
        let detail = format!(
            "the server was promoted or restored (timeline {old} to {current}); the next event \
             raises the numbers, or do it now with `{}`",
            hooksctl!("admin after-failover")
        );
        return report.add(CheckResult::warning("timeline", detail));
    }

    report.add(CheckResult::good(
        "timeline",
        format!("{current}, as remembered"),
    ))
}
