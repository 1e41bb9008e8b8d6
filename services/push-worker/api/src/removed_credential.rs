//! Some providers authenticate with a fixed credential, such as GitLab's token, which subscriptions
//! remove by default. This decides whether a receiver may be expecting that credential, so that
//! users can be told how to forward it (docs/design/verification.md#masked-credentials).

use crate::alerts::AlertFormat;
use crate::settings::SubscriptionSettings;
use hooks_core::event::delivery::SubscriptionId;
use hooks_verify::SourceCredential;
use serde_json::Value;

/// A source's credential that a subscription's receiver does not get.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct RemovedCredential(SourceCredential);

impl RemovedCredential {
    /// Returns the credential of the source's `verifier` that a subscription removes, if any.
    /// `settings` must include the encrypted settings.
    ///
    /// Also returns `None` if the receiver can't be expecting the credential: if it is a chat
    /// service, if it verifies the subscription's `signing` scheme instead, or if the subscription
    /// sets that header itself.
    pub fn find(settings: &SubscriptionSettings, verifier: &Value) -> Option<Self> {
        let is_chat = AlertFormat::detect(&settings.url).is_some();
        if is_chat || !settings.signing.keeps_provider_signature() {
            return None;
        }

        let mut credential = SourceCredential::of(verifier)?;
        let mut headers = credential.headers.iter();
        if headers.any(|name| sets_header(settings, name)) {
            return None;
        }

        let is_only_in_query = credential.headers.is_empty();
        if settings.forward_credentials && (settings.preserve_path || !is_only_in_query) {
            return None;
        }

        // Without `preserve_path`, following the advice restores only the headers, so don't mention
        // the query parameters.
        if !is_only_in_query && !settings.preserve_path {
            credential.parameters.clear();
        }
        Some(Self(credential))
    }

    /// Whether the missing credential could explain a response with this status.
    pub fn may_cause(status: Option<i32>) -> bool {
        matches!(status, Some(400 | 401 | 403))
    }

    /// Returns advice that names the credential, says how to forward it, and warns of the risk. If
    /// the credential expires, the advice says what the receiver should check instead. The last
    /// sentence has no full stop.
    ///
    /// The suggested command uses the id, because a name may need quoting. If the subscription
    /// `is_declared` in hooks.yaml, the advice is to edit that file, because the next
    /// `subscriptions apply` would undo a command.
    pub fn advice(&self, id: &SubscriptionId, is_declared: bool) -> String {
        let credential = &self.0;
        if credential.expires {
            return format!(
                "The subscription removes the provider's credential, {credential}. {}",
                SourceCredential::EXPIRY_ADVICE
            );
        }

        let remedy = if is_declared {
            let settings = credential.settings().join(": true` and `");
            format!("set `{settings}: true` in hooks.yaml and apply it")
        } else {
            format!(
                "run `hooksctl subscriptions update {id} {}`",
                credential.options()
            )
        };

        format!(
            "The subscription removes the provider's credential, {credential}. If the receiver \
             checks it, {remedy}. {}",
            credential.risk()
        )
    }
}

/// Whether the subscription sends a value of its own in this header.
fn sets_header(settings: &SubscriptionSettings, name: &str) -> bool {
    let authenticates = settings.basic_auth.is_some() || settings.oauth2.is_some();
    if authenticates && name.eq_ignore_ascii_case("authorization") {
        return true;
    }

    let mut own_names = settings.headers.iter().flat_map(|headers| headers.keys());
    own_names.any(|own_name| own_name.eq_ignore_ascii_case(name))
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    fn advice(verifier: &Value, changes: &Value) -> Option<String> {
        let changes = changes.as_object().expect("an object");
        let settings = SubscriptionSettings::default().with(changes);
        let removed = RemovedCredential::find(&settings.expect("valid settings"), verifier)?;
        Some(removed.advice(&"sub_1".into(), false))
    }

    #[test]
    fn credential_is_named_only_if_the_receiver_may_miss_it() {
        let gitlab = json!("gitlab");
        assert!(advice(&gitlab, &json!({"headers": {"X-Team": "a"}})).is_some());

        for changes in [
            json!({"forward_credentials": true}),
            json!({"signing": "standard_webhooks"}),
            json!({"url": "https://hooks.slack.com/services/T0/B0/x"}),
            json!({"headers": {"x-gitlab-token": "another"}}),
        ] {
            assert_eq!(advice(&gitlab, &changes), None, "{changes}");
        }

        // Meta has a token only in its handshake.
        for preset in ["github", "meta"] {
            assert_eq!(advice(&json!(preset), &json!({})), None, "{preset}");
        }
    }

    #[test]
    fn forwarding_is_not_suggested_for_a_token_that_expires() {
        let text = advice(&json!("google_pubsub"), &json!({})).expect("advice");

        assert!(text.contains("the header `Authorization`"), "{text}");
        assert!(text.contains("own signature") && !text.contains("forward"));
    }

    #[test]
    fn credential_in_the_query_also_needs_the_path() {
        let verifier = json!({"type": "token", "from": "query:key"});

        let text = advice(&verifier, &json!({"forward_credentials": true})).expect("advice");
        assert!(text.contains("the query parameter `key`"), "{text}");
        assert!(text.contains("--forward-credentials --preserve-path`"));

        let both = json!({"forward_credentials": true, "preserve_path": true});
        assert_eq!(advice(&verifier, &both), None);
    }
}
