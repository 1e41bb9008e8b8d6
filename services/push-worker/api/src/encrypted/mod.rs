//! The settings of a subscription that are stored encrypted: credentials, certificates and the
//! script.

mod checks;
mod masks;
#[cfg(test)]
mod tests;

use hooks_core::text_enum;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::fmt;
use utoipa::ToSchema;

/// Replaces a secret in responses. In a request, it keeps the stored secret.
pub use hooks_verify::mask::MASK;

/// A secret. Responses show `***`. Send `***` to keep the stored value.
// `Debug` hides the value, but `Serialize` writes it: clients send it, and the inspector encrypts
// it.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(transparent)]
pub struct SecretText(String);

impl SecretText {
    /// Returns the secret in plain text. It must not reach a log or a message.
    pub fn expose(&self) -> &str {
        &self.0
    }

    /// Whether this is [`MASK`] instead of a secret.
    pub fn is_mask(&self) -> bool {
        self.0 == MASK
    }
}

impl<T: Into<String>> From<T> for SecretText {
    fn from(text: T) -> Self {
        Self(text.into())
    }
}

impl fmt::Debug for SecretText {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(MASK)
    }
}

/// Header values by name.
pub type Headers = BTreeMap<String, SecretText>;

/// HTTP Basic authentication (RFC 7617).
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct BasicAuth {
    /// Must not contain a colon.
    pub username: String,
    /// The password. Responses show `***`.
    pub password: SecretText,
}

/// The OAuth 2.0 client credentials grant (RFC 6749, 4.4).
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct OAuth2 {
    /// The URL of the token endpoint.
    pub token_url: String,
    /// The id of the client at the authorization server.
    pub client_id: String,
    /// The secret of the client. Responses show `***`.
    pub client_secret: SecretText,
    /// The scopes to request.
    #[serde(default)]
    pub scopes: Vec<String>,
    /// More parameters of the token request, such as `audience`. Their values are secrets.
    #[serde(default)]
    pub params: BTreeMap<String, SecretText>,
    /// Where the token request has the client's id and secret.
    #[serde(default)]
    pub client_auth: ClientAuth,
}

text_enum! {
    /// Where a token request has the client's id and secret.
    #[derive(Default)]
    ClientAuth {
        /// In the `Authorization` header.
        #[default]
        Basic = "basic",
        /// In the body.
        Body = "body",
    }
}

/// Certificates for an https receiver, in PEM format.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields, from = "GivenTls")]
pub struct Tls {
    /// The authorities to trust instead of the machine's.
    pub ca: Option<String>,
    /// The client certificate, followed by its chain. Requires `key`, unless this text contains the
    /// key.
    pub cert: Option<String>,
    /// The private key of `cert`, unencrypted.
    pub key: Option<SecretText>,
}

/// [`Tls`] as a user has written it, before private keys are removed from the certificates.
#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct GivenTls {
    ca: Option<String>,
    cert: Option<String>,
    key: Option<SecretText>,
}

impl From<GivenTls> for Tls {
    fn from(GivenTls { ca, cert, key }: GivenTls) -> Self {
        Self::new(ca, cert, key)
    }
}

impl Tls {
    /// Removes private keys from `ca` and `cert`, because the API returns those two fields
    /// unmasked. A private key in `cert` is used as `key`, unless the caller has passed a new
    /// `key`.
    pub fn new(ca: Option<String>, cert: Option<String>, key: Option<SecretText>) -> Self {
        let has_new_key = key.as_ref().is_some_and(|key| !key.is_mask());
        let key = match &cert {
            Some(bundle) if has_private_key(bundle) && !has_new_key => Some(bundle.as_str().into()),
            _ => key,
        };

        Self {
            ca: ca.map(without_private_key),
            cert: cert.map(without_private_key),
            key,
        }
    }
}

fn has_private_key(pem: &str) -> bool {
    pem.contains("PRIVATE KEY-----")
}

/// Keeps only the certificates of a text that contains a private key.
///
/// This also drops the text between the blocks, where `openssl pkey -text` prints the key once
/// more.
fn without_private_key(pem: String) -> String {
    const BEGIN: &str = "-----BEGIN CERTIFICATE-----";
    const END: &str = "-----END CERTIFICATE-----";

    if !has_private_key(&pem) {
        return pem;
    }

    let mut certificates = String::new();
    for block in pem.split(BEGIN).skip(1) {
        if let Some((content, _)) = block.split_once(END) {
            certificates.extend([BEGIN, content, END, "\n"]);
        }
    }
    certificates
}

text_enum! {
    /// The name of a setting that is stored encrypted.
    EncryptedSetting {
        /// The headers to add.
        Headers = "headers",
        /// The user name and password for Basic authentication.
        BasicAuth = "basic_auth",
        /// The OAuth2 client.
        OAuth2 = "oauth2",
        /// The certificates and the private key.
        Tls = "tls",
        /// The script.
        Transform = "transform",
    }
}

impl EncryptedSetting {
    /// Returns the error for a value of the wrong type. Serde's own message would quote the value,
    /// which may be a secret.
    pub(super) fn type_error_message(self) -> &'static str {
        match self {
            Self::Headers => "must be a mapping from header names to strings",
            Self::BasicAuth => "must be a mapping with the strings `username` and `password`",
            Self::OAuth2 => {
                "must be a mapping with the strings `token_url`, `client_id` and `client_secret`, \
                 and optionally `scopes` (a list of strings), `params` (a mapping of strings) and \
                 `client_auth` (basic or body)"
            }
            Self::Tls => {
                "must be a mapping with any of the strings `ca`, `cert` and `key`, in PEM format"
            }
            Self::Transform => "must be a string with JavaScript",
        }
    }
}

/// The content of the column `subscriptions.encrypted_settings`.
/// [`SubscriptionSettings`](super::settings::SubscriptionSettings) describes the limits of the
/// fields.
#[derive(Clone, Default, PartialEq, Eq, Serialize, Deserialize, derive_more::Debug)]
pub struct EncryptedSettings {
    /// The headers to add to each request.
    pub headers: Option<Headers>,
    /// The credentials for Basic authentication.
    pub basic_auth: Option<BasicAuth>,
    /// The client that requests OAuth2 tokens.
    pub oauth2: Option<OAuth2>,
    /// The certificates for an https receiver.
    pub tls: Option<Tls>,
    /// The script that changes each request.
    #[debug(skip)]
    pub transform: Option<String>,
}

impl EncryptedSettings {
    /// Returns the names of the settings that are set.
    pub fn names(&self) -> Vec<EncryptedSetting> {
        EncryptedSetting::ALL
            .into_iter()
            .filter(|name| self.is_set(*name))
            .collect()
    }

    fn is_set(&self, name: EncryptedSetting) -> bool {
        match name {
            EncryptedSetting::Headers => self.headers.is_some(),
            EncryptedSetting::BasicAuth => self.basic_auth.is_some(),
            EncryptedSetting::OAuth2 => self.oauth2.is_some(),
            EncryptedSetting::Tls => self.tls.is_some(),
            EncryptedSetting::Transform => self.transform.is_some(),
        }
    }

    /// Removes `headers` and `tls` if they are empty.
    pub fn without_empty(self) -> Self {
        Self {
            headers: self.headers.filter(|headers| !headers.is_empty()),
            tls: self.tls.filter(|tls| *tls != Tls::default()),
            ..self
        }
    }
}
