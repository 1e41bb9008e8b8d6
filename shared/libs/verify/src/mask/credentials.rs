//! Finds the *locations* where a source's requests hold a credential itself rather than a
//! signature, such as `header:X-Gitlab-Token`. Such values are masked for display and not
//! forwarded. Works from the configuration alone, because most callers do not have the secrets.
//!
//! A *table* is the settings of one of the verifier's schemes.

use crate::config::formats::texts;
use crate::config::scheme_tree::{self, Table};
use crate::config::scheme_type::SchemeType;
use crate::presets::presets;
use crate::request::selector::Selector;
use crate::schemes::special::SIGNED_HEADERS;
use crate::schemes::template::Template;
use serde_json::Value;
use std::sync::LazyLock;

/// Headers that hold credentials in any scheme.
const CREDENTIAL_HEADERS: [&str; 3] = ["authorization", "cookie", "jwt-assertion"];

/// A header, parameter or field with one of these words in its name holds a credential in any
/// scheme.
const SECRET_WORDS: [&str; 6] = [
    "token", "secret", "password", "api-key", "apikey", "api_key",
];

/// The prefix of a location that holds a weak signature in a header. A *weak* signature covers part
/// of the body, but is valid for other bodies too.
///
/// The prefix is not `header:`, because push removes those headers, and receivers need the
/// signature.
pub(super) const WEAK_HEADER: &str = "weak_header:";
/// As [`WEAK_HEADER`], for a query parameter.
pub(super) const WEAK_QUERY: &str = "weak_query:";

/// The locations where presets receive a secret in a handshake, such as Notion's
/// `json:/verification_token`. Handshakes are not stored, so events normally have no credential
/// there.
static HANDSHAKE_LOCATIONS: LazyLock<Vec<String>> = LazyLock::new(|| {
    presets()
        .flat_map(|preset| scheme_tree::tables(preset.verifier))
        .flat_map(|table| handshake_credentials(&table))
        .collect()
});

/// The prefix that marks one of the [`HANDSHAKE_LOCATIONS`] as holding a credential in a scheme's
/// events too.
///
/// The prefix must not change, because databases store locations with it and never remove them.
const IN_EVENTS: &str = "in_events:";

/// Whether a header's name alone shows that its value is a credential.
pub fn is_sensitive_header(name: &str) -> bool {
    let name = name.to_ascii_lowercase();
    // Proxies pass these on with a prefix, as in `X-Forwarded-Authorization`.
    CREDENTIAL_HEADERS.iter().any(|known| name.ends_with(known)) || is_sensitive_field(&name)
}

/// As [`is_sensitive_header`], for a query parameter.
pub fn is_sensitive_parameter(name: &str) -> bool {
    name.eq_ignore_ascii_case("key") || is_sensitive_field(name)
}

/// As [`is_sensitive_header`], for a field of the body.
pub(crate) fn is_sensitive_field(name: &str) -> bool {
    let lower = name.to_ascii_lowercase();
    SECRET_WORDS.iter().any(|part| lower.contains(part))
}

/// The credentials of all alternatives of a verifier, in events and handshakes. Empty for an
/// invalid verifier, which no service accepts.
pub(crate) fn selectors(verifier: &Value) -> Vec<Selector> {
    let mut locations: Vec<Selector> = Vec::new();
    for selector in scheme_tree::tables(verifier)
        .iter()
        .flat_map(table_credentials)
    {
        if !locations.contains(&selector) {
            locations.push(selector);
        }
    }
    locations
}

/// All locations that hold a credential, written as in the configuration: headers, query
/// parameters, JSON and form fields.
pub fn credentials(verifier: &Value) -> Vec<String> {
    selectors(verifier).iter().map(Selector::spelling).collect()
}

/// The names of the headers that a verifier reads or signs, in lower case. A receiver needs them
/// for its own check.
pub(crate) fn scheme_headers(verifier: &Value) -> Vec<String> {
    let mut selectors = Vec::new();
    for table in scheme_tree::tables(verifier) {
        let map = &table.map;
        for key in ["signature", "from", "id", "id_join", "id_join_fallback"] {
            selectors.extend(parse_selectors(map.get(key)));
        }
        if let Some(timestamp) = map.get("timestamp") {
            selectors.extend(parse_selectors(timestamp.get("from")));
        }
        for template in signed_templates(&table) {
            selectors.extend(template.fields().cloned());
        }
        if table.scheme_type() == Some(SchemeType::Contentful) {
            selectors.push(Selector::Header(SIGNED_HEADERS.to_owned()));
        }
    }

    selectors
        .iter()
        .filter_map(Selector::header)
        .map(str::to_ascii_lowercase)
        .collect()
}

/// The verifier's credential locations in events that are also in [`HANDSHAKE_LOCATIONS`], each
/// with the prefix [`IN_EVENTS`].
pub(super) fn in_events_locations(verifier: &Value) -> Vec<String> {
    scheme_tree::tables(verifier)
        .iter()
        .flat_map(event_credentials)
        .filter(|place| HANDSHAKE_LOCATIONS.contains(place))
        .map(|place| format!("{IN_EVENTS}{place}"))
        .collect()
}

/// Converts a recorded location into the selector of a credential in events, by removing any
/// [`IN_EVENTS`] prefix. `None` if only handshakes use the location.
pub(super) fn location_in_events(location: &str) -> Option<&str> {
    if HANDSHAKE_LOCATIONS.iter().any(|place| place == location) {
        return None;
    }
    Some(location.strip_prefix(IN_EVENTS).unwrap_or(location))
}

/// The credentials of one table, in events and handshakes.
fn table_credentials(table: &Table) -> Vec<Selector> {
    [event_credentials(table), handshake_credentials(table)]
        .iter()
        .flatten()
        .filter_map(|text| Selector::parse(text).ok())
        .collect()
}

/// The entries of a table's `signature` that name the `Authorization` header.
pub(super) fn signatures_in_authorization(table: &Table) -> Vec<String> {
    let mut places = owned_texts(table.map.get("signature"));
    places.retain(|place| place.eq_ignore_ascii_case("header:Authorization"));
    places
}

/// The locations where a table's events have a credential.
pub(super) fn event_credentials(table: &Table) -> Vec<String> {
    let map = &table.map;
    let has_body_hash = map.get("body_hash").is_some_and(|hash| !hash.is_null());
    let is_masked = map.get("mask_token") == Some(&Value::Bool(true));

    match table.scheme_type() {
        Some(SchemeType::Token) => owned_texts(map.get("from")),
        Some(SchemeType::Basic) => vec!["header:Authorization".into()],
        // A token that does not cover the body is valid for every body, so it is a credential. The
        // same holds if handlers ignore its digest of the body (`mask_token`).
        Some(SchemeType::Jws) if !has_body_hash || is_masked => owned_texts(map.get("signature")),
        Some(
            SchemeType::Signature(_)
            | SchemeType::Jws
            | SchemeType::Adyen
            | SchemeType::AppStore
            | SchemeType::Braintree
            | SchemeType::Contentful
            | SchemeType::Ip
            | SchemeType::PayPal
            | SchemeType::Publish
            | SchemeType::Sns
            | SchemeType::Twilio,
        )
        | None => reusable_signatures(table),
    }
}

/// The locations of a table's signature, if it covers no part of the body. Such a signature is
/// valid for every body, so it is a credential.
fn reusable_signatures(table: &Table) -> Vec<String> {
    if signed_templates(table).any(|template| template.ignores_body()) {
        return owned_texts(table.map.get("signature"));
    }
    Vec::new()
}

/// The locations of the weak signatures that a verifier defines with `signed`. Leaves out
/// signatures inside the body, because they cannot be masked.
pub(super) fn weak_locations(verifier: &Value) -> Vec<String> {
    let mut locations = Vec::new();
    for table in scheme_tree::tables(verifier) {
        if !is_weak(&table) {
            continue;
        }

        for selector in parse_selectors(table.map.get("signature")) {
            match selector {
                Selector::Header(name) => locations.push(format!("{WEAK_HEADER}{name}")),
                Selector::HeaderFamily(stem) => locations.push(format!("{WEAK_HEADER}{stem}{{n}}")),
                Selector::Query(name) => locations.push(format!("{WEAK_QUERY}{name}")),
                _ => {}
            }
        }
    }

    locations.dedup();
    locations
}

/// Whether a table's signature covers a part of the body, but can be valid for another body too.
///
/// A signature that covers nothing of the body does not count as weak, but as a credential.
fn is_weak(table: &Table) -> bool {
    // These providers put the whole event into one form field, so signing that field is enough.
    // Other providers' forms may have more fields, which are not signed.
    let sends_only_payload = matches!(table.preset, Some("gitea" | "forgejo"));

    signed_templates(table)
        .filter(|template| !(sends_only_payload && template.signs_form_payload()))
        .any(|template| !template.binds_body() && !template.ignores_body())
}

/// The locations where a table's handshakes receive a secret or the `verify_token`.
fn handshake_credentials(table: &Table) -> Vec<String> {
    let Some(Value::Array(rules)) = table.map.get("challenge") else {
        return Vec::new();
    };

    let mut locations = Vec::new();
    for rule in rules {
        if let Some(placeholder) = rule["store_secret"].as_str() {
            locations.push(placeholder.trim_matches(['{', '}']).to_owned());
        }
        if let Some(name) = rule["check"]["query"].as_str() {
            locations.push(format!("query:{name}"));
        }
    }
    locations
}

/// The valid templates in a table's `signed`.
pub(crate) fn signed_templates(table: &Table) -> impl Iterator<Item = Template> {
    owned_texts(table.map.get("signed"))
        .into_iter()
        .filter_map(|text| Template::parse(&text).ok())
}

/// The valid selectors in a string or a list of strings.
fn parse_selectors(value: Option<&Value>) -> impl Iterator<Item = Selector> {
    owned_texts(value)
        .into_iter()
        .filter_map(|text| Selector::parse(&text).ok())
}

fn owned_texts(value: Option<&Value>) -> Vec<String> {
    value
        .and_then(texts)
        .into_iter()
        .flatten()
        .map(str::to_owned)
        .collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[test]
    fn credentials_are_found_without_the_secrets() {
        for (verifier, expected) in [
            (json!("github"), &[][..]),
            (json!("netlify"), &[]),
            (json!("gitlab"), &["header:X-Gitlab-Token"]),
            (
                json!("cloudevents"),
                &["header:Authorization", "query:access_token"],
            ),
            (json!("postmark"), &["header:Authorization"]),
            (json!("microsoft_graph"), &["json:/value/*/clientState"]),
            (json!("asana"), &["header:X-Hook-Secret"]),
            (json!("notion"), &["json:/verification_token"]),
            (json!("meta"), &["query:hub.verify_token"]),
            (
                json!({"preset": "netlify", "body_hash": null}),
                &["header:X-Webhook-Signature"],
            ),
            (json!("mailgun"), &[]),
            (
                json!({"type": "hmac", "signature": "header:X-Sig", "signed": "{timestamp}{url}"}),
                &["header:X-Sig"],
            ),
            (
                json!([{"type": "token", "from": "form:a"}, "github"]),
                &["form:a"],
            ),
            (
                json!({"combine": "all", "of": ["standard_webhooks", "basic-of-nobody"]}),
                &[],
            ),
            (
                json!({"combine": "all", "of": [
                    "standard_webhooks",
                    "generic_basic",
                    {"type": "token", "from": "header:X-Key"},
                ]}),
                &["header:Authorization", "header:X-Key"],
            ),
        ] {
            assert_eq!(credentials(&verifier), expected, "{verifier}");
        }
    }
}
