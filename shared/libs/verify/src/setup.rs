//! How to connect a provider: the `setup` of a preset in `presets.json`.
//!
//! The provider pages, the inspector's "Add a source" and `hooksctl sources check` all show these
//! facts. Texts are complete sentences, with code between backticks and no other markup.

use crate::handler_advice::{HANDSHAKE_NOTE, SignatureObstacle, has_handshakes};
use crate::presets::{ExtraKey, KeyLevel, Preset, Setup};
use serde_json::Value;

impl Preset {
    /// The configuration keys that a source with this preset needs besides `verifier` and the
    /// secret.
    fn extra_keys(&self) -> &'static [ExtraKey] {
        match self.setup {
            Some(setup) => &setup.keys,
            None => &[],
        }
    }

    /// The provider's limits and common surprises, for its page.
    pub fn notes(&self) -> Vec<String> {
        let mut notes = Vec::new();
        if let Some(obstacle) = SignatureObstacle::of(&self.name.into()) {
            notes.push(obstacle.note() + ".");
        }

        notes.extend(self.rejections.iter().map(|known| known.text.clone()));
        if let Some(setup) = self.setup {
            notes.extend(setup.search.clone());
            notes.extend_from_slice(&setup.notes);
        }

        let reader = crate::ResponseReader::of(&self.name.into());
        notes.extend(reader.map(crate::ResponseReader::note));

        if has_handshakes(self.verifier) {
            notes.push(HANDSHAKE_NOTE.to_owned());
        }
        notes
    }

    /// Builds the settings of a source with this preset: `verifier`, and the extra keys that the
    /// user has filled in. `entered` returns the user's input for a key. Commas or spaces separate
    /// the items of a list.
    pub fn source_settings<'a>(
        &self,
        entered: impl Fn(&str) -> Option<&'a str>,
    ) -> serde_json::Map<String, Value> {
        let mut settings =
            serde_json::Map::from_iter([("verifier".to_owned(), Value::from(self.name))]);
        let mut verifier = serde_json::json!({"preset": self.name});

        for key in self.extra_keys() {
            let Some(text) = entered(&key.name) else {
                continue;
            };
            let value = if key.is_list() {
                text.split([',', ' '])
                    .filter(|item| !item.is_empty())
                    .collect()
            } else {
                Value::from(text.trim())
            };

            match key.level {
                KeyLevel::Source => settings.insert(key.name.clone(), value),
                KeyLevel::Verifier => {
                    verifier[&key.name] = value;
                    settings.insert("verifier".to_owned(), verifier.clone())
                }
            };
        }
        settings
    }
}

impl ExtraKey {
    /// Whether the value is a list of strings, and not one string.
    pub fn is_list(&self) -> bool {
        self.example.is_array()
    }
}

impl Setup {
    /// If the provider has no secret, returns the setting whose value users can enter as the
    /// source's secret, such as PayPal's `webhook_id`.
    pub fn key_in_place_of_secret(&self) -> Option<&ExtraKey> {
        if self.secret.is_some() {
            return None;
        }

        // One secret cannot stand for several keys.
        match self.keys.as_slice() {
            [key] if key.level == KeyLevel::Verifier => Some(key),
            _ => None,
        }
    }
}
