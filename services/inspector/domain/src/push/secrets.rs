//! Rotates signing secrets and explains which one signs.
//!
//! A rotation promises that the old secret stays valid for a time, the *overlap*. Only a rotation
//! that asks for a shorter overlap takes that promise back.

use super::checks::SettingsContext;
use super::delivery_detail::show_time;
use super::error::OperatorError;
use super::secret_format::{fit_secret, mint_secret};
use super::store::statements::{ROTATE_SECRET, SECRETS};
use super::transaction::lock;
use crate::store::audit::{AuditEntry, record};
use hooks_core::db::notify_or_log;
use hooks_core::event::delivery::SubscriptionId;
use hooks_core::secrets::sealed::SecretLocation;
use hooks_core::{ExposeSecret as _, FieldError, Secret};
use hooks_inspector_api::audit::AuditAction;
use hooks_inspector_api::push::Subscription;
use hooks_postgres::{Connection, FromRow, query, transaction};
use hooks_push_api::SigningScheme;
use hooks_verify::allows_several_signatures;
use serde_json::{Value, json};
use std::time::Duration;
use time::OffsetDateTime;

const DEFAULT_OVERLAP: Duration = Duration::from_secs(24 * 3600);
/// How many secrets can sign at once, as for a source.
const MAX_VALID_SECRETS: usize = 10;

/// The signing scheme of a subscription, and its encrypted secrets that are still valid.
#[derive(FromRow)]
struct StoredSecrets {
    signing: SigningScheme,
    secret: Vec<u8>,
    previous_secrets: Vec<Vec<u8>>,
    overlap_ends_at: Option<OffsetDateTime>,
}

impl StoredSecrets {
    async fn read(db: &Connection, id: &SubscriptionId) -> Result<Self, OperatorError> {
        let secrets = db.find(query!(SECRETS { id })).await?;
        secrets.ok_or_else(|| OperatorError::NoSubscription(id.to_owned()))
    }
}

/// Replaces a subscription's secret with `secret`, or with a random one if that is None. The old
/// secret stays valid for `overlap`, and older ones for at most that long. Without an `overlap`, it
/// stays valid for a day, or until an earlier overlap ends if that is later.
///
/// # Errors
/// [`OperatorError::Invalid`] if the secret does not fit the signing scheme or too many would be
/// valid, and [`OperatorError::Sealed`] if the current secret must stay valid but cannot be
/// decrypted.
pub async fn rotate_secret(
    db: &Connection,
    context: &SettingsContext,
    id: &SubscriptionId,
    secret: Option<Secret>,
    overlap: Option<Duration>,
) -> Result<Secret, OperatorError> {
    if let Some(secret) = &secret
        && !(16..=512).contains(&secret.expose_secret().len())
    {
        return Err(FieldError::new("secret", "must be 16 to 512 characters").into());
    }

    let secret = transaction(db, async {
        lock(db, id).await?;
        let stored = StoredSecrets::read(db, id).await?;

        let secret = fit_secret(&stored.signing, secret.unwrap_or_else(mint_secret))?;
        let sealed_secret = context.keyring.seal(&secret, secret_location(id));

        let at_least_until = stored.overlap_ends_at.filter(|_| overlap.is_none());
        let overlap = overlap.unwrap_or(DEFAULT_OVERLAP);
        // Without an overlap, the current secret is not decrypted, so it can be replaced even if
        // its encryption key was lost.
        let previous_secret = if overlap.is_zero() {
            None
        } else {
            Some(keep_current_secret(context, id, &stored)?)
        };

        db.run(query!(ROTATE_SECRET {
            id,
            secret: sealed_secret,
            previous_secret,
            overlap_seconds: overlap.as_secs_f64(),
            at_least_until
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

/// Encrypts the current secret as a previous one, if there is room for it beside a new secret.
fn keep_current_secret(
    context: &SettingsContext,
    id: &SubscriptionId,
    stored: &StoredSecrets,
) -> Result<Vec<u8>, OperatorError> {
    if 1 + stored.previous_secrets.len() >= MAX_VALID_SECRETS {
        let message = format!(
            "the subscription has {MAX_VALID_SECRETS} valid secrets: wait until one expires, or \
             rotate without an overlap"
        );
        return Err(FieldError::from(message).into());
    }

    let secret = context.keyring.open(&stored.secret, secret_location(id))?;
    Ok(context.keyring.seal(&secret, previous_location(id)))
}

/// Rejects a change of the signing scheme after which a valid secret would no longer sign.
pub(super) async fn check_new_scheme(
    db: &Connection,
    context: &SettingsContext,
    id: &SubscriptionId,
    signing: &SigningScheme,
) -> Result<(), OperatorError> {
    let stored = StoredSecrets::read(db, id).await?;
    let refuse = |message: String| Err(FieldError::new("signing", message).into());

    let secret = context.keyring.open(&stored.secret, secret_location(id))?;
    if let Some(reason) = misfit(signing, &secret) {
        return refuse(format!(
            "the current secret does not fit `{signing}` ({reason}); rotate the secret first, \
             without an overlap (set-secret --now)"
        ));
    }

    let Some(ends_at) = stored.overlap_ends_at else {
        return Ok(());
    };
    let advice = format!(
        "wait until the overlap ends at {}, or rotate the secret without an overlap \
         (set-secret --now)",
        show_time(ends_at)
    );

    // The receiver may have any of the secrets by now, and one signature serves only one of them.
    if signs_with_all(&stored.signing) && !signs_with_all(signing) {
        return refuse(format!(
            "`{signing}` has room for one signature, but the previous secret is still valid; \
             {advice}"
        ));
    }
    for sealed in &stored.previous_secrets {
        let secret = context.keyring.open(sealed, previous_location(id))?;
        if let Some(reason) = misfit(signing, &secret) {
            return refuse(format!(
                "a previous secret is still valid, but does not fit `{signing}` ({reason}); \
                 {advice}"
            ));
        }
    }
    Ok(())
}

/// Why a scheme can't sign with a stored secret as it is. Converting the secret would break
/// receivers that check `X-Hooks-Signature`.
fn misfit(signing: &SigningScheme, secret: &Secret) -> Option<String> {
    match fit_secret(signing, secret.clone()) {
        Ok(fitting) if fitting.expose_secret() == secret.expose_secret() => None,
        Ok(_) => Some("it does not start with whsec_".to_owned()),
        Err(error) => Some(error.message),
    }
}

/// The row and column of a subscription's signing secret. The ciphertext is bound to this location,
/// and can't be decrypted for any other.
pub(super) fn secret_location(id: &SubscriptionId) -> SecretLocation<'_> {
    SecretLocation {
        row: id,
        column: "secret",
    }
}

/// The location to which all previous secrets are bound.
fn previous_location(id: &SubscriptionId) -> SecretLocation<'_> {
    SecretLocation {
        row: id,
        column: "previous_secret",
    }
}

/// Whether requests in this scheme carry a signature for each valid secret.
pub fn signs_with_all(signing: &SigningScheme) -> bool {
    match signing.preset() {
        Some(preset) => allows_several_signatures(&Value::from(preset)),
        None => true,
    }
}

/// Explains which secret signs until when. Returns `None` outside a rotation.
pub fn rotation(subscription: &Subscription) -> Option<String> {
    let until = show_time(subscription.previous_secret_until?.0);
    let signing = &subscription.settings.signing;

    let older_ends = subscription.older_secrets_until.iter().rev();
    let older_ends: Vec<String> = older_ends.map(|end| show_time(end.0)).collect();

    let explanation = match (signs_with_all(signing), older_ends.is_empty()) {
        (true, true) => format!("both secrets sign until {until}, then only the new one"),
        (true, false) => format!(
            "besides the new secret, the previous one signs until {until}, and older ones until {}",
            older_ends.join(" and ")
        ),
        (false, true) => format!(
            "the old secret signs until {until}, then the new one: a request signed as `{signing}` \
             carries one signature"
        ),
        (false, false) => format!(
            "older secrets sign until {}, then the previous one until {until}, then the new one: a \
             request signed as `{signing}` carries one signature",
            older_ends.join(" and ")
        ),
    };
    Some(explanation)
}
