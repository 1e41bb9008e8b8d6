//! Migrates the development database, and stores the tokens from the folder `.hooks` in it.

use super::console::Console;
use super::secrets::{Passwords, Tokens};
use crate::database::roles::RoleOptions;
use crate::database::{connect, connect_to, migrations, statement_error, store};
use crate::discovery::DevFolder;
use anyhow::Result;
use hooks_core::config::SYSTEM_SOURCE;
use hooks_core::secrets::token::{self, ADMIN_SCOPE, CREDENTIALS_SCOPE};
use hooks_core::{ExposeSecret as _, Secret};
use hooks_inspector_api::TokenKind;
use hooks_inspector_api::dev::{ADMIN_TOKEN, LISTENER_TOKEN};
use hooks_postgres::{Connection, ConnectionOptions, DatabaseTarget, query};
use uuid::Uuid;

/// Migrates the schema. `passwords` is given if `dev` runs the database itself. In any other
/// database, a role's password is set only if the environment provides it.
pub(crate) async fn migrate(
    url: &Secret,
    passwords: Option<&Passwords>,
    console: Console,
) -> Result<()> {
    let mut connection = open(url).await?;
    let password_for = |role: &str| password_of(role, passwords);
    let role_options = if passwords.is_some() {
        RoleOptions::default()
    } else {
        RoleOptions::from_env()?
    };
    let report = migrations::migrate(&mut connection, &role_options, &password_for).await?;

    for warning in report.warnings {
        console.warn(&warning);
    }
    for name in report.applied {
        console.show_step(&format!("migrated the database: {name}"));
    }
    Ok(())
}

fn password_of(role: &str, passwords: Option<&Passwords>) -> Result<Option<Secret>> {
    match passwords {
        Some(passwords) => Ok(passwords.get(role).cloned()),
        None => migrations::passwords_of_environment(role),
    }
}

/// Stores the tokens of `.hooks/tokens` in the database. The listener token and the publish token
/// get all sources as their scopes.
pub(crate) async fn store_tokens(url: &Secret, tokens: &Tokens, sources: &[String]) -> Result<()> {
    let connection = open(url).await?;

    let mut listener_scopes: Vec<String> = sources.to_vec();
    listener_scopes.extend([SYSTEM_SOURCE, CREDENTIALS_SCOPE].map(str::to_owned));
    store_token(
        &connection,
        LISTENER_TOKEN,
        TokenKind::Listener,
        &listener_scopes,
        &tokens.listener,
    )
    .await?;

    store_token(
        &connection,
        "dev publish",
        TokenKind::Publish,
        sources,
        &tokens.publish,
    )
    .await?;

    store_token(
        &connection,
        ADMIN_TOKEN,
        TokenKind::Pat,
        &[ADMIN_SCOPE.to_owned()],
        &tokens.admin,
    )
    .await?;

    add_managed_scopes(&connection, &[&tokens.listener, &tokens.publish]).await
}

/// Adds new managed sources to the scopes of the folder's tokens.
///
/// The connection stays in `cached_connection` for the next call, unless there is an error.
pub(crate) async fn follow_sources(
    cached_connection: &mut Option<Connection>,
    url: &Secret,
    tokens: &Tokens,
) -> Result<()> {
    let connection = match cached_connection.take() {
        Some(connection) => connection,
        None => open(url).await?,
    };

    add_managed_scopes(&connection, &[&tokens.listener, &tokens.publish]).await?;
    *cached_connection = Some(connection);
    Ok(())
}

/// Adds new managed sources to the scopes of the folder's publish token, at once instead of at the
/// next check by `dev`.
pub(crate) async fn update_publish_token(folder: &DevFolder) -> Result<()> {
    let Some(url) = folder.database_url() else {
        return Ok(());
    };
    let Some(token) = folder.token("publish") else {
        return Ok(());
    };

    add_managed_scopes(&open(&url).await?, &[&token]).await
}

async fn add_managed_scopes(connection: &Connection, tokens: &[&Secret]) -> Result<()> {
    let secret_hashes: Vec<Vec<u8>> = tokens
        .iter()
        .map(|token| token::hash(token.expose_secret()))
        .collect();
    connection
        .run(query!(store::ADD_MANAGED_SCOPES { secret_hashes }))
        .await
        .map(drop)
        .map_err(statement_error)
}

/// Stores a token that publishes to one source, for Compose in development. The token is derived
/// from the administrator's token, so that it is the same in every run.
pub(crate) async fn publish_token(admin: &Secret, source: &str) -> Result<Secret> {
    let connection = connect(ConnectionOptions::service("hooksctl publish")).await?;
    let token_bytes = token::hash(&format!("publish {source} {}", admin.expose_secret()));
    let token = Secret::from(format!("hk_{}", hex::encode(token_bytes)));

    store_token(
        &connection,
        "dev publish",
        TokenKind::Publish,
        &[source.to_owned()],
        &token,
    )
    .await?;
    Ok(token)
}

async fn store_token(
    connection: &Connection,
    name: &str,
    kind: TokenKind,
    scopes: &[String],
    token: &Secret,
) -> Result<()> {
    connection
        .run(query!(store::UPSERT_DEV_TOKEN {
            id: Uuid::new_v4(),
            name,
            kind: kind.as_str(),
            scopes,
            secret_hash: token::hash(token.expose_secret())
        }))
        .await
        .map_err(statement_error)?;
    Ok(())
}

/// Asks the PostgreSQL server for its major version.
pub(crate) async fn major_version(url: &Secret) -> Result<u32> {
    let row = open(url)
        .await?
        .query_one("select current_setting('server_version_num')::int", &[])
        .await
        .map_err(statement_error)?;

    // Version 15.6 has the number 150006.
    let version_number: i32 = row.get(0);
    Ok(version_number.unsigned_abs() / 10_000)
}

async fn open(url: &Secret) -> Result<Connection> {
    connect_to(
        &DatabaseTarget::parse(url)?,
        ConnectionOptions::without_limits("hooksctl dev"),
    )
    .await
}
