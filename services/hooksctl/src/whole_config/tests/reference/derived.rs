//! Puts the derived schemas of the settings together. `services/README.md` explains the keywords
//! that begin with `x-`.

use super::subscription;
use hooks_core::config::TopLevelKeys;
use hooks_ingest_api::config::IngestSettings;
use hooks_inspector_api::config::InspectorSettings;
use hooks_push_api::config::PushSettings;
use hooks_subscribe_api::config::SubscribeSettings;
use hooks_verify::schema::VerifierSchema;
use schemars::generate::SchemaSettings;
use serde_json::{Map, Value, json};

/// The name of the top level among the definitions.
pub const ROOT: &str = "TopLevelKeys";

/// The schema of hooks.yaml, as the structs declare it.
pub struct Derived {
    /// The sections and the types of values, by name.
    pub definitions: Map<String, Value>,
    /// The names of the definitions that `hooks_verify` reads.
    pub of_verifiers: Vec<String>,
}

impl Derived {
    pub fn new() -> Self {
        let mut generator = SchemaSettings::draft07().into_generator();
        generator.subschema_for::<VerifierSchema>();
        let of_verifiers = generator.definitions().keys().cloned().collect();

        generator.subschema_for::<TopLevelKeys>();
        let sections = [
            ("push", generator.subschema_for::<PushSettings>()),
            ("ingest", generator.subschema_for::<IngestSettings>()),
            ("subscribe", generator.subschema_for::<SubscribeSettings>()),
            ("inspector", generator.subschema_for::<InspectorSettings>()),
        ];
        let subscription = subscription::define(&mut generator);

        // These keys are declared in crates that don't know their types.
        let mut definitions = generator.take_definitions(false);
        for (key, section) in sections {
            definitions[ROOT]["properties"][key]["$ref"] = section.to_value()["$ref"].take();
        }
        let subscriptions = &mut definitions["push"]["properties"]["subscriptions"];
        subscriptions["type"] = json!("object");
        subscriptions["additionalProperties"] = subscription.to_value();

        let mut derived = Self {
            definitions,
            of_verifiers,
        };
        derived.add_readers_of_verifiers();
        derived
    }

    /// `hooks_verify` knows no service, so its schemas don't say who reads them.
    fn add_readers_of_verifiers(&mut self) {
        for name in &self.of_verifiers {
            self.definitions[name]["x-read-by"] = json!(["ingest"]);
            self.definitions[name]["x-reload"] = json!(true);
        }

        // Subscribe needs to know when an event is stale.
        let both = json!(["ingest", "subscribe"]);
        self.definitions["combination"]["x-read-by"] = both.clone();
        for (name, key) in [
            ("scheme", "timestamp"),
            ("timestamp", "max_age"),
            ("timestamp", "stale_after"),
        ] {
            self.definitions[name]["properties"][key]["x-read-by"] = both.clone();
        }
    }

    /// The name and the schema of the definition to which `schema` refers.
    pub fn target<'a>(&'a self, schema: &'a Value) -> Option<(&'a str, &'a Value)> {
        let name = schema["$ref"].as_str()?.strip_prefix("#/definitions/")?;
        Some((name, &self.definitions[name]))
    }

    /// The sections with their names, each before those that it contains.
    pub fn sections(&self) -> Vec<(&str, &Value)> {
        let mut found = vec![(ROOT, &self.definitions[ROOT])];
        self.find_definitions(&self.definitions[ROOT], &mut found);
        found.retain(|(_, definition)| is_section(definition));
        found
    }

    fn find_definitions<'a>(&'a self, schema: &'a Value, found: &mut Vec<(&'a str, &'a Value)>) {
        if let Some((name, definition)) = self.target(schema)
            && found.iter().all(|(known, _)| *known != name)
        {
            found.push((name, definition));
            self.find_definitions(definition, found);
        }

        let members = schema.as_object().into_iter().flat_map(Map::values);
        for inner in members.chain(items(schema)) {
            self.find_definitions(inner, found);
        }
    }
}

/// Whether a definition is a mapping with documented keys. The others are types of values.
pub fn is_section(definition: &Value) -> bool {
    keys(definition).any(|(_, key)| key["description"].is_string())
}

/// The keys of a section, with their schemas.
pub fn keys(section: &Value) -> impl Iterator<Item = (&String, &Value)> {
    section["properties"].as_object().into_iter().flatten()
}

/// The items of a list. Other values have none.
pub fn items(list: &Value) -> impl Iterator<Item = &Value> {
    list.as_array().into_iter().flatten()
}

pub fn is_required(section: &Value, key: &str) -> bool {
    items(&section["required"]).any(|name| name == key)
}

/// The names in a schema's `type`, except `null`.
pub fn types(schema: &Value) -> Vec<&str> {
    let names = items(&schema["type"]).chain([&schema["type"]]);
    let names = names.filter_map(Value::as_str);
    names.filter(|name| *name != "null").collect()
}

/// A schema's description on one line. Empty if it has none.
pub fn description(schema: &Value) -> String {
    let text = schema["description"].as_str().unwrap_or_default();
    text.split_whitespace().collect::<Vec<_>>().join(" ")
}
