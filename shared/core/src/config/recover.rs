//! The setting `recover` of a source: where to ask for events that the provider could not deliver.

use crate::{FieldError, Secret};
use hooks_input::settings::{DAY, HttpUrl, Id, MINUTE, Reader, SecretText, Span, Written};
use schemars::JsonSchema;
use serde::Deserialize;
use std::time::Duration;

/// How ingest asks a provider for missed events.
#[derive(Debug, Clone)]
pub struct RecoverSettings {
    /// The provider, and which of its webhooks to ask about.
    pub provider: RecoveryProvider,
    /// The base of the provider's API, without a slash at the end.
    pub api_url: String,
    /// The time between two checks.
    pub every: Duration,
    /// The token or API key. Only ingest reads it, so it is empty in other programs.
    pub credential: Secret,
}

/// A provider whose API lists the events that it could not deliver.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum RecoveryProvider {
    /// A webhook of a repository, an organization or an app on GitHub.
    GitHub {
        /// The path of the webhook in the API.
        hook: String,
        /// The app that owns the webhook. The credential is then the app's private key.
        app: Option<String>,
    },
    /// A Stripe account.
    Stripe {
        /// The id of the webhook endpoint.
        hook: Option<String>,
    },
}

impl RecoveryProvider {
    fn default_api_url(&self) -> &'static str {
        match self {
            Self::GitHub { .. } => "https://api.github.com",
            Self::Stripe { .. } => "https://api.stripe.com",
        }
    }

    /// The default of the setting `every`.
    ///
    /// Stripe allows a small account 10,000 reads a month, which all of its applications share. A
    /// check takes two, so hourly checks take 1,440. They can be rare, because Stripe also retries.
    fn default_interval(&self) -> Duration {
        match self {
            Self::GitHub { .. } => Duration::from_mins(5),
            Self::Stripe { .. } => Duration::from_hours(1),
        }
    }
}

impl RecoverSettings {
    /// The name of the member that has the credential, in a `recover` that is not parsed yet.
    pub fn credential_name(recover: &serde_json::Value) -> &'static str {
        if recover["with"] == "github" && recover["app"].is_null() {
            "token"
        } else {
            "key"
        }
    }

    /// Checks that `preset`, the source's verifier, belongs to the same provider. Otherwise stored
    /// events could not be matched with those that the provider lists.
    ///
    /// # Errors
    /// The verifier belongs to another provider.
    pub fn check(&self, preset: Option<&str>) -> Result<(), FieldError> {
        let name = match self.provider {
            RecoveryProvider::GitHub { .. } => "github",
            RecoveryProvider::Stripe { .. } => "stripe",
        };

        match preset {
            Some(preset) if preset == name => Ok(()),
            _ => Err(format!("`with: {name}` needs `verifier: {name}` in the same source").into()),
        }
    }
}

/// # Recovery
///
/// Under `sources.<name>.recover`. For GitHub, set one of `repository`, `organization` and `app`.
/// See [Handle an outage](../operate/outages.md).
#[derive(Debug, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
#[schemars(rename = "recover", extend("x-reload" = true, "x-read-by" = ["ingest"]))]
pub(super) struct RecoverKeys {
    /// The provider. The source must use the preset of that name.
    with: ProviderName,

    /// GitHub: the repository that has the webhook, such as `acme/shop`.
    repository: Option<String>,

    /// GitHub: the organization that has the webhook.
    #[schemars(with = "Option<Id>")]
    organization: Option<String>,

    /// GitHub: the id of the app that has the webhook.
    #[schemars(with = "Option<Id>")]
    app: Option<String>,

    /// GitHub: the number at the end of the webhook's page; required with `repository` and
    /// `organization`. Stripe: the endpoint's id (`we_…`); optional if only one endpoint's URL ends
    /// in `/ingest/<name>`.
    #[schemars(with = "Option<Id>")]
    hook: Option<String>,

    /// GitHub, with `repository` or `organization`: a token with the permission "Webhooks", read
    /// and write.
    #[serde(default)]
    token: Written<SecretText>,

    /// GitHub, with `app`: the app's private key in PEM format. Stripe: a restricted key that can
    /// read "Events" and "Webhook Endpoints".
    #[serde(default)]
    key: Written<SecretText>,

    /// The time between checks, from `1m` to `1d`.
    #[serde(with = "Span::<MINUTE, DAY>", default)]
    #[schemars(extend("x-otherwise" = "`5m` for GitHub, `1h` for Stripe"))]
    every: Option<Duration>,

    /// For GitHub Enterprise Server, such as `https://github.example.com/api/v3`. It needs HTTPS,
    /// except on loopback.
    #[serde(with = "HttpUrl", default)]
    #[schemars(extend("x-otherwise" = "the provider's public API"))]
    api_url: Option<String>,
}

#[derive(Debug, Deserialize, JsonSchema)]
#[serde(rename_all = "lowercase")]
#[schemars(inline)]
enum ProviderName {
    GitHub,
    Stripe,
}

impl RecoverKeys {
    /// Checks the keys together. Without a `reader`, only checks that the credential is set.
    pub(super) fn into_settings(
        mut self,
        reader: Option<Reader<'_>>,
    ) -> Result<RecoverSettings, FieldError> {
        let provider = match self.with {
            ProviderName::GitHub => self.take_github_webhook()?,
            ProviderName::Stripe => RecoveryProvider::Stripe {
                hook: self.hook.take(),
            },
        };
        let credential = self.take_credential(&provider, reader)?;

        let left_over = [
            ("repository", self.repository.is_some()),
            ("organization", self.organization.is_some()),
            ("app", self.app.is_some()),
            ("hook", self.hook.is_some()),
            ("token", self.token.is_set()),
            ("key", self.key.is_set()),
        ];
        if let Some((key, _)) = left_over.into_iter().find(|(_, is_set)| *is_set) {
            let message = "does not apply to this kind of webhook: remove it";
            return Err(FieldError::new(key, message));
        }

        let api_url = match self.api_url {
            Some(url) => encrypted_or_local(url)?,
            None => provider.default_api_url().to_owned(),
        };
        Ok(RecoverSettings {
            every: self.every.unwrap_or(provider.default_interval()),
            provider,
            api_url,
            credential,
        })
    }

    /// A webhook on GitHub belongs to a repository, an organization or an app.
    fn take_github_webhook(&mut self) -> Result<RecoveryProvider, FieldError> {
        let owners = (
            self.repository.take(),
            self.organization.take(),
            self.app.take(),
        );
        let owner_path = match owners {
            (Some(name), None, None) => format!("repos/{}", github_name("repository", name, 2)?),
            (None, Some(name), None) => format!("orgs/{}", github_name("organization", name, 1)?),
            (None, None, Some(app)) => {
                return Ok(RecoveryProvider::GitHub {
                    hook: "app/hook".to_owned(),
                    app: Some(github_name("app", app, 1)?),
                });
            }
            _ => {
                let message =
                    "set one of `repository`, `organization` and `app`, to where the webhook is";
                return Err(FieldError::new("repository", message));
            }
        };

        let problem = match self.hook.take().map(|text| text.parse::<i64>()) {
            Some(Ok(hook @ 1..)) => {
                return Ok(RecoveryProvider::GitHub {
                    hook: format!("{owner_path}/hooks/{hook}"),
                    app: None,
                });
            }
            Some(_) => "must be a whole number",
            None => "is missing",
        };
        let message =
            format!("{problem}: it is the number at the end of the webhook's page on GitHub");
        Err(FieldError::new("hook", message))
    }

    fn take_credential(
        &mut self,
        provider: &RecoveryProvider,
        reader: Option<Reader<'_>>,
    ) -> Result<Secret, FieldError> {
        let (key, written) = match provider {
            RecoveryProvider::GitHub { app: None, .. } => ("token", &mut self.token),
            _ => ("key", &mut self.key),
        };
        let written = std::mem::take(written);
        if !written.is_set() {
            let message = "is missing: ingest needs it to ask the provider";
            return Err(FieldError::new(key, message));
        }
        let Some(reader) = reader else {
            return Ok(Secret::default());
        };

        let text: String = reader.read(key, &written.value)?;
        let is_pem = matches!(provider, RecoveryProvider::GitHub { app: Some(_), .. });
        let is_token = !text.is_empty() && text.bytes().all(|byte| byte.is_ascii_graphic());
        if !is_pem && !is_token {
            let message = "is empty, or contains a space or a line break";
            return Err(FieldError::new(key, message));
        }
        Ok(text.into())
    }
}

/// Checks that the name in `key` has `parts` segments. For example, `acme/shop` has two.
fn github_name(key: &str, name: String, parts: usize) -> Result<String, FieldError> {
    if name.split('/').count() == parts && name.split('/').all(is_plain_segment) {
        return Ok(name);
    }

    let example = if parts == 2 { "acme/shop" } else { "acme" };
    let message = format!("`{name}` is not a name on GitHub: use one such as {example}");
    Err(FieldError::new(key, message))
}

/// Whether a segment needs no escaping, and has no special meaning in a path.
fn is_plain_segment(segment: &str) -> bool {
    let is_plain = |byte: u8| byte.is_ascii_alphanumeric() || b"-_.".contains(&byte);
    !matches!(segment, "" | "." | "..") && segment.bytes().all(is_plain)
}

/// Checks `api_url`.
///
/// Requests contain the credential, so they must be encrypted unless they stay on this machine.
fn encrypted_or_local(address: String) -> Result<String, FieldError> {
    let is_local = url::Url::parse(&address).is_ok_and(|url| hooks_net::remote::is_loopback(&url));
    if address.starts_with("https:") || is_local {
        return Ok(address);
    }

    let message = "must begin with https://, because requests contain the token";
    Err(FieldError::new("api_url", message))
}
