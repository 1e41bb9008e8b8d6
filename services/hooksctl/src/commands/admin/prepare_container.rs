//! `hooksctl admin prepare-container`: what `deploy/all-in-one/start` does before it starts the
//! services. Errors name the variables of that image.

use crate::database::roles::RoleOptions;
use crate::database::{self, migrations, store};
use crate::whole_config::WholeConfig;
use anyhow::{Result, anyhow, bail, ensure};
use hooks_core::config::{self, Service};
use hooks_core::db::{Connection, ConnectionOptions, Target};
use hooks_core::query;
use hooks_core::secrets::sealed::{Keyring, Location};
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
    /// Start even if the keys decrypt no stored secret
    #[arg(long)]
    accept_new_key: bool,
    #[command(flatten)]
    roles: RoleOptions,
}

pub(crate) async fn run(args: Args) -> Result<()> {
    production::check().map_err(|error| anyhow!("{error}"))?;
    let keyring = database::keyring()
        .map_err(|error| anyhow!("{error}; set it to the output of `openssl rand -base64 32`"))?;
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
    if !args.accept_new_key && !keys_fit(&connection, &keyring).await? {
        bail!(
            "HOOKS_SECRET_KEYS does not decrypt the secrets in this database; set it to the \
             earlier key, or set HOOKS_ACCEPT_NEW_KEY=true if that key is lost"
        );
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

/// Whether the keys belong to this database. One secret is enough, so that a damaged row cannot
/// prevent the start.
async fn keys_fit(connection: &Connection, keyring: &Keyring) -> Result<bool> {
    let subscriptions = connection
        .rows(query!(store::SAMPLE_PUSH_SECRETS))
        .await
        .map_err(database::failed)?;
    if !subscriptions.is_empty() {
        return Ok(subscriptions.iter().any(|row| {
            let location = Location {
                row: row.get("id"),
                column: "secret",
            };
            keyring.open(row.get("secret"), location).is_ok()
        }));
    }

    // Decrypting a source's secret needs its whole definition, so only the key's id is compared.
    let sources = connection
        .rows(query!(store::SAMPLE_SOURCE_SECRETS))
        .await
        .map_err(database::failed)?;
    let has_key = sources
        .iter()
        .any(|row| keyring.has_key_of(row.get("secret")));
    Ok(sources.is_empty() || has_key)
}
