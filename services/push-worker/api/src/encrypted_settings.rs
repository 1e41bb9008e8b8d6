//! Encrypts and decrypts the column `subscriptions.encrypted_settings`, which contains
//! [`EncryptedSettings`] as JSON.

use crate::encrypted::EncryptedSettings;
use hooks_core::secrets::sealed::{Keyring, OpenError, SecretLocation};
use hooks_core::{ExposeSecret as _, Secret};

/// The name of the column. Each encrypted value is bound to it, and to its row.
pub const COLUMN: &str = "encrypted_settings";

/// Encrypts the settings of the subscription `id`. Returns None if no setting is set.
pub fn seal(keyring: &Keyring, id: &str, settings: &EncryptedSettings) -> Option<Vec<u8>> {
    if settings.names().is_empty() {
        return None;
    }

    // Strings, lists and maps of them always serialize.
    let text = Secret::from(serde_json::to_string(settings).unwrap_or_default());
    Some(keyring.seal(&text, location(id)))
}

/// Reads the column of the subscription `id`. Null means that no setting is set.
///
/// # Errors
/// If [`Keyring::open`] fails, or the content is malformed. The caller must not fall back to
/// sending requests without these settings.
pub fn open(
    keyring: &Keyring,
    id: &str,
    column: Option<&[u8]>,
) -> Result<EncryptedSettings, OpenError> {
    let Some(sealed) = column else {
        return Ok(EncryptedSettings::default());
    };

    let text = keyring.open(sealed, location(id))?;
    serde_json::from_str(text.expose_secret()).map_err(|_| OpenError::Malformed)
}

fn location(id: &str) -> SecretLocation<'_> {
    SecretLocation {
        row: id,
        column: COLUMN,
    }
}
