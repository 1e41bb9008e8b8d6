//! Commands for *captured* secrets, which a provider such as Notion sends in a handshake. A
//! captured secret is shown only once, and is replaced only if an operator allows it.

use crate::args::Global;
use crate::database::{self, store};
use crate::error::CommandError;
use crate::output::{hooksctl, line, note, rfc3339};
use anyhow::Result;
use hooks_core::ExposeSecret as _;
use hooks_core::secrets::sealed::SecretLocation;
use hooks_inspector_domain::store::audit::Actor;
use hooks_inspector_domain::store::captured;
use hooks_postgres::{Connection, ConnectionOptions, query};
use serde_json::json;
use time::OffsetDateTime;

#[derive(Debug, clap::Args)]
pub struct SourceArg {
    /// Source whose secret to print
    source: String,
}

/// Allows the next handshake to set or replace the secret.
pub(crate) async fn accept_secret(global: &Global, source: &str) -> Result<()> {
    let connection = connection().await?;
    let actor = Actor::named("hooksctl sources set-secret");
    let until = captured::accept_secret(&connection, &actor, source)
        .await
        .map_err(database::statement_error)?
        .ok_or_else(|| no_handshake(source))?;

    let until = rfc3339(until);
    if global.json {
        return line(&json!({"source": source, "renewable_until": until}).to_string());
    }
    note(&format!(
        "the next handshake of {source} sets its secret, until {until}; ingest knows within five \
         seconds. A current secret stays valid until then"
    ));
    Ok(())
}

/// Prints the secret, once, because some providers ask the user to paste it into their settings.
pub(crate) async fn show(global: &Global, SourceArg { source }: &SourceArg) -> Result<()> {
    let keyring = database::keyring()?;
    let connection = connection().await?;

    let row = connection
        .row(query!(store::CAPTURED_SECRET { source }))
        .await
        .map_err(database::statement_error)?;
    let row = row.ok_or_else(|| none_captured(source))?;
    if let Some(shown_at) = row.get::<_, Option<OffsetDateTime>>("shown_at") {
        return Err(shown_before(source, Some(shown_at)).into());
    }

    let secret = keyring
        .open(row.get("sealed"), SecretLocation::captured(source))
        .map_err(|error| {
            CommandError::failed(format!(
                "the secret of {source} cannot be opened: {error}; ingest's keys must be in \
                 HOOKS_SECRET_KEYS"
            ))
        })?;

    // Write the audit entry first, so that no secret is shown without a record.
    let captured_at: OffsetDateTime = row.get("captured_at");
    let inserted_rows = connection
        .run(query!(store::RECORD_SECRET_SHOWN {
            source,
            captured_at
        }))
        .await
        .map_err(database::statement_error)?;
    if inserted_rows == 0 {
        return Err(shown_before(source, None).into());
    }

    let captured = rfc3339(captured_at);
    if global.json {
        let object =
            json!({"source": source, "secret": secret.expose_secret(), "captured_at": captured});
        return line(&object.to_string());
    }
    note(&format!(
        "the secret of {source}, handed over at {captured}; it is shown this once:"
    ));
    line(secret.expose_secret())
}

/// Connects to the database, and checks that it has this build's schema.
pub(crate) async fn connection() -> Result<Connection> {
    database::connect_checked(ConnectionOptions::service("hooksctl sources")).await
}

fn none_captured(source: &str) -> CommandError {
    CommandError::not_found(format!(
        "no provider has handed over a secret for `{source}`: if its scheme does that, allow the \
         handshake with `{}`; change any other secret with `{}` or in hooks.yaml",
        hooksctl!("sources set-secret --from-provider {source}"),
        hooksctl!("sources set-secret")
    ))
}

fn no_handshake(source: &str) -> CommandError {
    CommandError::not_found(format!(
        "ingest knows no source `{source}` that gets its secret in a handshake; change any other \
         secret with `{}` or in hooks.yaml",
        hooksctl!("sources set-secret")
    ))
}

fn shown_before(source: &str, at: Option<OffsetDateTime>) -> CommandError {
    let when = match at {
        Some(at) => format!("at {}", rfc3339(at)),
        None => "a moment ago".to_owned(),
    };

    CommandError::rejected(format!(
        "the secret of {source} was shown {when} (see `{}`) and is shown only once; if it is lost, \
         `{}` lets the provider hand over another",
        hooksctl!("audit list"),
        hooksctl!("sources set-secret --from-provider {source}")
    ))
}
