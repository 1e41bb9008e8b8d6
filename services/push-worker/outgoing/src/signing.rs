//! Signs requests to receivers. Every attempt has new signatures.

use hmac::{Hmac, KeyInit, Mac};
use hooks_http1::{Request, request_target};
use hooks_verify::{
    ExposeSecret as _, Message, Secret, SettingsError, SignError, Signer, SigningChanges,
};
use serde_json::Value;
use sha2::Sha256;
use time::OffsetDateTime;
use url::Url;

/// The provider's headers that a new Standard Webhooks signature replaces. The `svix-*` headers
/// must go too, because Svix's libraries would read them instead of the new `webhook-*` headers.
const STANDARD_WEBHOOKS_HEADERS: [&str; 6] = [
    "webhook-id",
    "webhook-timestamp",
    "webhook-signature",
    "svix-id",
    "svix-timestamp",
    "svix-signature",
];

/// How to sign a request in a provider's format.
#[derive(Debug)]
pub enum Signing {
    /// Sets new `webhook-id`, `webhook-timestamp` and `webhook-signature` headers. The event is
    /// identified by the relay's id.
    StandardWebhooks(Signer),
    /// Signs in the format of any other preset. The event is identified by the relay's id.
    Preset(Signer),
    /// Signs with the source's own scheme and secret. The event keeps the provider's id.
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
                // Standard Webhooks defines no header for the event type. Given a type, the preset
                // would put it into GitLab's header.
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

/// The value of `X-Hooks-Signature`: the time and, for each secret, the HMAC of
/// `<t>.<event id>.<hex SHA-256 of the body>`.
///
/// The signature covers the event id, because receivers use that id to detect duplicates. It covers
/// the body's digest instead of the body, which saves hashing the body for every attempt.
pub fn hooks_signature(
    secrets: &[Secret],
    timestamp: i64,
    event_id: &str,
    body_sha256: &[u8; 32],
) -> String {
    let signed = format!("{timestamp}.{event_id}.{}", hex::encode(body_sha256));

    let mut value = format!("t={timestamp}");
    for secret in secrets {
        let signature = hmac(secret.expose_secret().as_bytes(), signed.as_bytes());
        value.push_str(&format!(",v3={}", hex::encode(signature)));
    }
    value
}

fn hmac(key: &[u8], message: &[u8]) -> Vec<u8> {
    // This cannot fail, because HMAC accepts keys of every length.
    let Ok(mut mac) = Hmac::<Sha256>::new_from_slice(key) else {
        return Vec::new();
    };

    mac.update(message);
    mac.finalize().into_bytes().to_vec()
}

/// Makes the changes that a signer has returned. Removes the headers named in `replaces`, sets
/// `headers`, adds the `defaults` that are missing, and sets the `query` parameters and the
/// `body`. `url` is the destination, from which the target is rebuilt if the query changes.
pub fn apply_signature(request: &mut Request, url: &Url, changes: SigningChanges) {
    let SigningChanges {
        headers,
        defaults,
        query,
        body,
        replaces,
    } = changes;

    for name in replaces.iter().chain(headers.iter().map(|(name, _)| name)) {
        request.remove(name);
    }

    for (name, value) in &headers {
        request.add(name, value);
    }
    for (name, value) in &defaults {
        if !request.has(name) {
            request.add(name, value);
        }
    }

    if !query.is_empty() {
        request.target = target_with(url, &query);
    }
    if let Some(body) = body {
        request.body = body.into();
    }
}

/// The [`request_target`] of a URL in which `parameters` replace those of the same name.
fn target_with(url: &Url, parameters: &[(String, String)]) -> String {
    let other_parameters: Vec<(String, String)> = url
        .query_pairs()
        .filter(|(name, _)| !parameters.iter().any(|(new_name, _)| new_name == name))
        .map(|(name, value)| (name.into_owned(), value.into_owned()))
        .collect();

    let mut new_url = url.clone();
    new_url
        .query_pairs_mut()
        .clear()
        .extend_pairs(other_parameters.iter().chain(parameters));
    request_target(&new_url)
}

#[cfg(test)]
mod tests {
    use super::*;
    use sha2::Digest as _;

    /// The test vector in `docs/reference/request.md`.
    #[test]
    fn signature_equals_the_test_vector() {
        let secrets = [Secret::from("s3cret-example-of-16")];
        let event_id = "evt_01kdy3v5g0c8w2m6q9t4x7z1bh";
        let digest = Sha256::digest(br#"{"type":"order.paid"}"#).into();

        assert_eq!(
            hooks_signature(&secrets, 1_778_335_200, event_id, &digest),
            "t=1778335200,v3=a5fabb9f8bfffda6bdf7ca13a5c63e1076982a505d3491c630059e40a5fe9538"
        );
    }

    #[test]
    fn each_secret_signs_once_during_a_rotation() {
        let sign = |secrets: &[Secret]| hooks_signature(secrets, 1, "evt_x", &[0; 32]);
        let (new, old) = (Secret::from("new"), Secret::from("old"));

        let both = sign(&[new.clone(), old.clone()]);

        assert_eq!(both, sign(&[new]) + &sign(&[old])["t=1".len()..]);
    }

    #[test]
    fn standard_webhooks_rejects_a_secret_that_is_not_base64() {
        let error = Signing::preset("standard_webhooks", &[Secret::from("just-any-text-here")])
            .expect_err("a text");
        assert!(error[0].message.contains("is not base64"), "{error:?}");
    }
}
