//! `hooksctl admin prepare-container`: checks the settings of the all-in-one image and migrates its
//! database. `deploy/all-in-one/start` runs this before it starts the services.
//!
//! The *built-in file* is the hooks.yaml that comes with the image. It takes its settings from
//! environment variables, so errors name those variables.

use crate::database::roles::RoleOptions;
use crate::database::{self, migrations, store};
use crate::whole_config::WholeConfig;
use anyhow::{Context as _, Result, anyhow, bail, ensure};
use hooks_core::config::{self, Config, Retention, Service};
use hooks_core::secrets::sealed::Keyring;
use hooks_core::service::key_check::{self, NeededSecrets};
use hooks_core::service::production;
use hooks_http1::destination::Policy;
use hooks_input::limited::Limit;
use hooks_input::period;
use hooks_inspector_api::config::parse_heartbeat_url;
use hooks_postgres::{Connection, ConnectionOptions, DatabaseTarget, query};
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
    let file_text = Limit::SETTINGS
        .read_text(&args.file)
        .with_context(|| format!("{} cannot be read", args.file.display()))?;
    check_variables(&file_text)?;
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

/// Reads an environment variable. As in hooks.yaml, an empty value counts as not set.
fn variable(name: &str) -> Option<String> {
    std::env::var(name).ok().filter(|value| !value.is_empty())
}

/// Whether a line of the file that is not a comment refers to the variable.
fn uses_variable(file_text: &str, name: &str) -> bool {
    let references = [format!("${{{name}}}"), format!("${{{name}:-")];
    let mut lines = file_text
        .lines()
        .filter(|line| !line.trim_start().starts_with('#'));
    lines.any(|line| references.iter().any(|text| line.contains(text)))
}

/// Checks the optional variables of the built-in file before the file is loaded, so that an error
/// names the variable that the user has set, and not a key of hooks.yaml.
fn check_variables(file_text: &str) -> Result<()> {
    let check = |name: &str, is_valid: fn(&str) -> bool, expected: &str| {
        let Some(value) = variable(name) else {
            return Ok(());
        };
        ensure!(
            uses_variable(file_text, name),
            "{name} is set, but your hooks.yaml doesn't use it; remove the variable, or write \
             ${{{name}}} in the file"
        );
        ensure!(is_valid(&value), "set {name} to {expected}");
        Ok(())
    };

    check(
        "HOOKS_RETENTION",
        // Like every service, the container starts with an ambiguous period, and deletes nothing.
        |text| Retention::parse(text).is_ok() || period::is_ambiguous(text),
        "a duration such as 90d or 6mo, or to forever",
    )?;
    check(
        "HOOKS_HEARTBEAT_URL",
        |text| parse_heartbeat_url(text).is_ok(),
        "a URL that begins with https:// or http://",
    )?;
    check(
        "HOOKS_ALLOW_DESTINATIONS",
        |text| Policy::parse(text).is_ok(),
        "private, or to ranges with commas between them, such as 10.0.0.0/8,fd00::/8",
    )
}

async fn connect(config: &WholeConfig) -> Result<Connection> {
    const ADVICE: &str =
        "set DATABASE_URL to your database, such as postgres://user:password@host:5432/hooks";

    let target = DatabaseTarget::parse(&config.database_url)
        .map_err(|error| anyhow!("{error}; {ADVICE}"))?;
    let options = ConnectionOptions::without_limits("hooksctl migrate");
    database::connect_to(&target, options)
        .await
        .map_err(|error| anyhow!("{error}; {ADVICE}"))
}

/// Fails if the services may open more connections than their database role allows. Without this
/// check, the problem would only appear under load.
async fn check_connection_limit(connection: &Connection, config: &WholeConfig) -> Result<()> {
    let needed = config.ingest.max_connections
        + config.subscribe.max_connections
        + config.push.max_connections
        + config.inspector.max_connections;

    let row = connection
        .row(query!(store::OWN_CONNECTION_LIMIT))
        .await
        .map_err(database::statement_error)?;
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

/// Records that the built-in file is in use. Fails if the database has been used with a custom
/// hooks.yaml.
async fn record_built_in_file(connection: &Connection, config_hash: &str) -> Result<()> {
    let query = query!(store::RECORD_BUILT_IN_FILE { config_hash });
    let recorded_rows = connection
        .run(query)
        .await
        .map_err(database::statement_error)?;

    ensure!(
        recorded_rows > 0,
        "this database was run with another hooks.yaml, and the built-in one could delete its \
         data; supply that file as /etc/hooks/hooks.yaml, or set HOOKS_CONFIG to its path"
    );
    Ok(())
}

/// Fails if the encryption keys can't decrypt the stored secrets, which would keep a service from
/// becoming ready. Failing here makes a hosting platform keep the old container running.
async fn check_keys(connection: &Connection, keyring: &Keyring, config: &Config) -> Result<()> {
    for needed in [
        NeededSecrets::OfSubscriptions,
        NeededSecrets::of_sources(config),
    ] {
        let wrong_keys = key_check::find_wrong_keys(connection, Some(keyring), &needed)
            .await
            .map_err(database::statement_error)?;
        if let Some(wrong_keys) = wrong_keys {
            return Err(wrong_keys.into());
        }
    }
    Ok(())
}
