//! The setting `recover` of a source: where to ask for events that the provider could not deliver.

use super::table::ConfigTable;
use crate::{FieldError, Secret};
use std::ops::RangeInclusive;
use std::time::Duration;

/// The allowed range of the setting `every`.
const INTERVALS: RangeInclusive<Duration> = Duration::from_mins(1)..=Duration::from_hours(24);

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

    /// The member of `recover` that has the credential.
    fn credential_key(&self) -> &'static str {
        match self {
            Self::GitHub { app: None, .. } => "token",
            Self::GitHub { app: Some(_), .. } | Self::Stripe { .. } => "key",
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

    /// Reads the mapping `recover`. Without `with_secrets`, only checks that the credential is set.
    pub(super) fn read(table: ConfigTable<'_>, with_secrets: bool) -> Option<Self> {
        let provider = match table.text("with").as_deref() {
            Some("github") => read_github(&table)?,
            Some("stripe") => RecoveryProvider::Stripe {
                hook: table.text("hook"),
            },
            _ => {
                table.reject("with", "must be github or stripe");
                return None;
            }
        };

        let every = table
            .duration("every")
            .unwrap_or_else(|| provider.default_interval());
        if !INTERVALS.contains(&every) {
            table.reject("every", "must be from 1m to 1d");
        }
        let api_url = table
            .parsed("api_url", parse_api_url)
            .unwrap_or_else(|| provider.default_api_url().to_owned());

        let key = provider.credential_key();
        if !table.has(key) {
            table.reject(key, "is missing: ingest needs it to ask the provider");
        }
        let credential = if with_secrets {
            read_credential(&table, &provider)
        } else {
            table.raw(key).map(|_| Secret::default())
        };

        table.finish();
        Some(Self {
            provider,
            api_url,
            every,
            credential: credential?,
        })
    }
}

fn read_credential(table: &ConfigTable<'_>, provider: &RecoveryProvider) -> Option<Secret> {
    let key = provider.credential_key();
    let text = table.text(key)?;

    let is_pem = matches!(provider, RecoveryProvider::GitHub { app: Some(_), .. });
    let is_token = !text.is_empty() && text.bytes().all(|byte| byte.is_ascii_graphic());
    if !is_pem && !is_token {
        table.reject(key, "is empty, or contains a space or a line break");
    }
    Some(Secret::from(text))
}

/// Reads which GitHub webhook to ask about. It belongs to a repository, an organization or an app.
fn read_github(table: &ConfigTable<'_>) -> Option<RecoveryProvider> {
    let owner_keys = ["repository", "organization", "app"];
    if owner_keys.iter().filter(|key| table.has(key)).count() != 1 {
        table.reject(
            "repository",
            "set one of `repository`, `organization` and `app`, to where the webhook is",
        );
        return None;
    }

    if table.has("app") {
        let app = table.parsed("app", |text| parse_name(text, 1))?;
        return Some(RecoveryProvider::GitHub {
            hook: "app/hook".to_owned(),
            app: Some(app),
        });
    }

    let owner_path = match table.parsed("repository", |text| parse_name(text, 2)) {
        Some(repository) => format!("repos/{repository}"),
        None => format!(
            "orgs/{}",
            table.parsed("organization", |text| parse_name(text, 1))?
        ),
    };
    let Some(hook) = table.count("hook", 1, i64::MAX as u64) else {
        if !table.has("hook") {
            table.reject(
                "hook",
                "is missing: it is the number at the end of the webhook's page on GitHub",
            );
        }
        return None;
    };

    Some(RecoveryProvider::GitHub {
        hook: format!("{owner_path}/hooks/{hook}"),
        app: None,
    })
}

/// Checks that a GitHub name has `parts` segments. For example, `acme/shop` has two.
fn parse_name(text: &str, parts: usize) -> Result<String, FieldError> {
    if text.split('/').count() == parts && text.split('/').all(is_plain_segment) {
        return Ok(text.to_owned());
    }

    let example = if parts == 2 { "acme/shop" } else { "acme" };
    Err(format!("`{text}` is not a name on GitHub: use one such as {example}").into())
}

/// Whether a segment needs no escaping, and has no special meaning in a path.
fn is_plain_segment(segment: &str) -> bool {
    let is_plain = |byte: u8| byte.is_ascii_alphanumeric() || b"-_.".contains(&byte);
    !matches!(segment, "" | "." | "..") && segment.bytes().all(is_plain)
}

/// Parses `api_url`.
///
/// Requests contain the credential, so they must be encrypted unless they stay on this machine.
fn parse_api_url(text: &str) -> Result<String, FieldError> {
    let address = hooks_input::url::absolute_url(text)?;
    let is_local = url::Url::parse(&address).is_ok_and(|url| hooks_net::remote::is_loopback(&url));
    if address.starts_with("https:") || is_local {
        return Ok(address);
    }
    Err("must begin with https://, because requests contain the token".into())
}
