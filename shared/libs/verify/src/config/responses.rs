//! The responses to providers, for stored events and for rejected requests.

use super::formats::{checked, status_in};
use super::report::ValidationReport;
use super::schema_transforms::without_null;
use crate::verdict::Reason;
use hooks_input::media_type::is_active_content;
use schemars::JsonSchema;
use serde::{Deserialize, Deserializer};

const NO_CONTENT: u16 = 204;

/// Under `sources.<name>.ack`. Keys that you omit keep the scheme's values, unless the status is
/// 204.
#[derive(Debug, Default, Deserialize, JsonSchema)]
#[serde(default, deny_unknown_fields)]
#[schemars(rename = "ack", title = "Response to a stored event", transform = without_null)]
pub struct AckSettings {
    /// The HTTP status. A duplicate gets 200 instead of 202.
    #[serde(deserialize_with = "ack_status")]
    #[schemars(range(min = 200, max = 299))]
    #[schemars(extend("x-otherwise" = "the preset's, or 202 without one"))]
    status: Option<u16>,
    /// The content type of `body`.
    content_type: Option<String>,
    /// The body, if the provider expects a particular one.
    #[schemars(extend("x-otherwise" = "a short text"))]
    body: Option<String>,
}

/// Under `sources.<name>.reject`. Keys that you omit keep the scheme's values.
#[derive(Debug, Default, Deserialize, JsonSchema)]
#[serde(default, deny_unknown_fields)]
#[schemars(rename = "reject", title = "Response to a rejected request", transform = without_null)]
pub struct RejectSettings {
    /// The HTTP status. It cannot be 404 or 410, because providers then disable the endpoint.
    #[serde(deserialize_with = "reject_status")]
    #[schemars(range(min = 400, max = 599))]
    #[schemars(extend("default" = RejectionResponse::DEFAULT.status, "not" = {"enum": [404, 410]}))]
    status: Option<u16>,
    /// The text of the response. Xero requires an empty one.
    #[schemars(extend("x-otherwise" = "the reason, such as `bad_signature`"))]
    body: Option<String>,
}

fn ack_status<'de, D: Deserializer<'de>>(from: D) -> Result<Option<u16>, D::Error> {
    let requirement = "must be from 200 to 299: providers retry after any other status";
    checked(from, requirement, |status| status_in(status, 200..=299))
}

/// Does not allow 404, 410 and redirects, because providers disable endpoints that respond with
/// them.
fn reject_status<'de, D: Deserializer<'de>>(from: D) -> Result<Option<u16>, D::Error> {
    let requirement = "must be from 400 to 599, but not 404 or 410: providers disable endpoints \
        that respond with those";
    checked(from, requirement, |status| {
        status_in(status, 400..=599).filter(|status| !matches!(status, 404 | 410))
    })
}

/// Warns of a configured response header that the server overrides to protect browsers.
pub(crate) fn warn_if_overridden(report: &ValidationReport, name: &str, value: &str) {
    let is_overridden = match name.to_ascii_lowercase().as_str() {
        "content-type" => is_active_content(value),
        "content-security-policy" | "set-cookie" => true,
        _ => false,
    };
    if is_overridden {
        report.warn(format!(
            "the response header {name} is not sent as configured, because it could affect the \
             console in a browser; remove it"
        ));
    }
}

/// The response to a stored event.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Ack {
    /// The HTTP status, from 200 to 299.
    pub status: u16,
    /// The content type of `body`, if the provider expects one.
    pub content_type: Option<String>,
    /// The body that the provider expects. If `None`, the relay sends its own message.
    pub body: Option<Vec<u8>>,
}

impl Ack {
    /// The default response: 200 for presets, and 202 for custom schemes. Some presets, such as
    /// Standard Webhooks, set 202 themselves.
    pub(crate) fn default_for(preset: Option<&str>) -> Self {
        Self {
            status: if preset.is_some() { 200 } else { 202 },
            content_type: None,
            body: None,
        }
    }

    /// Overrides this response. Missing keys change nothing, except that the status 204 replaces
    /// the whole response.
    pub(crate) fn with(self, settings: AckSettings, report: &ValidationReport) -> Self {
        let AckSettings {
            status,
            content_type,
            body,
        } = settings;
        let body = body.map(String::into_bytes);
        if let Some(content_type) = &content_type {
            warn_if_overridden(report, "Content-Type", content_type);
        }

        // A 204 has no body. If it still had a content type, Supabase would try to parse one.
        if status == Some(NO_CONTENT) {
            return Self {
                status: NO_CONTENT,
                content_type,
                body,
            };
        }

        Self {
            status: status.unwrap_or(self.status),
            content_type: content_type.or(self.content_type),
            body: body.or(self.body),
        }
    }
}

/// The response to a rejected request.
#[derive(Debug)]
pub(crate) struct RejectionResponse {
    status: u16,
    /// The body that the provider expects. If `None`, the relay sends the reason.
    pub(crate) body: Option<String>,
}

impl RejectionResponse {
    pub(crate) const DEFAULT: Self = Self {
        status: 401,
        body: None,
    };

    /// Overrides this response. Missing keys change nothing.
    pub(crate) fn with(self, settings: RejectSettings) -> Self {
        Self {
            status: settings.status.unwrap_or(self.status),
            body: settings.body.or(self.body),
        }
    }

    pub(crate) fn status(&self, reason: Reason) -> u16 {
        match reason {
            Reason::IpDenied => 403,
            Reason::ConfigError => 503,
            _ => self.status,
        }
    }
}
