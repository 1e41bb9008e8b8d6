//! Tells a provider's rejected requests from strays, such as those of scanners.
//!
//! Anybody can imitate a provider. So this decides only what is reported, never what is accepted.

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
pub enum Sender {
    /// It has the scheme's signature or credential, or one of the provider's headers.
    Provider,
    /// It has a wrong signature, and the provider is known to send some on purpose.
    TestingProvider,
    /// It lacks the headers that the provider sends, or is a sample of `hooksctl send`.
    Stray,
    /// The source cannot tell. With `bearer`, a provider without its token looks like anybody.
    Unknown,
}

/// The headers by which a source recognises its provider, in lower case.
#[derive(Debug)]
pub struct ProviderHeaders {
    credentials: Vec<String>,
    others: Vec<String>,
}

impl ProviderHeaders {
    /// Reads them from a source's `verifier` setting.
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

    /// Classifies a rejected request. `reason` is set if its verification has failed.
    pub fn sender(&self, headers: &HeaderMap, reason: Option<Reason>) -> Sender {
        // A signature or a credential can also be in the query or the body.
        let has_signature = matches!(
            reason,
            Some(Reason::BadSignature | Reason::Stale | Reason::Future)
        );
        let mut names = self.credentials.iter().chain(&self.others);

        if has_signature || names.any(|name| headers.contains_key(name.as_str())) {
            Sender::Provider
        } else if self.others.is_empty() {
            Sender::Unknown
        } else {
            Sender::Stray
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
            ("github", "host", Some(Reason::MissingHeader), Sender::Stray),
            ("github", "authorization", None, Sender::Stray),
            ("github", "x-github-delivery", None, Sender::Provider),
            ("stripe", "stripe-signature", None, Sender::Provider),
            (
                "adyen",
                "host",
                Some(Reason::BadSignature),
                Sender::Provider,
            ),
            ("bearer", "authorization", None, Sender::Provider),
            ("bearer", "host", None, Sender::Unknown),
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
