//! Turns the database row of one managed source into its [`SourceEntry`] in the snapshot of all
//! sources. The row is decoded into a [`SourceDefinition`], from which the entry is built, and a
//! [`SourceRecord`] keeps the two together. An invalid row affects only its own source.

use super::store::SourceDefinition;
use super::{SecretBinding, SecretField, SourceEntry, fingerprint};
use crate::config::{Config, ManagedState, Source};
use crate::secrets::sealed::{KEYS_VARIABLE, Keyring};
use crate::{ExposeSecret as _, FieldError, Secret};
use hooks_postgres::FromRow as _;
use serde_json::Value;
use std::sync::Arc;
use time::OffsetDateTime;
use tokio_postgres::Row;
use uuid::Uuid;

/// What is needed to build an entry, besides the source's definition.
#[derive(Debug, Clone, Copy)]
pub(super) struct EntryInputs<'a> {
    pub config: &'a Config,
    pub keys: Option<&'a Keyring>,
    /// The current time by the database's clock.
    pub now: OffsetDateTime,
}

/// A loaded managed source. It keeps its definition, so that its entry can be rebuilt without a
/// query when hooks.yaml changes or a secret expires.
#[derive(Debug)]
pub(super) struct SourceRecord {
    pub version: Uuid,
    pub entry: SourceEntry,
    /// The decoded row. None if the row cannot be decoded.
    definition: Option<SourceDefinition>,
    /// The earliest time at which one of the entry's signing secrets expires.
    next_secret_expiry: Option<OffsetDateTime>,
}

impl SourceRecord {
    pub fn new(row: &Row, inputs: EntryInputs<'_>) -> Self {
        let version = row.get("version");
        let reason = "its row cannot be read: delete the source and create it again".to_owned();
        let definition = SourceDefinition::try_from_row(row).ok();

        // `rebuild` replaces this entry unless the row cannot be decoded.
        let mut record = Self {
            version,
            entry: SourceEntry::Invalid { version, reason },
            definition,
            next_secret_expiry: None,
        };
        record.rebuild(inputs);
        record
    }

    /// Whether one of the entry's secrets has expired since it was built.
    pub fn has_expired_secret(&self, now: OffsetDateTime) -> bool {
        self.next_secret_expiry.is_some_and(|at| at <= now)
    }

    pub fn rebuild(&mut self, inputs: EntryInputs<'_>) {
        let Some(definition) = &self.definition else {
            return;
        };

        self.next_secret_expiry = definition.expiries(inputs.now).min();
        self.entry = match definition.to_source(inputs) {
            result if definition.is_deleted => SourceEntry::Deleted(result.ok().map(Arc::new)),
            Ok(source) => SourceEntry::Defined(Arc::new(source)),
            Err(errors) => {
                let reasons: Vec<String> = errors.iter().map(FieldError::to_string).collect();
                SourceEntry::Invalid {
                    version: self.version,
                    reason: reasons.join("; "),
                }
            }
        };
    }
}

impl SourceDefinition {
    /// The future times at which signing secrets expire.
    fn expiries(&self, now: OffsetDateTime) -> impl Iterator<Item = OffsetDateTime> {
        self.secrets_until
            .iter()
            .flatten()
            .copied()
            .filter(move |until| *until > now)
    }

    fn to_source(&self, inputs: EntryInputs<'_>) -> Result<Source, Vec<FieldError>> {
        let invalid = |field, message| vec![FieldError::new(field, message)];
        let verifier: Value = serde_json::from_str(&self.verifier)
            .map_err(|_| invalid("verifier", "is not JSON: set it again"))?;
        let settings = self
            .settings
            .as_object()
            .ok_or_else(|| invalid("settings", "must be a mapping"))?;
        let mut source = inputs
            .config
            .read_managed(&self.name, &verifier, settings)?;

        source.managed = Some(ManagedState {
            version: self.version,
            secrets: self
                .secrets_until
                .iter()
                .filter(|until| is_valid_at(**until, inputs.now))
                .count(),
            previous_secret_until: self.expiries(inputs.now).max(),
            has_verify_token: self.has_verify_token,
        });

        self.decrypt_secrets(&mut source, inputs)
            .map_err(|error| vec![error])?;
        Ok(source)
    }

    /// Decrypts the stored secrets into `source`, except signing secrets that have expired.
    fn decrypt_secrets(
        &self,
        source: &mut Source,
        inputs: EntryInputs<'_>,
    ) -> Result<(), FieldError> {
        let binding = SecretBinding::new(&self.name, &self.verifier)
            .with_recover(self.settings.get("recover"));
        let open = |field, sealed: &[u8]| decrypt(&binding, inputs.keys, field, sealed);

        for (sealed, until) in self.signing.iter().flatten().zip(&self.secrets_until) {
            if is_valid_at(*until, inputs.now) {
                source.secrets.push(open(SecretField::Secret, sealed)?);
            }
        }

        if let Some(sealed) = &self.verify_token {
            source.verify_token = Some(open(SecretField::VerifyToken, sealed)?);
        }

        if let Some(recover) = &mut source.recover {
            // The settings have a fingerprint in place of the provider's API key. Unless the stored
            // API key decrypts and matches it, the credential stays empty, and only recovery fails.
            let stored_fingerprint = std::mem::take(&mut recover.credential);
            if let Some(sealed) = &self.recover_key
                && let Ok(key) = open(SecretField::RecoverKey, sealed)
                && fingerprint(&key) == stored_fingerprint.expose_secret()
            {
                recover.credential = key;
            }
        }
        Ok(())
    }
}

fn is_valid_at(expiry: Option<OffsetDateTime>, now: OffsetDateTime) -> bool {
    expiry.is_none_or(|expiry| expiry > now)
}

/// Decrypts one secret. The error says what the user can do.
fn decrypt(
    binding: &SecretBinding,
    keys: Option<&Keyring>,
    field: SecretField,
    sealed: &[u8],
) -> Result<Secret, FieldError> {
    let Some(keys) = keys else {
        let message = format!("cannot be decrypted, because {KEYS_VARIABLE} is not set: set it");
        return Err(FieldError::new(field.key(), message));
    };

    binding.open(keys, field, sealed).map_err(|reason| {
        let message = format!(
            "cannot be decrypted: {reason}; restore the key, or set the secret again without an \
             overlap"
        );
        FieldError::new(field.key(), message)
    })
}
