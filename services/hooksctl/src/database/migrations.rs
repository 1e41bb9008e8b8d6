//! Migrates the database with the SQL files that are embedded in this program.

use super::repeatable::{self, DEFINITIONS, HELPERS};
use super::roles::{PasswordLookup, RoleOptions, Roles, password_variable};
use super::{conversion, filters, sequences, store};
use crate::error::CommandError;
use anyhow::{Context, Result, bail};
use hooks_core::db::{SCHEMA_VERSION, SchemaState, check_schema};
use hooks_core::{ExposeSecret as _, Secret};
use hooks_input::secret_file;
use hooks_postgres::{Connection, describe, query, transaction};
use refinery_core::{Migration, Runner};

/// Every file of `migrations/NNNN_….sql`, in order. `build.rs` writes the list.
pub const MIGRATIONS: &[(&str, &str)] = include!(concat!(env!("OUT_DIR"), "/migrations.rs"));
/// Lists the released migrations. A migration must never change once it is released.
const RELEASED: &str = include_str!("../../../../migrations/released.txt");

/// Where the runner records the checksum of each applied migration.
const HISTORY_TABLE: &str = "hooks_relay.migration_history";

/// What the output calls the conversion, in place of a migration's name.
const CONVERSION: &str = "the conversion from 1.x";

/// The oldest PostgreSQL that the schema supports, as `server_version_num`.
pub const OLDEST_SERVER: i32 = 150_000;

/// Key of the advisory lock that keeps migrations from running at the same time.
const MIGRATION_LOCK: i64 = 0x686f_6f6b_735f_6d69;

/// A shorter `HOOKS_BOOTSTRAP_TOKEN` could be guessed.
const MIN_BOOTSTRAP_TOKEN_BYTES: usize = 20;

/// What to do about a database that has another draft of an unreleased migration.
const START_AGAIN: &str = "To start again without its data, drop the database, create it again, \
    and run `hooksctl migrate`. With Compose, run `docker compose --profile tools down \
    --volumes`, then `docker compose up`. With `hooksctl dev`, run `rm -r \"$(realpath \
    .hooks/pg)\"`";

/// What a run has changed.
#[derive(Debug, Default)]
pub struct MigrationReport {
    pub applied: Vec<String>,
    pub raised_sequences: Vec<String>,
    pub warnings: Vec<String>,
}

/// Migrates the database to the newest schema. It is safe to run this repeatedly and concurrently.
pub(crate) async fn migrate(
    connection: &mut Connection,
    role_options: &RoleOptions,
    passwords: PasswordLookup<'_>,
) -> Result<MigrationReport> {
    connection
        .execute("select pg_advisory_lock($1)", &[&MIGRATION_LOCK])
        .await
        .map_err(readable)?;

    let mut report = MigrationReport::default();
    let result = migrate_locked(connection, role_options, passwords, &mut report).await;

    // An error is harmless here, because PostgreSQL releases the lock when a broken session ends.
    let _ = connection
        .execute("select pg_advisory_unlock($1)", &[&MIGRATION_LOCK])
        .await;

    if let Err(error) = result {
        // Changes of the roles have been committed, so the next run would not mention them.
        for warning in &report.warnings {
            eprintln!("warning: {warning}");
        }
        return Err(error);
    }
    Ok(report)
}

async fn migrate_locked(
    connection: &mut Connection,
    role_options: &RoleOptions,
    passwords: PasswordLookup<'_>,
    report: &mut MigrationReport,
) -> Result<()> {
    check_server(connection).await?;
    let roles = Roles::choose(connection, role_options).await?;
    check_rights(connection).await?;

    // Refuse before the roles change, because that could lock out the services that still run.
    if may_read_version(connection).await? {
        let version = newest_version(connection).await?;
        if conversion::OLD_VERSIONS.contains(&version) {
            conversion::check(connection, version).await?;
        }
    }

    let owner = match &roles {
        Some(roles) => {
            report.warnings = roles.create(connection, passwords).await?;
            roles.name("owner")
        }
        None => {
            let warning = "this installation has a single role: the tables belong to it, and \
                every service must connect as it";
            report.warnings.push(warning.to_owned());
            "current_user".to_owned()
        }
    };

    create_relay_schema(connection, &owner).await?;
    if roles.is_some() {
        connection
            .batch_execute(&format!("set role {owner}"))
            .await
            .map_err(readable)?;
    }

    let grants = roles.as_ref().map(Roles::grants);
    let missing = missing_migrations(connection).await?;
    let version = newest_version(connection).await?;
    if version > SCHEMA_VERSION {
        // This build's repeatable files would undo those of the newer build.
        let warning = "the database is from a newer build, so its functions, views and grants \
            stay as they are";
        report.warnings.push(warning.to_owned());
    } else if conversion::OLD_VERSIONS.contains(&version) {
        let migrations = embedded_migrations()?;
        let warnings = conversion::convert(connection, version, &migrations, grants).await?;
        report.warnings.extend(warnings);
        report.applied.push(CONVERSION.to_owned());
    } else {
        if (conversion::CONVERTED_VERSION..filters::TRANSLATED_SINCE).contains(&version) {
            let warning = transaction(connection, filters::keep_meanings(connection)).await?;
            report.warnings.extend(warning);
        }

        report.applied = repeatable::install_helpers(connection).await?;
        if !missing.is_empty() {
            report.applied.extend(run_migrations(connection).await?);
        }
        let files = repeatable::complete(connection, grants).await?;
        report.applied.extend(files);
    }

    ensure_database_id(connection).await.map_err(readable)?;
    report.raised_sequences = sequences::raise(connection).await?;
    connection
        .batch_execute("reset role")
        .await
        .map_err(readable)
}

/// Gives the database an id if it has none, as after a copy by logical replication
/// (docs/design/storage.md#restores).
async fn ensure_database_id(connection: &Connection) -> Result<(), tokio_postgres::Error> {
    let lacks_id = connection
        .row(query!(store::LACKS_DATABASE_ID))
        .await?
        .is_some();
    if lacks_id {
        connection.run(query!(store::NEW_DATABASE_ID)).await?;
    }
    Ok(())
}

/// Runs each missing migration in its own transaction, and returns their names.
async fn run_migrations(connection: &mut Connection) -> Result<Vec<String>> {
    let runner = runner()?;
    let run = connection
        .with_client(async |client| runner.run_async(client).await)
        .await
        .context("a migration failed; nothing of it was kept")?;
    Ok(run
        .applied_migrations()
        .iter()
        .map(Migration::to_string)
        .collect())
}

/// Whether the user can read the schema's version without first becoming a member of its owner.
async fn may_read_version(connection: &Connection) -> Result<bool> {
    let query = "select exists (
        select from pg_tables
        where schemaname = 'hooks_relay' and tablename = 'schema_versions'
            and pg_has_role(tableowner, 'usage'))";
    let row = connection.query_one(query, &[]).await.map_err(readable)?;
    Ok(row.get(0))
}

/// The version of the database's newest migration, or 0 if it has none.
async fn newest_version(connection: &Connection) -> Result<i32> {
    if !has_table(connection, "schema_versions").await? {
        return Ok(0);
    }

    let query = "select coalesce(max(version), 0) from hooks_relay.schema_versions";
    let row = connection.query_one(query, &[]).await.map_err(readable)?;
    Ok(row.get(0))
}

/// Fails if no migration can succeed in this database.
async fn check_server(connection: &Connection) -> Result<()> {
    let query =
        "select current_setting('server_version_num')::int, current_setting('server_version'),
        current_setting('server_encoding'), current_setting('transaction_read_only') = 'on'";
    let row = connection.query_one(query, &[]).await.map_err(readable)?;
    let version_number: i32 = row.get(0);
    let version: &str = row.get(1);
    let encoding: &str = row.get(2);
    let is_read_only: bool = row.get(3);

    let reason = if version_number < OLDEST_SERVER {
        format!("the server is PostgreSQL {version}, but hooks needs 15 or later; upgrade it")
    } else if encoding != "UTF8" && !has_table(connection, "schema_versions").await? {
        format!(
            "the database has the encoding {encoding}, but hooks needs UTF8; create another one \
             with `create database hooks encoding 'UTF8' locale 'C' template template0`"
        )
    } else if is_read_only {
        "the database takes no writes; point HOOKS_DATABASE_URL at the primary".to_owned()
    } else {
        return Ok(());
    };
    Err(CommandError::rejected(format!("{reason}. Nothing was changed")).into())
}

/// Whether `hooks_relay` has this table. Unlike `to_regclass`, this needs no rights on the schema.
async fn has_table(connection: &Connection, name: &str) -> Result<bool> {
    let query =
        "select exists (select from pg_tables where schemaname = 'hooks_relay' and tablename = $1)";
    let row = connection
        .query_one(query, &[&name])
        .await
        .map_err(readable)?;
    Ok(row.get(0))
}

/// Fails if the schema is missing and the user cannot create it.
async fn check_rights(connection: &Connection) -> Result<()> {
    let query = "select quote_ident(current_user), quote_ident(current_database()),
        to_regnamespace('hooks_relay') is not null
            or has_database_privilege(current_database(), 'create')";
    let row = connection.query_one(query, &[]).await.map_err(readable)?;
    let user: &str = row.get(0);
    let database: &str = row.get(1);
    let can_have_schema: bool = row.get(2);
    if can_have_schema {
        return Ok(());
    }

    Err(CommandError::rejected(format!(
        "{user} may not create the schema hooks_relay; let an administrator run `alter database \
         {database} owner to {user}`, or in that database `create schema hooks_relay \
         authorization {user}`. Nothing was changed"
    ))
    .into())
}

/// Creates the schema `hooks_relay`. If it already exists with another owner, because an
/// administrator has created it, grants `owner` all rights on it, with the grant option.
async fn create_relay_schema(connection: &Connection, owner: &str) -> Result<()> {
    // `create schema if not exists` needs the right to create schemas even if the schema exists.
    let create = format!(
        "do $$ begin
            if to_regnamespace('hooks_relay') is null then
                create schema hooks_relay authorization {owner};
            end if;
        end $$"
    );
    connection.batch_execute(&create).await.map_err(readable)?;

    let query = "select exists (
        select from pg_namespace, pg_roles
        where nspname = 'hooks_relay' and rolname = $1 and nspowner <> pg_roles.oid)";
    let row = connection
        .query_one(query, &[&owner])
        .await
        .map_err(readable)?;

    let has_other_owner: bool = row.get(0);
    if has_other_owner {
        let grant = format!("grant all on schema hooks_relay to {owner} with grant option");
        connection.batch_execute(&grant).await.map_err(readable)?;
    }
    Ok(())
}

/// The names of the migrations and repeatable files that the database still needs.
pub(crate) async fn pending(connection: &mut Connection) -> Result<Vec<String>> {
    let version = newest_version(connection).await?;
    if conversion::OLD_VERSIONS.contains(&version) {
        return Ok(vec![CONVERSION.to_owned()]);
    }

    let mut names = missing_migrations(connection).await?;
    if version > SCHEMA_VERSION {
        return Ok(names);
    }

    let has_checksums = has_table(connection, "repeatable_files").await?;
    for files in [HELPERS, DEFINITIONS] {
        let changed = if has_checksums {
            repeatable::changed_files(connection, files).await?
        } else {
            files.to_vec()
        };
        names.extend(changed.iter().map(|file| file.path.to_owned()));
    }

    // An earlier `migrate` may have been interrupted between its last migration and the grants.
    if names.is_empty() && check_schema(connection).await.map_err(readable)? != SchemaState::Fits {
        names.push("grants.sql".to_owned());
    }

    for sequence in sequences::lagging(connection).await? {
        names.push(format!(
            "the current value of the sequence {}",
            sequence.name
        ));
    }
    Ok(names)
}

/// Returns the names of the migrations that the database lacks.
///
/// Fails if a migration differs from the one that the database has applied. That should happen only
/// to unreleased migrations, because released ones are never edited.
async fn missing_migrations(connection: &mut Connection) -> Result<Vec<String>> {
    let applied = if has_table(connection, "migration_history").await? {
        let runner = runner()?;
        connection
            .with_client(async |client| runner.get_applied_migrations_async(client).await)
            .await
            .context("reading the history")?
    } else {
        Vec::new()
    };

    let mut missing = Vec::new();
    for embedded in embedded_migrations()? {
        let recorded = applied
            .iter()
            .find(|recorded| recorded.version() == embedded.version());
        match recorded {
            None => missing.push(embedded.to_string()),
            Some(recorded) if *recorded == embedded => {}
            // The database may be in production, so this must not suggest starting again.
            Some(_) if RELEASED.contains(&format!("{}.sql", embedded.name())) => {
                bail!(CommandError::rejected(format!(
                    "the released migration {embedded} differs between this program and the \
                     database; use an official build"
                )))
            }
            Some(_) => bail!(CommandError::rejected(format!(
                "the unreleased migration {embedded} has changed since this database got it. \
                 {START_AGAIN}"
            ))),
        }
    }
    Ok(missing)
}

fn runner() -> Result<Runner> {
    let mut runner = Runner::new(&embedded_migrations()?)
        .set_abort_divergent(true)
        .set_abort_missing(false);
    runner.set_migration_table_name(HISTORY_TABLE);
    Ok(runner)
}

fn embedded_migrations() -> Result<Vec<Migration>> {
    MIGRATIONS
        .iter()
        .map(|(name, sql)| parse_migration(name, sql))
        .collect()
}

/// Converts the file `0101_words` to a migration with the runner's name for it, `V101__words`.
fn parse_migration(name: &str, sql: &str) -> Result<Migration> {
    let (number, words) = name
        .split_once('_')
        .context("a migration is named NNNN_words")?;
    let number: u32 = number.parse().context("a migration is named NNNN_words")?;
    Migration::unapplied(&format!("V{number}__{words}"), sql).context("a migration's name")
}

/// Reads a role's password from `HOOKS_<ROLE>_PASSWORD` or `HOOKS_<ROLE>_PASSWORD_FILE`.
pub fn passwords_of_environment(role: &str) -> Result<Option<Secret>> {
    secret_variable(&password_variable(role))
}

/// Reads the variable `NAME`, or else the file that `NAME_FILE` names, without a final line break.
pub fn secret_variable(name: &str) -> Result<Option<Secret>> {
    if let Ok(text) = std::env::var(name)
        && !text.is_empty()
    {
        return Ok(Some(Secret::from(text)));
    }

    let Ok(path) = std::env::var(format!("{name}_FILE")) else {
        return Ok(None);
    };
    let text = secret_file::read_setting(&path).with_context(|| format!("{name}_FILE"))?;
    let text = text.expose_secret();
    if text.is_empty() {
        bail!("{name}_FILE names `{path}`, which is empty");
    }
    Ok(Some(Secret::from(text)))
}

/// Stores the first administrator's token if the environment contains one that is not stored yet.
pub(crate) async fn store_bootstrap_token(connection: &Connection) -> Result<bool> {
    let Some(token) = secret_variable("HOOKS_BOOTSTRAP_TOKEN")? else {
        return Ok(false);
    };
    if token.expose_secret().len() < MIN_BOOTSTRAP_TOKEN_BYTES {
        bail!(
            "HOOKS_BOOTSTRAP_TOKEN is shorter than {MIN_BOOTSTRAP_TOKEN_BYTES} characters; make \
             one with `openssl rand -hex 24`"
        );
    }

    let id = uuid::Uuid::new_v4();
    let secret_hash = hooks_core::secrets::token::hash(token.expose_secret());
    let inserted_rows = connection
        .run(query!(store::CREATE_BOOTSTRAP_TOKEN { id, secret_hash }))
        .await
        .map_err(readable)?;
    Ok(inserted_rows > 0)
}

/// Converts a database error to one that displays the server's message.
fn readable(error: tokio_postgres::Error) -> anyhow::Error {
    anyhow::anyhow!(describe(&error))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_migration_file_is_embedded() {
        let folder = concat!(env!("CARGO_MANIFEST_DIR"), "/../../migrations");
        let mut names: Vec<String> = std::fs::read_dir(folder)
            .expect("the folder")
            .filter_map(|entry| entry.ok()?.file_name().into_string().ok())
            .filter(|name| name.starts_with(|c: char| c.is_ascii_digit()))
            .map(|name| name.trim_end_matches(".sql").to_owned())
            .collect();
        names.sort();

        assert_eq!(
            names,
            MIGRATIONS
                .iter()
                .map(|(name, _)| (*name).to_owned())
                .collect::<Vec<_>>()
        );
    }

    #[test]
    fn newest_migration_is_the_schema_version() {
        let newest = embedded_migrations()
            .expect("names")
            .iter()
            .map(Migration::version)
            .max();

        assert_eq!(newest, Some(SCHEMA_VERSION));
    }
}
