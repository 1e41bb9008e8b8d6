//! `inspector.oidc`: single sign-on.

use hooks_core::config::{ConfigTable, Service};
use hooks_core::{FieldError, Secret};
use hooks_net::remote::is_loopback;
use std::time::Duration;
use url::Url;

/// Where the provider sends the browser back to.
const CALLBACK: &str = "/login/oidc";
const HOUR: Duration = Duration::from_secs(3600);
const DAY: Duration = Duration::from_secs(86_400);

/// The validated section `inspector.oidc` of hooks.yaml.
#[derive(Debug, Clone)]
pub struct OidcSettings {
    /// The identity provider's URL. It is not normalised, because issuers are compared as text.
    pub issuer: String,
    /// The id under which the inspector is registered at the provider.
    pub client_id: String,
    /// The client's secret. Always empty outside the inspector.
    pub client_secret: Secret,
    /// Where the provider sends the browser back to.
    pub redirect_url: String,
    /// Whether access is limited to users whose accounts are connected to `issuer`.
    pub required: bool,
    /// How long a user keeps access after signing in at the provider, before having to do so again.
    pub recheck_after: Duration,
}

impl OidcSettings {
    pub(super) fn read(table: ConfigTable<'_>, service: Service) -> Self {
        for key in ["issuer", "client_id", "client_secret", "redirect_url"] {
            if table.raw(key).is_none() {
                table.reject(
                    key,
                    "is missing: copy it from the client that you registered at the provider",
                );
            }
        }

        if let Some(secret) = table.raw("client_secret")
            && !secret.is_string()
        {
            table.reject("client_secret", hooks_input::yaml::NOT_A_STRING);
        }
        let secret = if service == Service::Inspector {
            table.parsed("client_secret", not_empty)
        } else {
            None
        };

        let settings = Self {
            issuer: table.parsed("issuer", secure_url).unwrap_or_default(),
            client_id: table.parsed("client_id", not_empty).unwrap_or_default(),
            client_secret: Secret::from(secret.unwrap_or_default()),
            redirect_url: table
                .parsed("redirect_url", redirect_url)
                .unwrap_or_default(),
            required: table.flag("required").unwrap_or(false),
            recheck_after: table.duration("recheck_after").unwrap_or(7 * DAY),
        };
        if !(HOUR..=90 * DAY).contains(&settings.recheck_after) {
            table.reject("recheck_after", "must be from 1h to 90d");
        }

        table.finish();
        settings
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

fn redirect_url(text: &str) -> Result<String, FieldError> {
    if !text.ends_with(CALLBACK) {
        return Err(format!("must be the inspector's address followed by {CALLBACK}").into());
    }
    secure_url(text)
}
