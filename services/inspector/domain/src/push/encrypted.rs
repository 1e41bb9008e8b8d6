//! Reads the encrypted settings of subscriptions: credentials, certificates and scripts.

use super::error::OperatorError;
use super::store::statements::ENCRYPTED_SETTINGS;
use hooks_core::event::delivery::SubscriptionId;
use hooks_core::secrets::sealed::{Keyring, OpenError};
use hooks_inspector_api::push::Subscription;
use hooks_postgres::{Connection, query};
use hooks_push_api::encrypted::EncryptedSettings;
use hooks_push_api::encrypted_settings::open;
use std::collections::HashMap;

/// Reads the encrypted settings of a subscription, including their secrets.
///
/// The inner result says whether they could be decrypted.
///
/// # Errors
/// If a statement fails.
pub async fn read(
    db: &Connection,
    keyring: &Keyring,
    id: &SubscriptionId,
) -> Result<Result<EncryptedSettings, OpenError>, OperatorError> {
    let row = db.row(query!(ENCRYPTED_SETTINGS { ids: vec![id] })).await?;
    let ciphertext = row.as_ref().and_then(|row| row.get("encrypted_settings"));
    Ok(open(keyring, id, ciphertext))
}

/// Fills in the subscriptions' encrypted settings, with secrets masked. Skips settings that cannot
/// be decrypted, so that one broken subscription doesn't fail the whole list.
///
/// # Errors
/// If a statement fails.
pub async fn add_masked(
    db: &Connection,
    keyring: &Keyring,
    subscriptions: &mut [Subscription],
) -> Result<(), OperatorError> {
    let with_settings = subscriptions
        .iter_mut()
        .filter(|subscription| !subscription.encrypted_names.is_empty());
    let mut by_id: HashMap<_, _> = with_settings
        .map(|subscription| (subscription.id.clone(), &mut subscription.settings))
        .collect();
    if by_id.is_empty() {
        return Ok(());
    }

    let ids: Vec<_> = by_id.keys().collect();
    let rows = db.rows(query!(ENCRYPTED_SETTINGS { ids })).await?;
    for row in rows {
        let id: SubscriptionId = row.get("id");
        if let Ok(decrypted) = open(keyring, &id, row.get("encrypted_settings"))
            && let Some(settings) = by_id.remove(&id)
        {
            *settings = std::mem::take(settings).with_encrypted(decrypted.masked());
        }
    }

    Ok(())
}
