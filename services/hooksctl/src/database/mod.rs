//! Connects to the database and explains its errors.

mod conversion;
mod filters;
pub mod migrations;
mod repeatable;
pub mod restore;
pub mod roles;
pub mod sequences;
pub mod sources;
pub mod store;

use crate::discovery::DevFolder;
use crate::error::CommandError;
use crate::output::{Hint, hooksctl, with_commands};
use crate::platform::non_empty_variable;
use anyhow::Result;
use hooks_core::Secret;
use hooks_core::db::{SchemaState, check_schema};
use hooks_core::secrets::sealed::{KEYS_FILE_VARIABLE, KEYS_VARIABLE, Keyring};
use hooks_postgres::{
    Connection, ConnectionOptions, DatabaseTarget, FailureKind, connect as open, describe,
    failure_kind,
};
use std::path::PathBuf;

/// The database URL from `HOOKS_DATABASE_URL`, or that of the database that `hooksctl dev` runs in
/// this folder.
pub fn url() -> Option<Secret> {
    match non_empty_variable("HOOKS_DATABASE_URL") {
        Some(url) => Some(Secret::from(url)),
        None => DevFolder::find()?.database_url(),
    }
}

/// The keys that encrypt secrets in the database that [`url()`] names. Uses the keys of `hooksctl
/// dev` only if the environment sets no keys and names no other database.
pub fn keyring() -> Result<Keyring> {
    let dev_keys = dev_keys_file();
    Keyring::required(&|name: &str| match &dev_keys {
        Some(path) if name == KEYS_FILE_VARIABLE => Some(path.display().to_string()),
        _ => non_empty_variable(name),
    })
    .map_err(|error| CommandError::usage(error.message).into())
}

/// Returns the file with the keys of `hooksctl dev`, if those keys apply.
fn dev_keys_file() -> Option<PathBuf> {
    let folder = DevFolder::find()?;

    let has_keys = [KEYS_VARIABLE, KEYS_FILE_VARIABLE]
        .iter()
        .any(|name| non_empty_variable(name).is_some());
    if has_keys {
        return None;
    }
    if let Some(url) = non_empty_variable("HOOKS_DATABASE_URL")
        && !folder.uses_database(&url)
    {
        return None;
    }

    folder.secret_keys_file()
}

/// Parses the database's URL. If there is none, the error says how to set it.
pub fn target() -> Result<DatabaseTarget> {
    let Some(url) = url() else {
        if DevFolder::find().is_some() {
            return Err(database_not_running().into());
        }
        let message = "HOOKS_DATABASE_URL is not set; set it to the database, such as \
            postgres://user:password@localhost:5432/hooks";
        return Err(CommandError::usage(message).into());
    };

    DatabaseTarget::parse(&url)
        .map_err(|error| CommandError::usage(format!("HOOKS_DATABASE_URL: {error}")).into())
}

pub(crate) async fn connect(options: ConnectionOptions) -> Result<Connection> {
    connect_to(&target()?, options).await
}

pub(crate) async fn connect_to(
    target: &DatabaseTarget,
    options: ConnectionOptions,
) -> Result<Connection> {
    let address = target.describe();
    open(target, &options).await.map_err(|error| {
        let message = format!("the database at {address} cannot be used: {error}");
        CommandError::unreachable(message).into()
    })
}

/// Connects, and fails unless this build supports the database's schema.
pub(crate) async fn connect_checked(options: ConnectionOptions) -> Result<Connection> {
    let connection = connect(options).await?;
    match check_schema(&connection).await.map_err(statement_error)? {
        SchemaState::Fits => Ok(connection),
        state => {
            let message = state.problem(hooksctl!("migrate")).unwrap_or_default();
            Err(CommandError::failed(message).into())
        }
    }
}

/// Turns the error of a statement into one with the right exit code.
pub fn statement_error(error: tokio_postgres::Error) -> anyhow::Error {
    let cause = describe(&error);
    let command_error = match failure_kind(&error) {
        FailureKind::Lost => {
            CommandError::unreachable(format!("the connection to the database was lost: {cause}"))
        }
        FailureKind::ReadOnly => CommandError::failed(
            "the database takes no writes: it is a standby; point HOOKS_DATABASE_URL at the \
             primary",
        ),
        _ => CommandError::failed(format!("the database rejects the statement: {cause}")),
    };
    command_error.into()
}

/// The error if the database of `hooksctl dev` does not run.
fn database_not_running() -> CommandError {
    let another = Hint::verbatim(format!(
        "HOOKS_DATABASE_URL=postgres://… {}",
        Hint::rerun_elsewhere("")
    ));
    let commands = [
        ("start it", &Hint::start_relay()),
        ("or use another", &another),
    ];
    CommandError::unreachable(with_commands("the relay is not running", &commands))
}
