//! Converts a database of 1.x, whose migrations this build no longer has. The SQL is in
//! `migrations/from-1.x/`.

mod outbox;

use super::{repeatable, statement_error};
use crate::error::CommandError;
use crate::output::printable;
use anyhow::{Context, Result};
use hooks_postgres::{Connection, transaction};
use refinery_core::Migration;
use std::ops::RangeInclusive;
use std::time::{Duration, Instant};
use time::OffsetDateTime;
use time::format_description::well_known::Rfc3339;

/// The schema versions of all builds before 2.0.0.
pub const OLD_VERSIONS: RangeInclusive<i32> = 1..=15;
/// The schema version of 1.2.0, which is the oldest that can be converted.
const VERSION_OF_1_2: i32 = 9;
/// The last schema version with an outbox.
const LAST_VERSION_WITH_OUTBOX: i32 = 10;
/// The conversion has the same result as the migrations up to this one.
pub const CONVERTED_VERSION: i32 = 107;

/// How long to wait for the heartbeats and leases of stopped processes to expire. A lease lasts a
/// minute by default.
const MAX_WAIT: Duration = Duration::from_secs(90);
const POLL_INTERVAL: Duration = Duration::from_secs(1);

macro_rules! sql_file {
    ($name:literal) => {
        include_str!(concat!("../../../../../migrations/from-1.x/", $name))
    };
}

/// Each step with its schema version. A database of a build between 1.2.0 and 2.0.0 already has
/// the steps up to its own version.
const STEPS: [(i32, &str); 6] = [
    (10, sql_file!("10_count_gone_deliveries.sql")),
    (11, sql_file!("11_remove_features.sql")),
    (12, sql_file!("12_rename_settings.sql")),
    (13, sql_file!("13_merge_incidents.sql")),
    (14, sql_file!("14_raise_claim_protocol.sql")),
    (15, sql_file!("15_rename_terms.sql")),
];

/// Fails if a database with the schema `version` is too old to convert, or if a service of 1.x
/// still uses it. Waits while that is unclear, as it is after a service was killed.
pub(crate) async fn check(connection: &Connection, version: i32) -> Result<()> {
    if version < VERSION_OF_1_2 {
        let message = format!(
            "the database is from a build before 1.2.0 (schema version {version}), which this \
             build can't convert. Run the `hooksctl migrate` of 1.2.0 first, as the upgrade guide \
             describes, and then migrate again"
        );
        return Err(CommandError::rejected(message).into());
    }

    let began = Instant::now();
    let Some(first) = running_services(connection).await? else {
        return Ok(());
    };
    eprintln!(
        "waiting to see whether these services of 1.x have stopped: {}",
        first.names
    );

    loop {
        tokio::time::sleep(POLL_INTERVAL).await;
        let Some(running) = running_services(connection).await? else {
            return Ok(());
        };

        let is_alive = running.last_heartbeat > first.last_heartbeat;
        if is_alive || began.elapsed() > MAX_WAIT {
            return Err(running.error().into());
        }
    }
}

/// The services of 1.x that may still run.
struct RunningServices {
    /// Separated by commas.
    names: String,
    last_heartbeat: Option<OffsetDateTime>,
}

impl RunningServices {
    fn error(&self) -> CommandError {
        CommandError::rejected(format!(
            "services of 1.x are still using the database ({}), and would fail after its \
             conversion. Stop them and the maintenance job, and then migrate again. The upgrade \
             guide has the steps",
            self.names
        ))
    }
}

async fn running_services(connection: &Connection) -> Result<Option<RunningServices>> {
    let query = include_str!("running_services.sql");
    let row = connection.query_opt(query, &[]).await;
    let row = row.map_err(statement_error)?;

    Ok(row.map(|row| RunningServices {
        names: printable(row.get("names")),
        last_heartbeat: row.get("last_heartbeat"),
    }))
}

/// Brings a database with the schema `version` to the newest of `migrations`, in one transaction.
/// Returns warnings.
///
/// # Errors
/// As [`check`], and if events wait in an outbox or a statement fails. Nothing is converted then.
pub(crate) async fn convert(
    connection: &Connection,
    version: i32,
    migrations: &[Migration],
    grants: Option<String>,
) -> Result<Vec<String>> {
    check(connection, version).await?;

    let conversion = async {
        if version <= LAST_VERSION_WITH_OUTBOX {
            outbox::remove(connection).await?;
        }
        apply(connection, version, migrations, grants).await?;
        let filters_warning = super::filters::keep_meanings(connection).await?;
        anyhow::Ok([removed_alert_types(connection).await?, filters_warning])
    };
    let further_warnings = transaction(connection, conversion)
        .await
        .context("the database of 1.x was not converted")?;

    let mut warnings =
        vec!["the database was converted, so 1.x no longer works with it".to_owned()];
    warnings.extend(further_warnings.into_iter().flatten());
    Ok(warnings)
}

/// Converts the tables, and creates this build's functions, views, triggers and grants.
async fn apply(
    connection: &Connection,
    version: i32,
    migrations: &[Migration],
    grants: Option<String>,
) -> Result<()> {
    let run = async |sql: &str| connection.batch_execute(sql).await.map_err(statement_error);

    run(sql_file!("prepare.sql")).await?;

    // A service may have started while that step waited for its locks.
    if let Some(running) = running_services(connection).await? {
        return Err(running.error().into());
    }

    let helpers = repeatable::run(connection, repeatable::HELPERS).await;
    helpers.map_err(statement_error)?;

    for (step_version, sql) in STEPS {
        if step_version > version {
            run(sql).await?;
        }
    }
    run(sql_file!("finish.sql")).await?;

    for migration in migrations {
        if migration.version() > CONVERTED_VERSION {
            run(migration.sql().unwrap_or_default()).await?;
        }
        record_as_applied(connection, migration).await?;
    }

    let definitions = repeatable::run(connection, repeatable::DEFINITIONS).await;
    definitions.map_err(statement_error)?;
    run(&repeatable::final_sql(grants)).await
}

/// Writes the row that the runner would have written. The runner can't join a transaction.
async fn record_as_applied(connection: &Connection, migration: &Migration) -> Result<()> {
    let insert = "insert into hooks_relay.migration_history (version, name, applied_on, checksum)
        values ($1, $2, $3, $4)";
    let (version, name) = (migration.version(), migration.name());
    let now = OffsetDateTime::now_utc().format(&Rfc3339)?;
    let checksum = migration.checksum().to_string();

    let inserted = connection
        .execute(insert, &[&version, &name, &now, &checksum])
        .await;
    inserted.map(drop).map_err(statement_error)
}

/// Names the subscriptions that could miss alerts after the conversion.
async fn removed_alert_types(connection: &Connection) -> Result<Option<String>> {
    let query = include_str!("alert_subscriptions.sql");
    let rows = connection
        .query(query, &[])
        .await
        .map_err(statement_error)?;
    if rows.is_empty() {
        return Ok(None);
    }

    let names: Vec<String> = rows.iter().map(|row| printable(row.get("name"))).collect();
    Ok(Some(format!(
        "alerts such as `subscription.failing` and `source.silent` are now `problem.opened` and \
         `problem.ended`, with the kind in `data.kind`. These subscriptions to hooks.system have a \
         filter or a script that may depend on the old types, so check them: {}",
        names.join(", ")
    )))
}
