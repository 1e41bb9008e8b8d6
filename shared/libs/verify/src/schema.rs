//! The JSON Schemas of a source's keys `verifier`, `ack` and `reject`.
//!
//! They are derived from the structs that read these settings, and have this shape:
//!
//! - `verifier` is any of `preset` (a name), `scheme`, `combination`, or a list of verifiers.
//! - Each mapping with fixed keys is a definition with `properties`, a `title` for its heading and
//!   a `description`: `ack`, `reject`, `scheme`, `combination`, `timestamp`, `key`, `body_hash`,
//!   `key_api`, `challenge`, `when`, `check` and `respond`.
//! - Every other definition is a type of values, such as `locations` or `seconds`. Its `title` is
//!   the type's name for users. A type that is written in place may have a `title` too.
//! - A key's `description` is Markdown, with links relative to the configuration reference. A key
//!   may have a `default`, or `x-otherwise`, which is a default in words.
//! - `x-level` is `advanced` on a whole mapping, or `unstable` on a key.
//! - A choice of words is `anyOf: [{enum: […]}, <a variable>]`, written in place. Numbers and
//!   booleans cannot come from variables.
//! - `null` removes a preset's key, so each key of `scheme` is `anyOf: [<its type>, {type: null}]`.
//!   Elsewhere, only `seconds` allows `null`.
//!
//! A preset may supply any key, and each `type` has its own keys, so only
//! [`Verifier::compile`](crate::Verifier::compile) finds all errors.

use crate::config::scheme_tree::Combination;
use crate::schemes::settings::SchemeSettings;

pub use crate::config::formats::PresetSchema;
pub use crate::config::responses::{AckSettings as AckSchema, RejectSettings as RejectSchema};

/// In a schema, the value of a source's `verifier`.
#[derive(Debug)]
pub struct VerifierSchema;

hooks_input::schema!(VerifierSchema, "verifier", |generator| {
    "title": "[verifier](#verifier)",
    "anyOf": [
        generator.subschema_for::<PresetSchema>(),
        generator.subschema_for::<SchemeSettings>(),
        generator.subschema_for::<Combination<Self>>(),
        {"type": "array", "minItems": 1, "items": generator.subschema_for::<Self>()},
    ],
});

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::{Value, json};

    fn definitions() -> Value {
        schemars::schema_for!(Vec<VerifierSchema>).to_value()["$defs"].take()
    }

    #[test]
    fn every_key_has_a_description() {
        for (name, definition) in definitions().as_object().unwrap() {
            for (key, schema) in definition["properties"].as_object().into_iter().flatten() {
                assert!(schema["description"].is_string(), "{name}.{key}");
            }
        }
    }

    #[test]
    fn only_the_keys_of_a_scheme_may_be_null() {
        let definitions = definitions();
        let split = &definitions["scheme"]["properties"]["split"];

        assert_eq!(split["anyOf"][1], json!({"type": "null"}));
        for name in ["ack", "key", "when", "challenge"] {
            let keys = definitions[name]["properties"].to_string();
            assert!(!keys.contains("null"), "{keys}");
        }
    }

    #[test]
    fn words_and_defaults_are_those_of_the_reader() {
        let unit = &definitions()["timestamp"]["properties"]["unit"];

        assert_eq!(unit["default"], "s");
        assert_eq!(
            unit["anyOf"][0]["enum"],
            json!(["s", "ms", "rfc3339", "http_date"])
        );
    }
}
