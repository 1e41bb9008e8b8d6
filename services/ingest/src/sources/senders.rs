//! Guesses whether a rejected request came from the source's provider, or is a *stray*, such as a
//! request from a scanner.
//!
//! Anybody can imitate a provider, so this decides only what is reported, never what is accepted.

use actix_web::http::header::HeaderMap;
use hooks_verify::{Locations, Reason};
use serde_json::Value;

/// Headers that a scheme may sign, but that any client or proxy sends.
const COMMON_HEADERS: [&str; 6] = [
    "content-length",
    "content-type",
    "date",
    "host",
    "user-agent",
    "x-request-id",
];

/// Who seems to have sent a rejected request.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ApparentSender {
    /// The request has the scheme's signature or credential, or one of the provider's headers.
    Provider,
    /// The request has a wrong signature, but this provider sends such requests on purpose to test
    /// a URL.
    ProviderTestingUrl,
    /// The request lacks the headers that the provider sends, or is a test event from
    /// `hooksctl send`.
    Stray,
    /// There is no way to tell. For example, with a `bearer` verifier, a provider that omits its
    /// token looks like any other client.
    Unknown,
}

/// The headers by which a source recognises its provider, in lower case.
#[derive(Debug)]
pub struct ProviderHeaders {
    credentials: Vec<String>,
    others: Vec<String>,
}

impl ProviderHeaders {
    /// Reads the header names from a source's `verifier` setting.
    pub fn new(verifier: &Value, is_published: bool) -> Self {
        let locations = Locations::from_verifier(verifier);
        let mut credentials = locations.credential_headers();
        let mut others = locations.scheme_headers;
        others.retain(|name| !credentials.contains(name));
        others.retain(|name| !COMMON_HEADERS.contains(&name.as_str()));

        if is_published {
            credentials.push("authorization".to_owned());
            others.clear();
        }
        Self {
            credentials,
            others,
        }
    }

    /// Classifies a rejected request. `reason` says why its verification has failed, if it has.
    pub fn sender(&self, headers: &HeaderMap, reason: Option<Reason>) -> ApparentSender {
        // A signature or a credential can also be in the query or the body.
        let has_signature = matches!(
            reason,
            Some(Reason::BadSignature | Reason::Stale | Reason::Future)
        );
        let mut names = self.credentials.iter().chain(&self.others);

        if has_signature || names.any(|name| headers.contains_key(name.as_str())) {
            ApparentSender::Provider
        } else if self.others.is_empty() {
            ApparentSender::Unknown
        } else {
            ApparentSender::Stray
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use actix_web::http::header::{HeaderName, HeaderValue};

    #[test]
    fn provider_is_recognised_by_its_signature_credential_or_headers() {
        for (preset, header, reason, expected) in [
            (
                "github",
                "host",
                Some(Reason::MissingHeader),
                ApparentSender::Stray,
            ),
            ("github", "authorization", None, ApparentSender::Stray),
            (
                "github",
                "x-github-delivery",
                None,
                ApparentSender::Provider,
            ),
            ("stripe", "stripe-signature", None, ApparentSender::Provider),
            (
                "adyen",
                "host",
                Some(Reason::BadSignature),
                ApparentSender::Provider,
            ),
            ("bearer", "authorization", None, ApparentSender::Provider),
            ("bearer", "host", None, ApparentSender::Unknown),
        ] {
            let mut headers = HeaderMap::new();
            headers.insert(
                HeaderName::from_static(header),
                HeaderValue::from_static("x"),
            );
            let known = ProviderHeaders::new(&Value::from(preset), false);

            assert_eq!(
                known.sender(&headers, reason),
                expected,
                "{preset} {header}"
            );
        }
    }
}
