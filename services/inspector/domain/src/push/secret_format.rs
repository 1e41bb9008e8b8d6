//! Checks and creates signing secrets in the format that a scheme needs.

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use hooks_core::{ExposeSecret as _, FieldError, Secret};
use hooks_push_api::SigningScheme;
use hooks_verify::Signer;
use serde_json::Value;

/// Returns the secret in the format of the signing scheme, or an error if it does not fit.
pub(super) fn fit_secret(signing: &SigningScheme, secret: Secret) -> Result<Secret, FieldError> {
    match signing {
        SigningScheme::Hooks => Ok(secret),
        SigningScheme::StandardWebhooks => standard_secret(&secret).ok_or_else(|| {
            let message = "must be base64, with or without the prefix `whsec_`: Standard Webhooks \
                           verifiers decode it";
            FieldError::new("secret", message)
        }),
        SigningScheme::Preset(preset) => {
            match Signer::new(&Value::from(preset.as_str()), &secret) {
                Ok(_) => Ok(secret),
                Err(errors) => {
                    let messages: Vec<String> =
                        errors.into_iter().map(|error| error.message).collect();
                    let message = format!(
                        "`{preset}` cannot sign with this secret: {}",
                        messages.join("; ")
                    );
                    Err(FieldError::new("signing", message))
                }
            }
        }
    }
}

/// Returns the secret as `whsec_` and base64, or `None` if it is not base64.
///
/// This is the only format that all Standard Webhooks verifiers interpret in the same way.
fn standard_secret(secret: &Secret) -> Option<Secret> {
    let text = secret.expose_secret();
    let text = text.strip_prefix("v1,").unwrap_or(text);
    let encoded = text.strip_prefix("whsec_").unwrap_or(text);

    if STANDARD.decode(encoded).is_err() {
        return None;
    }
    Some(Secret::from(format!("whsec_{encoded}")))
}

/// Creates a secret as the Standard Webhooks specification describes it: 32 random bytes.
pub(super) fn mint_secret() -> Secret {
    let bytes: [u8; 32] = rand::random();
    Secret::from(format!("whsec_{}", STANDARD.encode(bytes)))
}
