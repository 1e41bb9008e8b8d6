//! The section `inspector` of hooks.yaml. `shared/docs/reference/configuration.md` describes its
//! keys for users.

mod oidc;

pub use oidc::OidcSettings;

use hooks_core::config::{ConfigTable, RetentionSetting, Service};
use hooks_core::{FieldError, Secret};
use hooks_input::url::absolute_url;
use hooks_push_api::retention::read_audit_retention;
use std::time::Duration;
use url::Url;

const MIN_CONNECTIONS: u64 = 3;
const DEFAULT_MAX_CONNECTIONS: usize = 10;
const MIN_SESSION_TTL: Duration = Duration::from_secs(60);
/// Thirty days.
const DEFAULT_SESSION_TTL: Duration = Duration::from_secs(30 * 86_400);

/// The validated section `inspector` of hooks.yaml.
#[derive(Debug, Clone)]
pub struct InspectorSettings {
    /// The host names under which the pages are available, in addition to loopback.
    pub hosts: Vec<String>,
    /// The address of the subscribe service, which `hooksctl login` saves.
    pub subscribe_url: Option<String>,
    /// How long a browser stays signed in, at least a minute.
    pub session_ttl: Duration,
    /// Whether cookies are `Secure`. None stands for `auto`, the default, which makes them `Secure`
    /// if the page was requested over HTTPS. With `true` and plain HTTP, nobody can sign in.
    pub secure_cookies: Option<bool>,
    /// How long the audit log is kept.
    pub audit_retention: RetentionSetting,
    /// The maximum number of database connections that one process opens.
    pub max_connections: u32,
    /// Single sign-on, if it is configured.
    pub oidc: Option<OidcSettings>,
    /// The URL to request after each evaluation of problems. Always None outside the inspector.
    pub heartbeat_url: Option<Secret>,
}

impl InspectorSettings {
    /// Whether single sign-on is the only way to sign in.
    pub fn requires_oidc(&self) -> bool {
        self.oidc.as_ref().is_some_and(|oidc| oidc.required)
    }

    /// Reads the section. Errors are collected in `table` instead of being returned.
    pub fn read(table: ConfigTable<'_>, service: Service) -> Self {
        let mut oidc = None;
        if table.raw("oidc").is_some() {
            oidc = Some(OidcSettings::read(table.table("oidc"), service));
        }

        // Only the inspector reads the URL, because other programs may lack the environment
        // variable that holds it.
        let mut heartbeat_url = None;
        if table.raw("heartbeat_url").is_some() && service == Service::Inspector {
            heartbeat_url = table.parsed("heartbeat_url", parse_heartbeat_url).flatten();
        }

        let settings = Self {
            oidc,
            heartbeat_url,
            max_connections: table.max_connections(MIN_CONNECTIONS, DEFAULT_MAX_CONNECTIONS),
            hosts: table.texts("hosts").unwrap_or_default(),
            subscribe_url: table.parsed("subscribe_url", absolute_url),
            session_ttl: table.duration("session_ttl").unwrap_or(DEFAULT_SESSION_TTL),
            secure_cookies: table
                .parsed("secure_cookies", parse_secure_cookies)
                .flatten(),
            audit_retention: read_audit_retention(&table),
        };
        if settings.session_ttl < MIN_SESSION_TTL {
            table.reject("session_ttl", "must be at least 1m");
        }

        table.finish();
        settings
    }
}

fn parse_secure_cookies(text: &str) -> Result<Option<bool>, FieldError> {
    match text {
        "auto" => Ok(None),
        "true" => Ok(Some(true)),
        "false" => Ok(Some(false)),
        _ => Err(format!("must be auto, true or false, not `{text}`").into()),
    }
}

/// Parses the heartbeat URL. An empty text, which an unset optional variable produces, means that
/// there is no heartbeat.
///
/// # Errors
/// If it is not an HTTP URL. The error does not repeat the text, which is a secret.
pub fn parse_heartbeat_url(text: &str) -> Result<Option<Secret>, FieldError> {
    if text.is_empty() {
        return Ok(None);
    }
    if !Url::parse(text).is_ok_and(|url| matches!(url.scheme(), "http" | "https")) {
        return Err("must be an http:// or https:// URL, such as https://hc-ping.com/…".into());
    }
    Ok(Some(Secret::from(text)))
}
