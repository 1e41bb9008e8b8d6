//! Signs requests to receivers. Every attempt has new signatures.

use hmac::{Hmac, KeyInit, Mac};
use hooks_api::FieldError;
use hooks_core::{ExposeSecret as _, Secret};
use hooks_verify::Signer;
use serde_json::Value;
use sha2::Sha256;
use std::sync::Arc;

/// The signature format of a subscription. In addition, every request has `X-Hooks-Signature`.
#[derive(Debug, Clone)]
pub enum Signing {
    /// Only `X-Hooks-Signature`.
    Hooks,
    /// New `webhook-id`, `webhook-timestamp` and `webhook-signature` headers.
    StandardWebhooks(Arc<Signer>),
    /// The scheme of a provider.
    Preset(Arc<Signer>),
}

impl Signing {
    /// Parses the setting `signing`. `secrets` begins with the newest one. Errors contain no secret.
    pub fn read(text: &str, secrets: &[Secret]) -> Result<Self, FieldError> {
        let signer = || {
            Signer::rotating(&Value::from(text), secrets).map(Arc::new).map_err(|errors| {
                let messages: Vec<String> = errors.into_iter().map(|error| error.message).collect();
                FieldError::from(format!(
                    "the signing scheme `{text}` cannot be used: {}",
                    messages.join("; ")
                ))
            })
        };
        match text {
            "hooks" => Ok(Signing::Hooks),
            "standard_webhooks" => signer().map(Signing::StandardWebhooks),
            _ => signer().map(Signing::Preset),
        }
    }
}

/// The value of `X-Hooks-Signature`: the time and, for each secret, two signatures. `v1` signs `<t>.<body>`, and `v2`
/// signs `<t>.<event id>.<body>`, because receivers use the event id to detect duplicates.
pub fn hooks_signature(secrets: &[Secret], unix: i64, event_id: &str, body: &[u8]) -> String {
    let mut value = format!("t={unix}");
    for secret in secrets {
        let key = secret.expose_secret().as_bytes();
        let v1 = hmac(key, &[format!("{unix}.").as_bytes(), body]);
        let v2 = hmac(key, &[format!("{unix}.{event_id}.").as_bytes(), body]);
        value.push_str(&format!(",v1={},v2={}", hex::encode(v1), hex::encode(v2)));
    }
    value
}

fn hmac(key: &[u8], parts: &[&[u8]]) -> Vec<u8> {
    // This cannot fail, because HMAC accepts keys of every length.
    let Ok(mut mac) = Hmac::<Sha256>::new_from_slice(key) else { return Vec::new() };
    for part in parts {
        mac.update(part);
    }
    mac.finalize().into_bytes().to_vec()
}

#[cfg(test)]
mod tests {
    use super::*;

    const BODY: &[u8] = br#"{"type":"deploy_ended","data":{"id":"evt-1"}}"#;

    #[test]
    fn v1_signature_has_the_expected_value() {
        let value = hooks_signature(&[Secret::from("s3cret-example")], 1_778_335_200, "evt_x", BODY);
        let v1 = "v1=a5a9f490d6c7591d862f9911e7be4b5e95e03e0a4cff95544e3279d0bfe31d3e";
        assert!(value.starts_with(&format!("t=1778335200,{v1},v2=")), "{value}");
    }

    #[test]
    fn both_secrets_sign_during_a_rotation() {
        let secrets = [Secret::from("new"), Secret::from("old")];
        let value = hooks_signature(&secrets, 1, "evt_x", BODY);
        assert_eq!((value.matches("v1=").count(), value.matches("v2=").count()), (2, 2));
    }

    #[test]
    fn standard_webhooks_rejects_a_secret_that_is_not_base64() {
        let error =
            Signing::read("standard_webhooks", &[Secret::from("just-any-text-here")]).expect_err("a text");
        assert!(error.to_string().contains("is not base64"), "{error}");
    }
}
