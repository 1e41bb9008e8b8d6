//! The section `inspector` of hooks.yaml.

mod oidc;

pub use oidc::OidcSettings;

use hooks_core::config::{MAX_CONNECTIONS, RetentionSetting, Sections, Service};
use hooks_core::{FieldError, Secret};
use hooks_input::settings::{Count, HttpUrl, MINUTE, Reader, Span, Written, default, parsed};
use hooks_push_api::config::default_audit_retention;
use schemars::JsonSchema;
use serde::{Deserialize, Deserializer};
use serde_json::Value;
use std::time::Duration;
use url::Url;

/// # Inspector
///
/// Under `inspector`.
#[derive(Debug, Clone, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
#[schemars(rename = "inspector", extend("x-read-by" = ["inspector"]))]
pub struct InspectorSettings {
    /// The inspector's host names, besides loopback and the host of `public_url`. Other hosts get
    /// 421.
    #[serde(default)]
    pub hosts: Vec<String>,

    /// The address at which users reach subscribe. `hooksctl login` saves it.
    #[serde(with = "HttpUrl", default)]
    #[schemars(extend("x-otherwise" = "top-level `public_url`"))]
    pub subscribe_url: Option<String>,

    /// How long a browser stays signed in, at least `1m`. A stolen cookie is valid for as long.
    #[serde(with = "Span::<MINUTE>", default = "default::days::<30>")]
    pub session_ttl: Duration,

    /// Marks cookies as `Secure`. `auto` does so if the page was requested over HTTPS. With `true`
    /// and plain HTTP, nobody can sign in.
    #[serde(deserialize_with = "none_for_auto", default)]
    #[schemars(with = "Value", extend("anyOf" = [{"type": "boolean"}, {"enum": ["auto"]}]))]
    #[schemars(extend("default" = "auto"))]
    pub secure_cookies: Option<bool>,

    /// The retention of the audit log, at least `60s`. The default covers a yearly audit.
    #[serde(default = "default_audit_retention")]
    #[schemars(extend("x-read-by" = ["inspector", "push-worker"]))]
    pub audit_retention: RetentionSetting,

    /// The [database connections](../operate/performance.md#connections) of one process. With too
    /// few, pages wait for each other.
    #[serde(
        with = "Count::<3, MAX_CONNECTIONS>",
        default = "default::number::<u32, 10>"
    )]
    #[schemars(extend("x-level" = "unstable"))]
    pub max_connections: u32,

    /// A URL that the inspector requests twice a minute while
    /// [alerts can arrive](../operate/monitoring.md#notice-when-hooks-itself-is-down). It is a
    /// secret, so take it from a variable, which only the inspector needs. An empty value means no
    /// heartbeat.
    #[serde(rename = "heartbeat_url", default)]
    #[schemars(with = "HttpUrl")]
    written_heartbeat_url: Written<String>,

    /// Single sign-on with OpenID Connect.
    pub oidc: Option<OidcSettings>,

    /// The URL to request after each evaluation of problems. Always None outside the inspector.
    #[serde(skip)]
    pub heartbeat_url: Option<Secret>,
}

impl InspectorSettings {
    /// Reads the section, and reports its errors to `file`.
    pub fn read(file: &mut Sections<'_>) -> Self {
        let mut settings: Self = file.read("inspector");

        // Other programs may lack the environment variables that hold the secrets.
        let reader = (file.service == Service::Inspector).then_some(file.reader);
        if let Some(oidc) = &mut settings.oidc {
            file.report(
                "inspector.oidc.client_secret",
                oidc.read_secret(reader).err(),
            );
        }
        if let Some(reader) = reader {
            file.report(
                "inspector.heartbeat_url",
                settings.read_heartbeat_url(reader).err(),
            );
        }
        settings
    }

    fn read_heartbeat_url(&mut self, reader: Reader<'_>) -> Result<(), FieldError> {
        let text = self.written_heartbeat_url.read(reader, "")?;
        self.heartbeat_url = parse_heartbeat_url(&text.unwrap_or_default())?;
        Ok(())
    }

    /// Whether single sign-on is the only way to sign in.
    pub fn requires_oidc(&self) -> bool {
        self.oidc.as_ref().is_some_and(|oidc| oidc.required)
    }
}

fn none_for_auto<'de, D: Deserializer<'de>>(from: D) -> Result<Option<bool>, D::Error> {
    parsed(from, |text| match text {
        "auto" => Ok(None),
        "true" => Ok(Some(true)),
        "false" => Ok(Some(false)),
        _ => Err("must be auto, true or false"),
    })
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
