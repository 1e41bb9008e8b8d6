//! One run of maintenance: its connection, its lock, and the order of its steps.

use super::clock::RetentionClock;
use super::error::Error;
use super::expiry::{Expiry, exact_cutoff};
use super::progress::MaintenanceRun;
use super::report::MaintenanceReport;
use super::settings::MaintenanceSettings;
use super::{compaction, history, partition, retention, statements};
use hooks_core::config::Retention;
use hooks_core::db::check_schema;
use hooks_core::sources::{OtherRetentions, Retentions};
use hooks_postgres::{Connection, ConnectionOptions, DatabaseTarget, Query, connect, query};
use std::time::Duration;
use time::OffsetDateTime;

/// The key of the advisory lock: `hooks_mt` in ASCII. No other lock may use it.
const ADVISORY_LOCK_KEY: i64 = 0x686f_6f6b_735f_6d74;

/// How long to wait for a lock on the event log. It is short because other sessions that need the
/// lock queue up behind maintenance, and have to wait just as long.
const LOCK_TIMEOUT: Duration = Duration::from_millis(200);

/// Maintenance counts as late after this many intervals without a complete run, so that a single
/// blocked run raises no alarm.
const LATE_AFTER_INTERVALS: u32 = 3;
/// Maintenance never counts as late sooner than this, which leaves time for a long run, an upgrade
/// or a failover even if the interval is short.
const MIN_LATE_AFTER: Duration = Duration::from_secs(600);

/// The result of a run.
#[derive(Debug)]
#[expect(clippy::large_enum_variant, reason = "there is one for each run")]
pub enum RunResult {
    Done(MaintenanceReport),
    /// Another process is running maintenance, so there is nothing to do.
    Busy,
}

/// Opens a connection that acts as the owner of the tables. Do not connect through a transaction
/// pooler, because locks and roles belong to the session.
pub async fn open(target: &DatabaseTarget) -> Result<Connection, Error> {
    let options = ConnectionOptions {
        lock_timeout: LOCK_TIMEOUT,
        ..ConnectionOptions::without_limits("hooks-maintenance")
    };
    let connection = connect(target, &options).await?;
    become_owner(&connection).await?;
    Ok(connection)
}

/// Switches the session to the role that owns the tables.
async fn become_owner(connection: &Connection) -> Result<(), Error> {
    let row = connection
        .row(query!(statements::ACCESS))
        .await?
        .ok_or(Error::NoSchema)?;
    if row.get("is_owner") {
        return Ok(());
    }

    let owner: String = row.get("owner");
    let is_member: bool = row.get("is_member");
    if !is_member {
        return Err(Error::NotOwner {
            me: row.get("me"),
            owner,
        });
    }

    // A role name cannot be a parameter. This one comes from the catalogue and is quoted.
    connection
        .batch_execute(&format!("set role \"{}\"", owner.replace('"', "\"\"")))
        .await?;
    Ok(())
}

/// Runs all maintenance once, on a connection from [`open`].
pub async fn run_once(
    connection: &Connection,
    settings: &MaintenanceSettings,
) -> Result<RunResult, Error> {
    let schema = check_schema(connection).await?;
    if let Some(problem) = schema.problem("hooksctl migrate") {
        return Err(Error::OtherSchema(problem));
    }

    let has_lock: bool = connection
        .query_one("select pg_try_advisory_lock($1)", &[&ADVISORY_LOCK_KEY])
        .await?
        .get(0);
    if !has_lock {
        return Ok(RunResult::Busy);
    }

    let result = run_locked(connection, settings).await;

    // If this fails, the session is broken, and PostgreSQL releases the lock when it ends.
    let _ = connection
        .execute("select pg_advisory_unlock($1)", &[&ADVISORY_LOCK_KEY])
        .await;
    Ok(RunResult::Done(result?))
}

async fn run_locked(
    connection: &Connection,
    settings: &MaintenanceSettings,
) -> Result<MaintenanceReport, Error> {
    let mut run = MaintenanceRun::new(connection, settings);
    run.limit_statements(settings.statement_limit()).await?;
    // Make the planner use indexes, because its statistics are misleading here: one dead receiver
    // can own most deliveries, and many rows have only just been deleted.
    connection.batch_execute("set enable_seqscan = off").await?;

    // Create partitions first, because ingest cannot store events without partitions.
    let result = partition::create_ahead(connection, &mut run.report).await;
    run.tolerate("partitions", result)?;

    let retentions = read_retentions(connection, settings).await?;
    if let Some(conflicts) = retentions.describe_conflicts("the hooks.yaml of maintenance") {
        run.report.has_conflicts = true;
        run.warn(conflicts);
    }

    run.begin_step().await?;
    let clock = RetentionClock::read(connection).await?;
    let now = clock.advanced();
    let result = clock.set(connection, now).await;
    run.tolerate("clock", result)?;

    let expiry = Expiry {
        retentions: &retentions,
        now,
    };
    let result = retention::apply(&mut run, expiry).await;
    run.tolerate("retention", result)?;

    run.begin_step().await?;
    let cutoff = exact_cutoff(retentions.history, now);
    let result = history::purge_old_deliveries(&mut run, cutoff).await;
    run.tolerate("history", result)?;

    run.begin_step().await?;
    purge_tables(&mut run, retentions.audit, now).await?;

    run.begin_step().await?;
    let result = compaction::compact(&mut run).await;
    run.tolerate("compaction", result)?;
    let result = compaction::set_space_aside(&run).await;
    run.tolerate("spare space", result)?;

    let report = run.finish()?;
    if report.blocked == 0 {
        let late_after = MIN_LATE_AFTER.max(settings.interval * LATE_AFTER_INTERVALS);
        connection
            .run(query!(statements::RECORD_COMPLETE_RUN {
                late_after_seconds: late_after.as_secs_f64(),
                warnings: report.warnings,
                kept_events: report.kept.events,
                kept_bytes: report.kept.bytes,
                kept_for: Vec::from_iter(&report.kept.subscriptions)
            }))
            .await?;
    }
    Ok(report)
}

/// Reads the retentions that apply.
pub async fn read_retentions(
    connection: &Connection,
    settings: &MaintenanceSettings,
) -> Result<Retentions, Error> {
    let config = &settings.config;
    let others = OtherRetentions {
        backlog_limit: &config.push.backlog_limit,
        history: &config.push.history,
        audit: &config.audit_retention,
    };
    Retentions::read(connection, config, others, settings.on_conflict)
        .await
        .map_err(Error::Sources)
}

/// Deletes old rows from the small tables. `now` is the own time of maintenance. Rows that only
/// describe the present, such as those of processes, go by the database's clock.
async fn purge_tables(
    run: &mut MaintenanceRun<'_>,
    audit_retention: Retention,
    now: OffsetDateTime,
) -> Result<(), Error> {
    run.report.tokens = purge(run, query!(statements::PURGE_TOKENS { now })).await?;
    run.report.replay_requests = purge(run, query!(statements::PURGE_REPLAYS)).await?;
    run.report.forward_results = purge(run, query!(statements::PURGE_FORWARD_RESULTS)).await?;
    run.report.stale_instances = purge(run, query!(statements::PURGE_INSTANCES)).await?
        + purge(run, query!(statements::PURGE_LISTENERS)).await?;
    run.report.handshakes = purge(run, query!(statements::PURGE_HANDSHAKES)).await?;

    let accounts = run
        .connection
        .row(query!(statements::PURGE_ACCOUNTS { now }))
        .await;
    if let Some(row) = run.tolerate("accounts", accounts)? {
        run.report.sign_ins = u64::try_from(row.get::<_, i64>("ended")).unwrap_or(0);
    }

    purge(run, query!(statements::CLEAR_ERASED_DEDUPE_KEYS)).await?;
    purge(run, query!(statements::PURGE_NOTICES)).await?;
    purge(run, query!(statements::PURGE_TESTS)).await?;
    purge(run, query!(statements::PURGE_INCIDENTS)).await?;
    purge(run, query!(statements::PURGE_UNREADABLE)).await?;
    purge(run, query!(statements::PURGE_DISMISSED)).await?;

    if let Some(cutoff) = exact_cutoff(audit_retention, now) {
        run.report.audit = purge(run, query!(statements::PURGE_AUDIT { cutoff })).await?;
    }
    Ok(())
}

/// Runs a statement that deletes, and returns the number of rows. A failure does not stop the run.
async fn purge(run: &mut MaintenanceRun<'_>, query: Query<'_>) -> Result<u64, Error> {
    let deleted = run.connection.run(query).await;
    run.tolerate(query.sql.name, deleted)
}
