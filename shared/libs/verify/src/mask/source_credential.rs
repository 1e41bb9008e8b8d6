//! Describes the credential that a provider sends with every event, such as GitLab's token. Push
//! removes that credential by default, so pages and commands must tell users about it.

use super::credentials::{event_credentials, signatures_in_authorization};
use crate::config::scheme_tree::{self, Table, is_published};
use crate::config::scheme_type::SchemeType;
use crate::request::selector::Selector;
use serde_json::Value;
use std::fmt;

/// Where a source's events have a credential outside the body, which push removes by default. A
/// signature in `Authorization` counts as one.
///
/// It is displayed as prose with backticks, such as "the header `X-Gitlab-Token`".
#[derive(Debug, Clone, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct SourceCredential {
    /// The names of the headers, spelled as in the verifier.
    pub headers: Vec<String>,
    /// The names of the query parameters.
    pub parameters: Vec<String>,
    /// Whether the credential is a token that expires. Messages then show [`Self::EXPIRY_ADVICE`]
    /// instead of suggesting to forward it.
    pub expires: bool,
    /// Whether ingest or a handler would accept the credential with any body.
    pub is_reusable: bool,
    /// Whether the credential is the provider's signature, so removing it leaves requests unsigned.
    pub is_signature: bool,
}

impl SourceCredential {
    /// Advice for a credential that expires. The text has no final full stop.
    pub const EXPIRY_ADVICE: &str = "The token expires and cannot be renewed, so a handler that checks \
        it would reject late deliveries. Let the handler check the subscription's own signature \
        instead";

    /// Finds the credential of a `verifier` setting. `None` if its events have none, or have it only
    /// in the body. The token of a handshake does not count, because no receiver gets handshakes.
    pub fn of(verifier: &Value) -> Option<Self> {
        if is_published(verifier) {
            return None;
        }

        let tables = scheme_tree::tables(verifier);
        let mut credential = Self {
            expires: tables.iter().any(has_expiring_credential),
            is_reusable: tables
                .iter()
                .any(|table| !event_credentials(table).is_empty()),
            is_signature: tables
                .iter()
                .any(|table| !signatures_in_authorization(table).is_empty()),
            ..Self::default()
        };

        let signatures = tables.iter().flat_map(signatures_in_authorization);
        for place in tables.iter().flat_map(event_credentials).chain(signatures) {
            let (names, name) = match Selector::parse(&place) {
                Ok(Selector::Header(name)) => (&mut credential.headers, name),
                Ok(Selector::Query(name)) => (&mut credential.parameters, name),
                _ => continue,
            };
            if !names.contains(&name) {
                names.push(name);
            }
        }

        if credential.is_empty() {
            return None;
        }
        Some(credential)
    }

    /// The risk of forwarding the credential, which every suggestion to forward it must mention.
    /// The text has no final full stop.
    pub fn risk(&self) -> &'static str {
        if self.is_reusable {
            "The receiver can then forge this source's events"
        } else {
            "It is signed for one event, so the receiver can't get others accepted with it"
        }
    }

    /// Whether neither a header nor a query parameter holds a credential.
    pub fn is_empty(&self) -> bool {
        self.headers.is_empty() && self.parameters.is_empty()
    }

    /// The settings that a subscription needs to forward the credential. A query parameter also
    /// needs `preserve_path`, because the query is not sent otherwise.
    pub fn settings(&self) -> &'static [&'static str] {
        if self.headers.is_empty() {
            &["forward_credentials", "preserve_path"]
        } else {
            &["forward_credentials"]
        }
    }

    /// [`Self::settings`] as options of `hooksctl subscriptions`.
    pub fn options(&self) -> String {
        let option = |setting: &&str| format!("--{}", setting.replace('_', "-"));
        let options: Vec<String> = self.settings().iter().map(option).collect();
        options.join(" ")
    }
}

/// Whether a scheme's credential is a token with a time limit. Tokens that are verified with a key
/// set always have a limit.
fn has_expiring_credential(table: &Table) -> bool {
    let algorithm = table.map.get("algorithm").and_then(Value::as_str);
    let is_from_key_set = algorithm == Some("RS256") && !event_credentials(table).is_empty();
    let has_lifetime = table
        .map
        .get("token_lifetime")
        .is_some_and(Value::is_number);
    table.scheme_type() == Some(SchemeType::Jws) && (is_from_key_set || has_lifetime)
}

impl fmt::Display for SourceCredential {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let kinds = [
            ("header", &self.headers),
            ("query parameter", &self.parameters),
        ];

        let mut places = Vec::new();
        for (kind, names) in kinds {
            if !names.is_empty() {
                places.push(format!("the {kind} `{}`", names.join("` or `")));
            }
        }
        f.write_str(&places.join(" or "))
    }
}
