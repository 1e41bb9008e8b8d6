//! `hooksctl admin reencrypt`: changes the key that encrypts secrets in the database.
//!
//! To *reseal* a secret is to decrypt it, and to encrypt it again with the first key of
//! `HOOKS_SECRET_KEYS`, which is the new key.

use crate::args::Global;
use crate::database::{self, store};
use crate::error::CommandError;
use crate::output::fields::json_line;
use crate::output::{hooksctl, note};
use anyhow::Result;
use hooks_core::secrets::sealed::{Keyring, OpenError, SecretLocation};
use hooks_core::sources::{SecretBinding, SecretField};
use hooks_postgres::{Connection, ConnectionOptions, FromRow, query};
use hooks_push_api::encrypted_settings;
use serde::Serialize;

/// The result for `--json`.
#[derive(Serialize)]
struct ResultJson {
    reencrypted: u64,
}

pub(crate) async fn run(global: &Global) -> Result<()> {
    let keyring = database::keyring()?;
    let options = ConnectionOptions::without_limits("hooksctl admin reencrypt");
    let connection = database::connect_checked(options).await?;

    let subscriptions = reseal_subscriptions(&connection, &keyring).await?;
    let sources = reseal_sources(&connection, &keyring).await?;
    let count = subscriptions + sources;

    if global.json {
        return json_line(&ResultJson { reencrypted: count });
    }
    note(&format!(
        "{count} encrypted again; all secrets use the first key now"
    ));
    Ok(())
}

/// Encrypts the signing secrets and settings of subscriptions with the first key. Returns how many
/// subscriptions changed.
async fn reseal_subscriptions(connection: &Connection, keyring: &Keyring) -> Result<u64> {
    let rows = connection
        .rows(query!(store::SUBSCRIPTION_SECRETS))
        .await
        .map_err(database::statement_error)?;

    let mut count = 0;
    for row in rows {
        let id: &str = row.get("id");
        let old_secret: Option<&[u8]> = row.get("secret");
        let old_previous_secret: Option<&[u8]> = row.get("previous_secret");
        let old_settings: Option<&[u8]> = row.get(encrypted_settings::COLUMN);
        let old_older_secrets: Vec<Option<&[u8]>> = row.get("older_secrets");
        if !any_is_outdated(keyring, &[old_secret, old_previous_secret, old_settings])
            && !any_is_outdated(keyring, &old_older_secrets)
        {
            continue;
        }

        let location = |column| SecretLocation { row: id, column };
        let secret = reseal(keyring, old_secret, location("secret"))?;
        let previous_secret = reseal(keyring, old_previous_secret, location("previous_secret"))?;
        let older_secrets = old_older_secrets
            .into_iter()
            .map(|sealed| reseal(keyring, sealed, location("previous_secret")))
            .collect::<Result<Vec<_>, _>>()?;
        let settings = reseal(keyring, old_settings, location(encrypted_settings::COLUMN))?;

        let query = query!(store::RESEAL_SUBSCRIPTION {
            id,
            secret,
            previous_secret,
            older_secrets,
            settings,
            old_secret,
            old_previous_secret,
            old_settings
        });
        let updated_rows = connection
            .run(query)
            .await
            .map_err(database::statement_error)?;
        expect_updated(updated_rows, "subscription", id)?;
        count += 1;
    }

    Ok(count)
}

/// Whether any of the secrets is encrypted with a key other than the first.
fn any_is_outdated(keyring: &Keyring, secrets: &[Option<&[u8]>]) -> bool {
    secrets
        .iter()
        .flatten()
        .any(|sealed| keyring.is_outdated(sealed))
}

/// Decrypts a secret, if there is one, and encrypts it with the first key.
fn reseal(
    keyring: &Keyring,
    sealed: Option<&[u8]>,
    location: SecretLocation<'_>,
) -> Result<Option<Vec<u8>>, CommandError> {
    let Some(sealed) = sealed else {
        return Ok(None);
    };

    let secret = keyring.open(sealed, location).map_err(unreadable)?;
    Ok(Some(keyring.seal(&secret, location)))
}

/// The encrypted secrets of a source.
#[derive(FromRow)]
struct SourceSecrets {
    source: String,
    captured: Option<Vec<u8>>,
    for_renewal: Option<Vec<u8>>,
    signing: Vec<Vec<u8>>,
    /// For each secret in `signing`, true unless it has expired.
    is_valid: Vec<bool>,
    verify_token: Option<Vec<u8>>,
    recover_key: Option<Vec<u8>>,
    verifier: Option<String>,
    recover: Option<serde_json::Value>,
}

/// Encrypts the secrets of sources with the first key. Returns how many sources changed.
async fn reseal_sources(connection: &Connection, keyring: &Keyring) -> Result<u64> {
    let sources: Vec<SourceSecrets> = connection
        .list(query!(store::SOURCE_SECRETS))
        .await
        .map_err(database::statement_error)?;

    let mut count = 0;
    for secrets in &sources {
        let ingest_rows = reseal_ingest_secrets(connection, keyring, secrets).await?;
        let managed_rows = reseal_managed(connection, keyring, secrets).await?;
        // Both functions update the same row, so count the source only once.
        count += ingest_rows.max(managed_rows);
    }
    Ok(count)
}

/// Reseals the secrets that ingest has stored: the secret captured from a provider's handshake, and
/// the secrets for renewing signatures. Returns how many rows changed.
async fn reseal_ingest_secrets(
    connection: &Connection,
    keyring: &Keyring,
    old: &SourceSecrets,
) -> Result<u64> {
    let source = old.source.as_str();
    let old_captured = old.captured.as_deref();
    let old_for_renewal = old.for_renewal.as_deref();
    if !any_is_outdated(keyring, &[old_captured, old_for_renewal]) {
        return Ok(0);
    }

    let captured = reseal(keyring, old_captured, SecretLocation::captured(source))?;
    let for_renewal = reseal(
        keyring,
        old_for_renewal,
        SecretLocation::for_renewal(source),
    )?;

    let query = query!(store::RESEAL_SOURCE {
        source,
        captured,
        for_renewal,
        old_captured,
        old_for_renewal
    });
    let updated_rows = connection
        .run(query)
        .await
        .map_err(database::statement_error)?;
    expect_updated(updated_rows, "source", source)?;
    Ok(1)
}

/// Reseals the secrets of a managed source, and returns how many rows changed. Expired signing
/// secrets stay as they are, because nothing reads them.
async fn reseal_managed(
    connection: &Connection,
    keyring: &Keyring,
    old: &SourceSecrets,
) -> Result<u64> {
    let Some(verifier) = &old.verifier else {
        return Ok(0);
    };

    let source = &old.source;
    let binding = SecretBinding::new(source, verifier).with_recover(old.recover.as_ref());
    let reseal = |field, sealed: &[u8]| reseal_field(keyring, &binding, source, field, sealed);

    let mut signing = Vec::new();
    for (sealed, is_valid) in old.signing.iter().zip(&old.is_valid) {
        if *is_valid {
            signing.push(reseal(SecretField::Secret, sealed)?);
        } else {
            signing.push(sealed.clone());
        }
    }
    let verify_token = match &old.verify_token {
        Some(sealed) => Some(reseal(SecretField::VerifyToken, sealed)?),
        None => None,
    };
    let recover_key = match &old.recover_key {
        Some(sealed) => Some(reseal(SecretField::RecoverKey, sealed)?),
        None => None,
    };

    let is_unchanged = signing == old.signing
        && verify_token == old.verify_token
        && recover_key == old.recover_key;
    if is_unchanged {
        return Ok(0);
    }

    let query = query!(store::RESEAL_MANAGED {
        source,
        signing,
        verify_token,
        recover_key,
        old_signing: old.signing,
        old_verify_token: old.verify_token,
        old_recover_key: old.recover_key
    });
    let updated_rows = connection
        .run(query)
        .await
        .map_err(database::statement_error)?;
    expect_updated(updated_rows, "source", source)?;
    Ok(1)
}

/// Fails if an update changed no row. In that case somebody has edited the secrets since they were
/// read, and the edited secrets may still use the old key.
fn expect_updated(updated_rows: u64, kind: &str, name: &str) -> Result<(), CommandError> {
    if updated_rows == 0 {
        let message =
            format!("the {kind} {name} was edited in the meantime; run this command again");
        return Err(CommandError::failed(message));
    }
    Ok(())
}

/// Encrypts one secret of a managed source with the first key, unless it already uses that key.
fn reseal_field(
    keyring: &Keyring,
    binding: &SecretBinding,
    source: &str,
    field: SecretField,
    sealed: &[u8],
) -> Result<Vec<u8>, CommandError> {
    if !keyring.is_outdated(sealed) {
        return Ok(sealed.to_vec());
    }

    let secret = binding.open(keyring, field, sealed).map_err(|error| {
        let command = match field {
            SecretField::Secret => hooksctl!("sources set-secret {source} --now"),
            SecretField::VerifyToken => hooksctl!("sources update {source} --verify-token TOKEN"),
            SecretField::RecoverKey => {
                hooksctl!("sources update {source} --recover PROVIDER --recover-key KEY")
            }
        };
        CommandError::failed(format!(
            "a secret of the source {source} cannot be read: {error}; add its key to \
             HOOKS_SECRET_KEYS, or replace it with `{command}`"
        ))
    })?;
    Ok(binding.seal(keyring, field, &secret))
}

fn unreadable(error: OpenError) -> CommandError {
    CommandError::failed(format!(
        "a stored secret cannot be read: {error}; every key that is still in use must be in \
         HOOKS_SECRET_KEYS"
    ))
}
