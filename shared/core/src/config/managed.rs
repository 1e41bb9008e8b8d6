//! Reads the settings of a managed source, which is stored in the database instead of `hooks.yaml`.
//!
//! The same code reads both kinds of source. But managed settings come from the API, so they may
//! not refer to environment variables or files. Otherwise a custom response (`ack`) could reveal
//! ingest's environment.

use super::source_keys::SourceReader;
use super::{Config, ManagedState, Source, check_name};
use crate::FieldError;
use hooks_input::settings::Reader;
use serde_json::{Map, Value};
use std::path::Path;

/// The maximum size of a source's settings as JSON. It is small because every service keeps the
/// settings of all sources in memory.
const MAX_SETTINGS_BYTES: usize = 16 * 1024;
/// Keys that need a file, or would store a secret without encryption.
const FILE_KEYS: [&str; 2] = ["secret_file", "secrets"];
const FILE_KEYS_OF_VERIFIER: [&str; 4] = ["secret", "secrets", "key_api", "verify_token"];
/// Keys that are stored apart from the settings.
const SEPARATE_KEYS: [&str; 3] = ["verifier", "secret", "verify_token"];
const USE_THE_FILE: &str = "is not available for a managed source: use hooks.yaml";

impl Config {
    /// Reads a managed source, with the top-level defaults of this file. `settings` has the keys of
    /// a source in the file, except `verifier`, `secret` and `verify_token`. The result has no
    /// signing secrets, and its verifier is not compiled.
    ///
    /// # Errors
    /// The invalid settings, each with its path, such as `retention` or `verifier[0].secret`.
    pub fn read_managed(
        &self,
        name: &str,
        verifier: &Value,
        settings: &Map<String, Value>,
    ) -> Result<Source, Vec<FieldError>> {
        let mut members = settings.clone();
        members.insert("verifier".to_owned(), verifier.clone());
        let members = Value::Object(members);
        check_size(&members).map_err(|error| vec![error])?;

        let mut errors = Vec::new();
        errors.extend(check_name(name).err().map(|error| error.within("name")));
        reject_keys(settings, verifier, &mut errors);
        reject_null_characters(&members, &mut errors);

        let reader = SourceReader {
            reader: Reader::LENIENT,
            defaults: &self.source_defaults,
            folder: Path::new(""),
            with_secrets: false,
            with_recovery_credential: true,
        };
        match reader.read(name, &members) {
            Ok(source) if errors.is_empty() => Ok(Source {
                managed: Some(ManagedState::default()),
                ..source
            }),
            Ok(_) => Err(errors),
            Err(more) => Err([errors, more].concat()),
        }
    }
}

/// Rejects settings that are too large. The error names the largest member.
fn check_size(members: &Value) -> Result<(), FieldError> {
    let size = members.to_string().len();
    if size <= MAX_SETTINGS_BYTES {
        return Ok(());
    }

    let entries = members.as_object().into_iter().flatten();
    let largest = entries.max_by_key(|(_, value)| value.to_string().len());
    let field = largest.map_or("", |(key, _)| key);
    let message = format!(
        "is too long: the settings have {size} bytes, and the limit is {MAX_SETTINGS_BYTES}"
    );
    Err(FieldError::new(field, message))
}

/// Reports the keys that a managed source must not have.
fn reject_keys(settings: &Map<String, Value>, verifier: &Value, errors: &mut Vec<FieldError>) {
    for key in settings.keys().map(String::as_str) {
        if FILE_KEYS.contains(&key) {
            errors.push(FieldError::new(key, USE_THE_FILE));
        } else if SEPARATE_KEYS.contains(&key) {
            errors.push(FieldError::new(
                key,
                "is stored apart from the settings: remove it from them",
            ));
        }
    }

    // `api_url` would let an administrator choose where ingest sends requests.
    if let Some(recover) = settings.get("recover")
        && recover.get("api_url").is_some()
    {
        errors.push(FieldError::new("recover.api_url", USE_THE_FILE));
    }

    visit("verifier", verifier, &mut |path, key, _| {
        // Like `api_url`, `key_set_url` would choose where ingest sends requests.
        if FILE_KEYS_OF_VERIFIER.contains(&key) || key == "key_set_url" {
            errors.push(FieldError::new(path, USE_THE_FILE));
        }
    });
}

/// Reports keys and strings with U+0000, which PostgreSQL cannot store.
fn reject_null_characters(members: &Value, errors: &mut Vec<FieldError>) {
    visit("", members, &mut |path, key, value| {
        if key.contains('\0') || value.as_str().is_some_and(|text| text.contains('\0')) {
            errors.push(FieldError::new(
                path.replace('\0', ""),
                "contains the character U+0000: remove it",
            ));
        }
    });
}

/// Calls `visitor` with the path, the key and the value of everything inside `value`. Items of
/// lists have an empty key.
fn visit(path: &str, value: &Value, visitor: &mut impl FnMut(&str, &str, &Value)) {
    match value {
        Value::Object(members) => {
            let dot = if path.is_empty() { "" } else { "." };
            for (key, member) in members {
                let member_path = format!("{path}{dot}{key}");
                visitor(&member_path, key, member);
                visit(&member_path, member, visitor);
            }
        }
        Value::Array(items) => {
            for (index, item) in items.iter().enumerate() {
                let item_path = format!("{path}[{index}]");
                visitor(&item_path, "", item);
                visit(&item_path, item, visitor);
            }
        }
        _ => {}
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::config::{Retention, Service, parse};
    use serde_json::json;

    fn read(name: &str, verifier: &Value, settings: &Value) -> Result<Source, Vec<FieldError>> {
        let env = |_: &str| Some("from the environment".to_owned());
        let config = parse::<Config>(
            "hooks.yaml",
            "retention: forever",
            Path::new(""),
            Service::Ingest,
            &env,
        );
        config.expect("valid").read_managed(
            name,
            verifier,
            settings.as_object().expect("a mapping"),
        )
    }

    #[test]
    fn variables_stay_as_they_are_and_defaults_come_from_the_file() {
        let ack = json!({"body": "${HOME} $${HOME} ${"});

        let source = read("a", &json!({"header": "${HOME}"}), &json!({"ack": ack})).expect("valid");

        assert_eq!(source.ack, Some(ack));
        assert_eq!(source.retention, Retention::Forever);
        assert_eq!(source.verifier["header"], "${HOME}");
    }

    #[test]
    fn url_of_a_key_set_needs_the_file_wherever_it_is() {
        let url = "https://10.0.0.1/keys";
        let preset = json!({"preset": "google_pubsub", "key_set_url": url});
        let custom = json!({"type": "jws", "algorithm": "RS256", "key_set_url": url});
        let combined = json!({"combine": "any", "of": ["github", [custom]]});

        for (verifier, field) in [
            (json!(["github", preset]), "verifier[1].key_set_url"),
            (preset, "verifier.key_set_url"),
            (custom, "verifier.key_set_url"),
            (combined, "verifier.of[1][0].key_set_url"),
        ] {
            let errors = read("a", &verifier, &json!({})).expect_err(field);
            assert!(
                matches!(&errors[..], [e] if e.field == field && e.message == USE_THE_FILE),
                "{errors:?}"
            );
        }
    }

    #[test]
    fn errors_name_the_field() {
        let github = || json!("github");
        for (name, verifier, settings, field, part) in [
            (
                "hooks.system",
                github(),
                json!({}),
                "name",
                "belong to the relay",
            ),
            (
                "a",
                github(),
                json!({"retention": "1s"}),
                "retention",
                "too short",
            ),
            ("a", github(), json!({"colour": 1}), "colour", "unknown key"),
            (
                "a",
                github(),
                json!({"secret_file": "/etc/passwd"}),
                "secret_file",
                "use hooks.yaml",
            ),
            (
                "a",
                github(),
                json!({"recover": {"with": "stripe", "key": "k", "api_url": "https://a.example"}}),
                "recover.api_url",
                "use hooks.yaml",
            ),
            (
                "a",
                github(),
                json!({"verify_token": "x"}),
                "verify_token",
                "stored apart",
            ),
            (
                "a",
                json!([{"all": [{"secret": "x"}]}]),
                json!({}),
                "verifier[0].all[0].secret",
                "use hooks.yaml",
            ),
            (
                "a",
                github(),
                json!({"ack": {"body": "\0"}}),
                "ack.body",
                "U+0000",
            ),
            (
                "a",
                github(),
                json!({"ack": {"body": "x".repeat(MAX_SETTINGS_BYTES)}}),
                "ack",
                "too long",
            ),
        ] {
            let errors = read(name, &verifier, &settings).expect_err(field);
            assert!(
                matches!(&errors[..], [e] if e.field == field && e.message.contains(part)),
                "{errors:?}"
            );
        }
    }
}
