//! `hooksctl admin install-outbox`: lets applications publish events in their own transactions.

use crate::database;
use crate::database::migrations;
use crate::error::CommandError;
use crate::output::note;
use anyhow::Result;
use hooks_core::Secret;
use hooks_core::db::{ConnectionOptions, Target};

/// Create or update the outbox in an application's database
///
/// The outbox is the schema `hooks`. Applications publish with `select hooks.publish(…)`. Ingest
/// moves the events to the relay if `outboxes` in hooks.yaml names the database. The command is
/// safe to repeat.
///
/// Talks to the application's database.
#[derive(Debug, clap::Args)]
pub struct Args {
    /// The database, as a role that may create a schema
    ///
    /// Other users of this machine can read command lines, so prefer HOOKS_OUTBOX_DATABASE_URL for
    /// a URL with a password.
    #[arg(
        long,
        env = "HOOKS_OUTBOX_DATABASE_URL",
        hide_env = true,
        hide_env_values = true,
        value_name = "URL"
    )]
    database: Secret,
    /// Role as which ingest connects, if it is another one
    #[arg(long, value_name = "ROLE")]
    mover: Option<String>,
}

pub(crate) async fn run(args: Args) -> Result<()> {
    let target = Target::parse(&args.database)
        .map_err(|error| CommandError::usage(format!("--database: {error}")))?;
    let options = ConnectionOptions::service("hooksctl admin install-outbox");
    let connection = database::connect_to(&target, options).await?;

    migrations::install_outbox(&connection, args.mover.as_deref()).await?;
    for name in database::sequences::raise(&connection).await? {
        note(&format!("Raised the sequence {name}"));
    }

    note(&format!(
        "The schema `hooks` is ready in {}",
        target.describe()
    ));
    Ok(())
}
