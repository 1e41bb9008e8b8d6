//! The *repeatable files* in `migrations/repeatable/` define functions, views and triggers. Unlike
//! a migration, such a file is applied again whenever it changes
//! (docs/design/storage.md#repeatable-files).

use super::{statement_error, store};
use anyhow::{Result, bail};
use hooks_postgres::{Connection, FailureKind, failure_kind, query, transaction};
use sha2::{Digest as _, Sha256};
use std::collections::BTreeSet;
use std::time::{Duration, Instant};

macro_rules! files {
    ($($name:literal),*) => {
        &[$(RepeatableFile {
            path: concat!("repeatable/", $name, ".sql"),
            sql: include_str!(concat!("../../../../migrations/repeatable/", $name, ".sql")),
        }),*]
    };
}

/// The files to apply before the migrations, which call their functions.
pub const HELPERS: &[RepeatableFile] = files!["helpers"];
/// The files to apply after the migrations. Each file may use those before it.
pub const DEFINITIONS: &[RepeatableFile] = files![
    "log",
    "missing",
    "sources",
    "accounts",
    "push",
    "retention",
    "books",
    "claim",
    "ordering",
    "lag",
    "erasure",
    "forward",
    "alerts",
    "incidents",
    "durability"
];

/// How long to wait for a lock. It is short, because the services' statements queue behind the lock
/// request. It also ends before PostgreSQL checks for deadlocks (`deadlock_timeout`).
const LOCK_TIMEOUT: &str = "200ms";
/// The pause between two attempts, in which the services catch up.
const RETRY_DELAY: Duration = Duration::from_millis(300);
/// How long a table or a view may stay busy. `lock_for_migration()` has the same limit.
const MAX_BUSY_TIME: Duration = Duration::from_secs(50);

#[derive(Debug, Clone, Copy)]
pub struct RepeatableFile {
    /// Relative to `migrations/`.
    pub path: &'static str,
    sql: &'static str,
}

impl RepeatableFile {
    fn checksum(&self) -> String {
        hex::encode(Sha256::digest(self.sql))
    }

    /// The tables on which this file creates triggers.
    fn trigger_tables(&self) -> impl Iterator<Item = &'static str> + use<> {
        let triggers = self.sql.split("create or replace trigger ").skip(1);
        triggers.filter_map(|text| {
            text.split_whitespace()
                .find(|word| word.starts_with("hooks_relay."))
        })
    }
}

/// Returns the files that the database lacks, or has applied with another checksum.
pub(crate) async fn changed_files(
    connection: &Connection,
    files: &[RepeatableFile],
) -> Result<Vec<RepeatableFile>> {
    let query = "select path, checksum from hooks_relay.repeatable_files";
    let rows = connection
        .query(query, &[])
        .await
        .map_err(statement_error)?;
    let applied: Vec<(&str, String)> = rows.iter().map(|row| (row.get(0), row.get(1))).collect();

    Ok(files
        .iter()
        .filter(|file| !applied.contains(&(file.path, file.checksum())))
        .copied()
        .collect())
}

/// Applies the helpers if they have changed. Returns the paths of the applied files.
pub(crate) async fn install_helpers(connection: &Connection) -> Result<Vec<String>> {
    let create = "create table if not exists hooks_relay.repeatable_files (
        path text primary key,
        checksum text not null,
        applied_at timestamptz not null default now())";
    connection
        .batch_execute(create)
        .await
        .map_err(statement_error)?;

    apply(connection, HELPERS, "").await
}

/// Applies the changed files and the grants, and marks the schema as complete, so that the services
/// of this build can become ready. All of this is one transaction. Returns the applied files'
/// paths.
///
/// The grants run every time, because a restored database or new roles may lack them. They block no
/// service.
pub(crate) async fn complete(
    connection: &Connection,
    grants: Option<String>,
) -> Result<Vec<String>> {
    apply(connection, DEFINITIONS, &final_sql(grants)).await
}

/// The statements that follow the repeatable files: the grants, and the mark that the schema is
/// complete.
pub fn final_sql(grants: Option<String>) -> String {
    format!(
        "{}\nupdate hooks_relay.schema_versions set completed_at = now() where completed_at is \
         null",
        grants.unwrap_or_default()
    )
}

/// Runs the changed `files` and then `final_sql` in one transaction. Starts again if a lock is not
/// free at once.
async fn apply(
    connection: &Connection,
    files: &[RepeatableFile],
    final_sql: &str,
) -> Result<Vec<String>> {
    let files = changed_files(connection, files).await?;
    let paths: Vec<String> = files.iter().map(|file| file.path.to_owned()).collect();

    let started = Instant::now();
    while let Err(error) = transaction(connection, try_apply(connection, &files, final_sql)).await {
        if failure_kind(&error) != FailureKind::Contended {
            return Err(statement_error(error)
                .context("the functions, views and grants failed; they are unchanged"));
        }
        if started.elapsed() > MAX_BUSY_TIME {
            bail!(
                "a long transaction is using what {} defines; end it, then migrate again",
                paths.join(" or ")
            );
        }

        tokio::time::sleep(RETRY_DELAY).await;
    }
    Ok(paths)
}

async fn try_apply(
    connection: &Connection,
    files: &[RepeatableFile],
    final_sql: &str,
) -> Result<(), tokio_postgres::Error> {
    // Creating a trigger conflicts with autovacuum, which gives way only to a lock request that has
    // waited for `deadlock_timeout`. So first take a weaker lock, which can wait that long because
    // it blocks no service.
    connection
        .batch_execute("set local lock_timeout = '5s'")
        .await?;
    let tables: BTreeSet<&str> = files
        .iter()
        .flat_map(RepeatableFile::trigger_tables)
        .collect();
    for table in tables {
        let lock = format!("lock table {table} in share update exclusive mode");
        connection.batch_execute(&lock).await?;
    }

    connection
        .batch_execute(&format!("set local lock_timeout = '{LOCK_TIMEOUT}'"))
        .await?;
    run(connection, files).await?;
    connection.batch_execute(final_sql).await
}

/// Runs `files` and records their checksums, in the caller's transaction.
pub(crate) async fn run(
    connection: &Connection,
    files: &[RepeatableFile],
) -> Result<(), tokio_postgres::Error> {
    for file in files {
        connection.batch_execute(file.sql).await?;
        connection
            .run(query!(store::RECORD_REPEATABLE_FILE {
                path: file.path,
                checksum: file.checksum()
            }))
            .await?;
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_repeatable_file_is_embedded() {
        let folder = std::fs::read_dir(concat!(
            env!("CARGO_MANIFEST_DIR"),
            "/../../migrations/repeatable"
        ));
        let entries = folder.expect("the folder").flatten();
        let paths: BTreeSet<_> = entries
            .map(|entry| format!("repeatable/{}", entry.file_name().display()))
            .collect();

        assert_eq!(
            paths,
            HELPERS
                .iter()
                .chain(DEFINITIONS)
                .map(|file| file.path.to_owned())
                .collect()
        );
    }

    #[test]
    fn tables_of_triggers_are_found() {
        let sql = "create or replace view hooks_relay.v as select 1;
            create or replace trigger t after update of a or delete
            on hooks_relay.sources for each row execute function hooks_relay.f();";

        assert_eq!(
            RepeatableFile { path: "", sql }
                .trigger_tables()
                .collect::<Vec<_>>(),
            ["hooks_relay.sources"]
        );
    }
}
