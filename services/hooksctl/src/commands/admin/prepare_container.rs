//! `hooksctl admin prepare-container`: what `deploy/all-in-one/start` does before it starts the
//! services. Errors name the variables of that image.

use crate::database::roles::RoleOptions;
use crate::database::{self, migrations, store};
use crate::whole_config::WholeConfig;
use anyhow::{Result, anyhow, bail, ensure};
use hooks_core::config::{self, Config, Service};
use hooks_core::db::{Connection, ConnectionOptions, Target};
use hooks_core::query;
use hooks_core::secrets::key_check::{self, NeededSecrets};
use hooks_core::secrets::sealed::Keyring;
use hooks_core::service::production;
use std::path::PathBuf;

/// Check the settings of the all-in-one image, and migrate its database
///
/// Talks to the database.
#[derive(Debug, clap::Args)]
pub struct Args {
    /// Configuration file of the services
    file: PathBuf,
    /// The file is the image's own
    #[arg(long)]
    built_in: bool,
    #[command(flatten)]
    roles: RoleOptions,
}

pub(crate) async fn run(args: Args) -> Result<()> {
    production::check().map_err(|error| anyhow!("{error}"))?;
    let keyring = database::keyring()
        .map_err(|error| anyhow!("{error}; set it to the output of `openssl rand -base64 32`"))?;
    let accepts_new_key = key_check::accepts_new_key(&|name| std::env::var(name).ok())
        .map_err(|error| anyhow!("{error}"))?;
    let config: WholeConfig = config::load(&args.file, Service::Hooksctl)?;
    config
        .ingest
        .max_body_size(&|name| std::env::var(name).ok())?;

    let mut connection = connect(&config).await?;
    check_connection_limit(&connection, &config).await?;

    let passwords = &migrations::passwords_of_environment;
    let report = migrations::migrate(&mut connection, &args.roles, passwords).await?;
    for warning in &report.warnings {
        println!("note: {warning}");
    }
    for name in &report.applied {
        println!("applied {name}");
    }

    if args.built_in {
        record_built_in_file(&connection, &config.hash).await?;
    }
    if !accepts_new_key {
        check_keys(&connection, &keyring, &config).await?;
    }

    migrations::store_bootstrap_token(&connection).await?;
    Ok(())
}

async fn connect(config: &WholeConfig) -> Result<Connection> {
    const ADVICE: &str =
        "set DATABASE_URL to your database, such as postgres://user:password@host:5432/hooks";

    let target =
        Target::parse(&config.database_url).map_err(|error| anyhow!("{error}; {ADVICE}"))?;
    let options = ConnectionOptions::without_limits("hooksctl migrate");
    database::connect_to(&target, options)
        .await
        .map_err(|error| anyhow!("{error}; {ADVICE}"))
}

/// Fails if the services may open more connections than their role has. That would otherwise show
/// only under load.
async fn check_connection_limit(connection: &Connection, config: &WholeConfig) -> Result<()> {
    let needed = config.ingest.max_connections
        + config.subscribe.max_connections
        + config.push.max_connections
        + config.inspector.max_connections;

    let row = connection
        .row(query!(store::OWN_CONNECTION_LIMIT))
        .await
        .map_err(database::failed)?;
    let limit: Option<i64> = row.and_then(|row| row.get("connections"));

    if let Some(limit) = limit
        && limit < i64::from(needed)
    {
        bail!(
            "the role of DATABASE_URL may open {limit} connections, but the services need \
             {needed}; set a higher limit, or lower `max_connections` in hooks.yaml"
        );
    }
    Ok(())
}

/// Records the built-in file, and fails if the database was run with another one.
async fn record_built_in_file(connection: &Connection, config_hash: &str) -> Result<()> {
    let query = query!(store::RECORD_BUILT_IN_FILE { config_hash });
    let recorded_rows = connection.run(query).await.map_err(database::failed)?;

    ensure!(
        recorded_rows > 0,
        "this database was run with another hooks.yaml, and the built-in one could delete its \
         data; supply that file as /etc/hooks/hooks.yaml, or set HOOKS_CONFIG to its path"
    );
    Ok(())
}

/// Fails if a service would not become ready with these keys. A platform then keeps the old
/// container.
async fn check_keys(connection: &Connection, keyring: &Keyring, config: &Config) -> Result<()> {
    for needed in [
        NeededSecrets::OfSubscriptions,
        NeededSecrets::of_sources(config),
    ] {
        let wrong_keys = key_check::find_wrong_keys(connection, Some(keyring), &needed)
            .await
            .map_err(database::failed)?;
        if let Some(wrong_keys) = wrong_keys {
            return Err(wrong_keys.into());
        }
    }
    Ok(())
}
