//! Which keys of a scheme belong to which `type`. A key that no type lists is for all types.

use crate::config::report::ValidationReport;
use crate::config::scheme_tree::Table;
use crate::config::scheme_type::SchemeType;
use crate::schemes::renewable::SIGNING_OPTIONS;
use serde_json::{Map, Value};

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

/// The table without the keys that only other types have. Reports those keys.
pub(super) fn without_foreign_keys(table: &Table, report: &ValidationReport) -> Map<String, Value> {
    let mut map = table.map.clone();
    let Some(own_type) = table.scheme_type() else {
        return map;
    };

    map.retain(|key, _| {
        let key = key.as_str();
        let owners: Vec<&str> = SchemeType::NAMES
            .into_iter()
            .filter(|(_, scheme_type)| keys_of(*scheme_type).contains(&key))
            .map(|(name, _)| name)
            .collect();
        if owners.is_empty() || keys_of(own_type).contains(&key) {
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
