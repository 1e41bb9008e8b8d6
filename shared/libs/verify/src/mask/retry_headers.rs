//! Recognises the headers with which a provider marks a request as its retry.
//!
//! They describe the way to the relay, not to the handler. Many handlers skip a marked request,
//! assuming that they have already seen the event. But if a retry was stored, the earlier attempts
//! were not, so the handler would skip its only copy.

use super::locations::{Locations, is_same_name};
use crate::Header;

/// The headers of Jira, Slack, Square and Zoom that a first attempt doesn't have.
///
/// Counters that every request has, such as `Twitch-Eventsub-Message-Retry`, are not listed, because
/// some libraries reject a request without them.
const RETRY_HEADERS: [&str; 7] = [
    "x-atlassian-webhook-retry",
    "x-slack-retry-num",
    "x-slack-retry-reason",
    "square-retry-number",
    "square-retry-reason",
    "x-zoom-retry-num",
    "x-zoom-retry-reason",
];

impl Locations {
    /// Whether this header marks the request as a provider's retry, and the scheme doesn't need it.
    pub fn marks_retry(&self, name: &[u8], headers: &[Header]) -> bool {
        let is_listed = RETRY_HEADERS
            .iter()
            .any(|header| is_same_name(name, header));
        is_listed && !self.is_used_by_scheme(name, headers)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[test]
    fn header_that_a_signature_covers_is_kept() {
        let name = "X-Slack-Retry-Num";
        let listed = [("X-Contentful-Signed-Headers".into(), name.into())];
        let signed = json!({"type": "hmac", "signed": "{header:X-Slack-Retry-Num}.{body}"});

        for (verifier, is_removed) in [
            (json!("slack"), true),
            (json!("contentful"), false),
            (signed, false),
        ] {
            let locations = Locations::from_verifier(&verifier);
            let marks_retry = locations.marks_retry(name.as_bytes(), &listed);
            assert_eq!(marks_retry, is_removed, "{verifier}");
        }
    }
}
