//! Signs requests to receivers. Every attempt has new signatures.

use hmac::{Hmac, KeyInit, Mac};
use hooks_http1::Request;
use hooks_verify::{
    ExposeSecret as _, Message, Secret, SettingsError, SignError, Signer, SigningChanges,
};
use serde_json::Value;
use sha2::Sha256;
use time::OffsetDateTime;
use url::Url;

/// The provider's headers that a new Standard Webhooks signature replaces. Svix's libraries prefer
/// the last three.
const STANDARD_WEBHOOKS_HEADERS: [&str; 6] = [
    "webhook-id",
    "webhook-timestamp",
    "webhook-signature",
    "svix-id",
    "svix-timestamp",
    "svix-signature",
];

/// A signature in a provider's format.
#[derive(Debug)]
pub enum Signing {
    /// New `webhook-id`, `webhook-timestamp` and `webhook-signature` headers, with the relay's id
    /// of the event.
    StandardWebhooks(Signer),
    /// Another preset, with the relay's id of the event.
    Preset(Signer),
    /// The source's own scheme and secret. The event keeps the provider's id.
    Source(Signer),
}

impl Signing {
    /// Prepares signing in a preset's format. `secrets` are the receiver's, newest first.
    ///
    /// # Errors
    /// When there is no such preset, or it cannot sign with these secrets. Errors contain no
    /// secret.
    pub fn preset(name: &str, secrets: &[Secret]) -> Result<Self, Vec<SettingsError>> {
        let signer = Signer::rotating(&Value::from(name), secrets)?;
        Ok(if name == "standard_webhooks" {
            Self::StandardWebhooks(signer)
        } else {
            Self::Preset(signer)
        })
    }

    /// Replaces the signature of a request to `url`.
    ///
    /// # Errors
    /// When the scheme cannot sign a body of this format.
    pub fn sign(
        &self,
        request: &mut Request,
        url: &Url,
        id: &str,
        event_type: Option<&str>,
        now: OffsetDateTime,
    ) -> Result<(), SignError> {
        let message = Message {
            method: &request.method,
            url: url.as_str(),
            headers: &request.headers,
            body: &request.body,
            id,
            event_type,
            now,
        };
        let changes = self.changes(message)?;
        apply_signature(request, url, changes);
        Ok(())
    }

    /// The changes that sign a message, for [`apply_signature`].
    pub(crate) fn changes(&self, message: Message<'_>) -> Result<SigningChanges, SignError> {
        match self {
            Self::StandardWebhooks(signer) => {
                // The specification has no header for the type. The preset would add GitLab's.
                let mut changes = signer.sign(&Message {
                    event_type: None,
                    ..message
                })?;
                changes
                    .replaces
                    .extend(STANDARD_WEBHOOKS_HEADERS.map(str::to_owned));
                Ok(changes)
            }
            Self::Preset(signer) | Self::Source(signer) => signer.sign(&message),
        }
    }
}

/// Makes the changes that a signer has returned for a request to `url`.
pub fn apply_signature(request: &mut Request, url: &Url, signed: SigningChanges) {
    let SigningChanges {
        headers,
        defaults,
        query,
        body,
        replaces,
    } = signed;

    request.rewrite(url, &replaces, &headers, &defaults, &query);
    if let Some(body) = body {
        request.body = body.into();
    }
}

/// The value of `X-Hooks-Signature`: the time and, for each secret, two signatures. `v1` signs
/// `<t>.<body>`, and `v2` signs `<t>.<event id>.<body>`, because receivers use the event id to
/// detect duplicates.
pub fn hooks_signature(secrets: &[Secret], timestamp: i64, event_id: &str, body: &[u8]) -> String {
    let mut value = format!("t={timestamp}");
    for secret in secrets {
        let key = secret.expose_secret().as_bytes();
        let v1 = hmac(key, &[format!("{timestamp}.").as_bytes(), body]);
        let v2 = hmac(key, &[format!("{timestamp}.{event_id}.").as_bytes(), body]);
        value.push_str(&format!(",v1={},v2={}", hex::encode(v1), hex::encode(v2)));
    }
    value
}

fn hmac(key: &[u8], parts: &[&[u8]]) -> Vec<u8> {
    // This cannot fail, because HMAC accepts keys of every length.
    let Ok(mut mac) = Hmac::<Sha256>::new_from_slice(key) else {
        return Vec::new();
    };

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
        let value = hooks_signature(
            &[Secret::from("s3cret-example")],
            1_778_335_200,
            "evt_x",
            BODY,
        );

        let v1 = "v1=a5a9f490d6c7591d862f9911e7be4b5e95e03e0a4cff95544e3279d0bfe31d3e";
        assert!(
            value.starts_with(&format!("t=1778335200,{v1},v2=")),
            "{value}"
        );
    }

    #[test]
    fn both_secrets_sign_during_a_rotation() {
        let secrets = [Secret::from("new"), Secret::from("old")];
        let value = hooks_signature(&secrets, 1, "evt_x", BODY);

        assert_eq!(value.matches("v1=").count(), 2);
        assert_eq!(value.matches("v2=").count(), 2);
    }

    #[test]
    fn standard_webhooks_rejects_a_secret_that_is_not_base64() {
        let error = Signing::preset("standard_webhooks", &[Secret::from("just-any-text-here")])
            .expect_err("a text");
        assert!(error[0].message.contains("is not base64"), "{error:?}");
    }
}
