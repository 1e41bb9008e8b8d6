//! `inspector.oidc`: single sign-on.

use hooks_core::{FieldError, Secret};
use hooks_input::settings::{DAY, HOUR, Id, Reader, SecretText, Span, Written, default, parsed};
use hooks_net::remote::is_loopback;
use schemars::JsonSchema;
use serde::{Deserialize, Deserializer};
use std::time::Duration;
use url::Url;

/// Where the provider sends the browser back to.
const CALLBACK: &str = "/login/oidc";

/// # Single sign-on
///
/// Under `inspector.oidc`. Give all inspectors the same settings.
#[derive(Debug, Clone, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
#[schemars(rename = "oidc", extend("x-read-by" = ["inspector"]))]
pub struct OidcSettings {
    /// The provider's URL, exactly as the provider writes it. HTTPS, except on loopback. If it
    /// changes, every user needs a link from `hooksctl users connect`.
    #[serde(deserialize_with = "issuer")]
    pub issuer: String,

    /// The id of the client that you registered at the provider.
    #[serde(deserialize_with = "client_id")]
    #[schemars(with = "Id")]
    pub client_id: String,

    /// The client's secret. Only the inspector needs its variable.
    #[serde(rename = "client_secret")]
    written_secret: Written<SecretText>,

    /// The inspector's address followed by `/login/oidc`. Register it at the provider.
    #[serde(deserialize_with = "redirect_url")]
    pub redirect_url: String,

    /// Rejects passwords, and stops the sessions, personal tokens and invites of users who are not
    /// connected to `issuer`. `hooksctl doctor` lists them beforehand.
    #[serde(default)]
    pub required: bool,

    /// How long a sign-in at the provider counts, from `1h` to `90d`. Somebody whom the provider
    /// removes keeps access for up to this long. A shorter time also applies to past sign-ins.
    #[serde(with = "Span::<HOUR, { 90 * DAY }>", default = "default::days::<7>")]
    pub recheck_after: Duration,

    /// The client's secret. Always empty outside the inspector.
    #[serde(skip)]
    pub client_secret: Secret,
}

impl OidcSettings {
    /// Sets `client_secret`. Without a `reader`, only checks how it is written.
    pub(super) fn read_secret(&mut self, reader: Option<Reader<'_>>) -> Result<(), FieldError> {
        let written = &self.written_secret.value;
        if !written.is_string() {
            return Err(hooks_input::yaml::NOT_A_STRING.into());
        }

        if let Some(reader) = reader {
            self.client_secret = not_empty(&reader.read::<String>("", written)?)?.into();
        }
        Ok(())
    }

    /// The address of the inspector at which single sign-on works.
    pub fn base_url(&self) -> &str {
        self.redirect_url.strip_suffix(CALLBACK).unwrap_or_default()
    }

    /// The provider's name as pages show it, which is its host name.
    pub fn provider_name(&self) -> String {
        Url::parse(&self.issuer)
            .ok()
            .and_then(|url| url.host_str().map(str::to_owned))
            .unwrap_or_default()
    }
}

fn not_empty(text: &str) -> Result<String, FieldError> {
    if text.is_empty() {
        Err("must not be empty".into())
    } else {
        Ok(text.to_owned())
    }
}

fn is_secure(url: Url) -> bool {
    url.scheme() == "https" || (url.scheme() == "http" && is_loopback(&url))
}

fn secure_url(text: &str) -> Result<String, FieldError> {
    if Url::parse(text).is_ok_and(is_secure) && !text.contains(['?', '#', '@']) {
        return Ok(text.to_owned());
    }

    Err(
        "must be an https:// URL without a query or credentials; http:// works only on loopback"
            .into(),
    )
}

/// The URL is not normalised, because issuers are compared as text.
fn issuer<'de, D: Deserializer<'de>>(from: D) -> Result<String, D::Error> {
    parsed(from, secure_url)
}

fn client_id<'de, D: Deserializer<'de>>(from: D) -> Result<String, D::Error> {
    parsed(from, not_empty)
}

fn redirect_url<'de, D: Deserializer<'de>>(from: D) -> Result<String, D::Error> {
    parsed(from, |text| {
        if !text.ends_with(CALLBACK) {
            return Err(format!("must be the inspector's address followed by {CALLBACK}").into());
        }
        secure_url(text)
    })
}
