//! `hooksctl migrate`: migrates the database to the newest schema. `--check` changes nothing.

use crate::database;
use crate::database::migrations;
use crate::database::roles::RoleOptions;
use crate::error::CommandError;
use crate::output::hooksctl;
use anyhow::Result;
use hooks_postgres::{Connection, ConnectionOptions};

/// Migrate the database to the newest schema
///
/// Talks to the database.
#[derive(Debug, clap::Args)]
pub struct Args {
    /// Only list missing migrations
    ///
    /// Exits with 1 if there are any.
    #[arg(long)]
    check: bool,
    #[command(flatten)]
    roles: RoleOptions,
}

pub(crate) async fn run(args: Args) -> Result<()> {
    // The passwords and the token come from the environment. In production they must not be the
    // shipped defaults.
    hooks_core::service::production::check()
        .map_err(|error| CommandError::rejected(error.to_string()))?;

    let mut connection =
        database::connect(ConnectionOptions::without_limits("hooksctl migrate")).await?;
    if args.check {
        return check(&mut connection).await;
    }

    let outcome = migrations::migrate(
        &mut connection,
        &args.roles,
        &migrations::passwords_of_environment,
    )
    .await?;

    for warning in &outcome.warnings {
        eprintln!("warning: {warning}");
    }
    for name in &outcome.applied {
        println!("applied {name}");
    }
    for name in &outcome.raised_sequences {
        println!("raised the sequence {name}");
    }

    if migrations::store_bootstrap_token(&connection).await? {
        println!("stored the bootstrap token");
    }
    println!("the schema is up to date");
    Ok(())
}

/// Lists the missing migrations, and fails if there are any.
async fn check(connection: &mut Connection) -> Result<()> {
    let pending = migrations::pending(connection).await?;
    if pending.is_empty() {
        println!("the schema is up to date");
        return Ok(());
    }

    for name in &pending {
        println!("missing: {name}");
    }
    let message = format!(
        "the schema is not up to date; run `{}`",
        hooksctl!("migrate")
    );
    Err(CommandError::failed(message).into())
}
