//! Manages tokens directly in the database, for an operator who has no token for the inspector yet.
//! As in the inspector, each change is committed together with its audit entry.

use crate::database::{self, store};
use crate::error::CommandError;
use anyhow::{Context, Result};
use hooks_core::ExposeSecret as _;
use hooks_core::db::notify_or_log;
use hooks_core::secrets::token;
use hooks_inspector_api::TokenKind;
use hooks_inspector_api::accounts::{CreatedToken, NewToken, Token};
use hooks_inspector_api::audit::AuditAction;
use hooks_inspector_domain::store::audit::{self, Actor, AuditEntry};
use hooks_postgres::{Connection, ConnectionOptions, query, transaction};
use hooks_verify::Locations;
use serde_json::json;
use uuid::Uuid;

async fn open() -> Result<Connection> {
    database::connect_checked(ConnectionOptions::service("hooksctl tokens")).await
}

/// Writes an audit entry. Its actor is the database role, because no user is signed in.
async fn record(connection: &Connection, entry: AuditEntry) -> Result<(), tokio_postgres::Error> {
    let role: String = connection
        .row(query!(store::SESSION_USER))
        .await?
        .map(|row| row.get("name"))
        .unwrap_or_default();

    let name = format!("hooksctl as {role}");
    audit::record(connection, &Actor::named(&name), entry).await
}

/// Creates a token. `request` must have passed [`NewToken::validated`].
pub(crate) async fn create(request: &NewToken) -> Result<CreatedToken> {
    let connection = open().await?;
    let NewToken {
        name,
        scopes,
        kind,
        expires_in_seconds,
    } = request;

    let id = Uuid::new_v4();
    let secret = token::mint();
    let hash = token::hash(secret.expose_secret());
    let kind = kind.unwrap_or(TokenKind::Listener);
    let lifetime = expires_in_seconds.map(|seconds| seconds as f64);

    let sources = connection
        .rows(query!(store::SOURCE_CREDENTIALS { scopes }))
        .await
        .map_err(database::statement_error)?;

    let insertion = transaction(&connection, async {
        let tokens: Vec<Token> = connection
            .list(query!(store::CREATE_TOKEN {
                id,
                name,
                kind,
                scopes,
                secret_hash: hash,
                lifetime_seconds: lifetime
            }))
            .await?;

        let details = json!({"name": name, "kind": kind, "scopes": scopes, "owner_user_id": null});
        let entry =
            AuditEntry::new(AuditAction::TokenCreate, format!("token:{id}")).details(details);
        record(&connection, entry).await?;
        Ok::<_, tokio_postgres::Error>(tokens)
    });
    let token = insertion
        .await
        .map_err(database::statement_error)?
        .pop()
        .context("the database has not returned the token")?;

    let mut credential_in_body = Vec::new();
    for row in &sources {
        let source: String = row.get("name");
        let locations = Locations {
            credentials: row.get("credentials"),
            ..Locations::default()
        };
        if locations.has_credential_in_body() && token.sources_to_warn_of().contains(&source) {
            credential_in_body.push(source);
        }
    }

    let plaintext = secret.expose_secret().to_owned();
    Ok(CreatedToken {
        token,
        plaintext,
        unknown_sources: Vec::new(),
        credential_in_body,
    })
}

/// Lists the tokens, newest first. `include_inactive` adds the revoked and expired ones.
pub(crate) async fn list(include_inactive: bool) -> Result<Vec<Token>> {
    open()
        .await?
        .list(query!(store::LIST_TOKENS { include_inactive }))
        .await
        .map_err(database::statement_error)
}

pub(crate) async fn find(id: Uuid) -> Result<Token> {
    let include_inactive = true;
    list(include_inactive)
        .await?
        .into_iter()
        .find(|token| token.id == id)
        .ok_or_else(|| no_such_token(id).into())
}

fn no_such_token(id: Uuid) -> CommandError {
    CommandError::not_found(format!("there is no token with the id {id}"))
}

/// Revokes a token, and returns its name.
pub(crate) async fn revoke(id: Uuid) -> Result<String> {
    let connection = open().await?;

    let revocation = transaction(&connection, async {
        let row = connection.row(query!(store::REVOKE_TOKEN { id })).await?;
        if row.as_ref().is_some_and(|row| row.get("is_changed")) {
            let entry = AuditEntry::new(AuditAction::TokenRevoke, format!("token:{id}"));
            record(&connection, entry).await?;
        }
        Ok::<_, tokio_postgres::Error>(row)
    });
    let row = revocation.await.map_err(database::statement_error)?;
    let row = row.ok_or_else(|| no_such_token(id))?;

    notify_or_log(&connection, "!tokens").await;
    Ok(row.get("name"))
}
