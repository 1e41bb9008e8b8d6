//! Which keys of a scheme belong to which `type`. A key that no type lists is for all types.

use crate::config::report::ValidationReport;
use crate::config::scheme_tree::Table;
use crate::config::scheme_type::SchemeType;
use crate::schemes::renewable::SIGNING_OPTIONS;
use hooks_input::FieldError;
use hooks_input::settings::unknown_key;
use serde_json::{Map, Value};
use std::sync::LazyLock;

/// The keys of all types.
static ALL_KEYS: LazyLock<Vec<String>> = LazyLock::new(|| {
    let schema = schemars::schema_for!(super::SchemeSettings).to_value();
    let properties = schema["properties"].as_object();
    properties
        .into_iter()
        .flat_map(Map::keys)
        .cloned()
        .collect()
});

fn keys_of(scheme_type: SchemeType) -> &'static [&'static str] {
    match scheme_type {
        SchemeType::Signature(_) => &[
            "signature",
            "signature_any",
            "signed",
            "algorithm",
            "encoding",
            "format",
            "hook0_v1",
            "repeat_format",
            "split",
            "single_signature",
            "require",
            "key",
        ],
        SchemeType::Jws => &[
            "signature",
            "prefix",
            "algorithm",
            "key",
            "key_api",
            "key_set",
            "key_set_url",
            "issuer",
            "audience",
            "service_account",
            "claims",
            "body_hash",
            "mask_token",
            "token_lifetime",
        ],
        SchemeType::Token => &["from", "prefix", "key"],
        SchemeType::AppStore => &["bundle_id", "environment", "app_id", "certificate"],
        SchemeType::Braintree => &["public_key"],
        SchemeType::Ip => &["allow"],
        SchemeType::PayPal => &["webhook_id", "certificate"],
        SchemeType::Sns => &["topic_arns", "certificate"],
        SchemeType::Twilio => &["shared_keys"],
        SchemeType::Adyen | SchemeType::Basic | SchemeType::Contentful | SchemeType::Publish => &[],
    }
}

/// The names of the types that `key` is for. Empty if `own_type` may have it.
fn other_owners(key: &str, own_type: SchemeType) -> Vec<&'static str> {
    if keys_of(own_type).contains(&key) {
        return Vec::new();
    }

    SchemeType::NAMES
        .into_iter()
        .filter(|(_, scheme_type)| keys_of(*scheme_type).contains(&key))
        .map(|(name, _)| name)
        .collect()
}

/// Makes an error about an unknown key offer only the keys that the table's type may have.
pub(super) fn offer_own_keys(error: &mut FieldError, table: &Table) {
    let first_step = error.field.split(['.', '[']).next().unwrap_or_default();
    if let Some(own_type) = table.scheme_type()
        && !ALL_KEYS.iter().any(|key| key == first_step)
    {
        let mut own_keys: Vec<&str> = ALL_KEYS.iter().map(String::as_str).collect();
        own_keys.retain(|key| other_owners(key, own_type).is_empty());
        *error = unknown_key(&error.field, &own_keys);
    }
}

/// The table without the keys that only other types have. Reports those keys.
pub(super) fn without_foreign_keys(table: &Table, report: &ValidationReport) -> Map<String, Value> {
    let mut map = table.map.clone();
    let Some(own_type) = table.scheme_type() else {
        return map;
    };

    map.retain(|key, _| {
        let key = key.as_str();
        let owners = other_owners(key, own_type);
        if owners.is_empty() {
            return true;
        }

        // Contentful's check ignores these keys, but they are part of the ids of stored events.
        let is_in_id = own_type == SchemeType::Contentful && SIGNING_OPTIONS.contains(&key);
        if !is_in_id {
            let message = format!("is only for type {}", owners.join(", "));
            report.error(table.key_path(key), message);
        }
        false
    });
    map
}
