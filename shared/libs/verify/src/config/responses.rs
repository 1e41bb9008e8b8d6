//! The responses to providers, for stored events and for rejected requests.

use super::fields::Fields;
use crate::verdict::Reason;
use hooks_input::media_type::is_active_content;
use serde_json::Value;
use std::ops::RangeInclusive;

const NO_CONTENT: u16 = 204;

/// Warns of a configured response header that the server overrides to protect browsers.
pub(crate) fn warn_if_overridden(fields: &Fields<'_>, name: &str, value: &str) {
    let is_overridden = match name.to_ascii_lowercase().as_str() {
        "content-type" => is_active_content(value),
        "content-security-policy" | "set-cookie" => true,
        _ => false,
    };
    if is_overridden {
        fields.report.warn(format!(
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

    /// Overrides this response with `{status, content_type, body}`. Missing keys change nothing,
    /// except that the status 204 replaces the whole response.
    pub(crate) fn read(self, fields: Fields<'_>) -> Self {
        let requirement = "must be from 200 to 299: providers retry after any other status";
        let status = fields.typed("status", requirement, |status| in_range(status, 200..=299));
        let content_type = fields.text("content_type").map(str::to_owned);
        let body = fields.text("body").map(|text| text.as_bytes().to_vec());
        if let Some(content_type) = &content_type {
            warn_if_overridden(&fields, "Content-Type", content_type);
        }
        fields.finish();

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

/// Reads an HTTP status code. `None` if it is outside the range.
pub(crate) fn in_range(status: &Value, range: RangeInclusive<u16>) -> Option<u16> {
    u16::try_from(status.as_u64()?)
        .ok()
        .filter(|status| range.contains(status))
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

    /// Overrides this response with `{status, body}`. Missing keys change nothing. Does not allow
    /// 404, 410 and redirects, because providers disable endpoints that respond with them.
    pub(crate) fn read(self, fields: Fields<'_>) -> Self {
        let requirement = "must be from 400 to 599, but not 404 or 410: providers disable \
            endpoints that respond with those";
        let status = fields.typed("status", requirement, |status| {
            in_range(status, 400..=599).filter(|status| !matches!(status, 404 | 410))
        });
        let body = fields.text("body").map(str::to_owned);
        fields.finish();

        Self {
            status: status.unwrap_or(self.status),
            body: body.or(self.body),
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

/// Reads a size in bytes from a number, or from a text such as `1MiB`.
pub(crate) fn size(value: &Value) -> Option<u64> {
    let text = match value {
        Value::Number(number) => return number.as_u64(),
        Value::String(text) => text,
        _ => return None,
    };

    text.trim()
        .parse()
        .ok()
        .map(|bytesize::ByteSize(bytes)| bytes)
}
