//! Gives each program the sections of hooks.yaml that it reads.

use super::Service;
use crate::FieldError;
use hooks_input::settings::Reader;
use serde::de::DeserializeOwned;
use serde_json::Value;

/// The maximum of `max_connections`. A larger number is almost certainly a typing error.
pub const MAX_CONNECTIONS: u64 = 10_000;

/// The settings whose values are secrets, at any depth.
const SECRET_KEYS: [&str; 3] = ["secret", "secrets", "verify_token"];

/// A parsed hooks.yaml, and the errors that have been found in it.
#[derive(derive_more::Debug)]
#[debug("Sections")]
pub struct Sections<'a> {
    /// The whole file, with its variables unreplaced.
    pub written: &'a Value,
    /// Reads values with the environment of this program.
    pub reader: Reader<'a>,
    /// The program that reads the file.
    pub service: Service,
    pub(super) errors: Vec<FieldError>,
}

impl Sections<'_> {
    /// Reads a section, whose keys must all be optional. An invalid key is reported, and has its
    /// default in the result.
    pub fn read<T: DeserializeOwned>(&mut self, section: &str) -> T {
        self.read_mapping(section, &self.written[section])
    }

    /// Like [`Self::read`], but takes all keys except `keys` for missing.
    pub fn read_only<T: DeserializeOwned>(&mut self, section: &str, keys: &[&str]) -> T {
        let mut mapping = self.written[section].clone();
        if let Value::Object(entries) = &mut mapping {
            entries.retain(|key, _| keys.contains(&key.as_str()));
        }
        self.read_mapping(section, &mapping)
    }

    fn read_mapping<T: DeserializeOwned>(&mut self, section: &str, mapping: &Value) -> T {
        let (settings, errors) = self.reader.read_all(mapping);
        self.report(section, errors);
        settings
    }

    /// Records errors whose keys are below `path`.
    pub fn report(&mut self, path: &str, errors: impl IntoIterator<Item = FieldError>) {
        let errors = errors.into_iter().map(|error| error.within(path));
        self.errors.extend(errors);
    }

    /// Reports the secrets in `value` that are not strings, because YAML changes a secret that
    /// looks like a number: `0x12ab` becomes 4779, and `123.10` becomes 123.1.
    pub fn report_unquoted_secrets(&mut self, path: &str, value: &Value) {
        for (key, value) in value.as_object().into_iter().flatten() {
            let path = format!("{path}.{key}");
            let items = match value {
                Value::Array(items) => items.as_slice(),
                single => std::slice::from_ref(single),
            };

            let is_unquoted = |item: &Value| item.is_number() || item.is_boolean();
            if SECRET_KEYS.contains(&key.as_str()) && items.iter().any(is_unquoted) {
                self.report(&path, [hooks_input::yaml::NOT_A_STRING.into()]);
                continue;
            }

            for item in items {
                self.report_unquoted_secrets(&path, item);
            }
        }
    }
}
