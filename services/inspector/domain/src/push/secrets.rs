//! Rotates signing secrets and explains which one signs.

use super::checks::SettingsContext;
use super::delivery_detail::show_time;
use super::error::OperatorError;
use super::secret_format::{fit_secret, mint_secret};
use super::store::statements::{ROTATE_SECRET, SECRETS};
use super::transaction::lock;
use hooks_core::db::{Connection, notify_or_log, transaction};
use hooks_core::event::delivery::SubscriptionId;
use hooks_core::secrets::sealed::SecretLocation;
use hooks_core::{ExposeSecret as _, FieldError, Secret, query};
use hooks_inspector_api::audit::AuditAction;
use hooks_inspector_api::push::Subscription;
use hooks_inspector_api::store::audit::{AuditEntry, record};
use hooks_push_api::SigningScheme;
use hooks_verify::allows_several_signatures;
use serde_json::{Value, json};
use std::time::Duration;

/// Replaces a subscription's secret with `secret`, or with a random one if that is None. The old
/// secret stays valid for `overlap`: see [`rotation`].
///
/// # Errors
/// [`OperatorError::Invalid`] if the secret does not fit the signing scheme, and
/// [`OperatorError::Sealed`] if the current secret must stay valid but cannot be decrypted.
pub async fn rotate_secret(
    db: &Connection,
    context: &SettingsContext,
    id: &SubscriptionId,
    secret: Option<Secret>,
    overlap: Duration,
) -> Result<Secret, OperatorError> {
    if let Some(secret) = &secret
        && !(16..=512).contains(&secret.expose_secret().len())
    {
        return Err(FieldError::new("secret", "must be 16 to 512 characters").into());
    }

    let secret = transaction(db, async {
        lock(db, id).await?;
        let row = db.row(query!(SECRETS { id })).await?;
        let row = row.ok_or_else(|| OperatorError::NoSubscription(id.to_owned()))?;

        let signing: SigningScheme = row.get("signing");
        let secret = fit_secret(&signing, secret.unwrap_or_else(mint_secret))?;
        let sealed_secret = context.keyring.seal(&secret, secret_location(id));

        // If an earlier rotation's overlap is still running, the receiver may still use the secret
        // from before that rotation, so that secret stays the previous one. With an overlap of
        // zero, the current secret is not decrypted, so it can be replaced even if its encryption
        // key was lost.
        let is_within_overlap: bool = row.get("previous_holds");
        let previous_secret = if is_within_overlap || overlap.is_zero() {
            None
        } else {
            let current_secret = context
                .keyring
                .open(row.get("secret"), secret_location(id))?;
            let location = SecretLocation {
                row: id,
                column: "previous_secret",
            };
            Some(context.keyring.seal(&current_secret, location))
        };

        db.run(query!(ROTATE_SECRET {
            id,
            secret: sealed_secret,
            previous_secret,
            overlap_seconds: overlap.as_secs_f64()
        }))
        .await?;

        let details = json!({"overlap_seconds": overlap.as_secs()});
        let entry = AuditEntry::new(AuditAction::SubscriptionRotateSecret, id).details(details);
        record(db, &context.actor, entry).await?;
        Ok::<_, OperatorError>(secret)
    })
    .await?;

    notify_or_log(db, "!push").await;
    Ok(secret)
}

/// The row and column of a subscription's signing secret. The ciphertext is bound to this location,
/// and can't be decrypted for any other.
pub(super) fn secret_location(id: &SubscriptionId) -> SecretLocation<'_> {
    SecretLocation {
        row: id,
        column: "secret",
    }
}

/// Whether requests in this scheme carry signatures of both secrets during a rotation.
fn signs_with_both(signing: &SigningScheme) -> bool {
    match signing.preset() {
        Some(preset) => allows_several_signatures(&Value::from(preset)),
        None => true,
    }
}

/// Explains which secret signs until when. Returns `None` outside a rotation.
pub fn rotation(subscription: &Subscription) -> Option<String> {
    let until = show_time(subscription.previous_secret_until?.0);
    let signing = &subscription.settings.signing;

    let explanation = if signs_with_both(signing) {
        format!("both secrets sign until {until}, then only the new one")
    } else {
        format!(
            "the old secret signs until {until}, then the new one: a request signed as `{signing}` \
             carries one signature"
        )
    };
    Some(explanation)
}
