//! Generates the reference and the JSON Schema of `hooks.yaml` from `keys.yaml`, and checks both
//! against the reader.

mod description;
mod examples;
mod markdown;
mod schema;

use description::{Collection, Description};
use examples::{Examples, effect};
use hooks_testkit::generated::assert_current;
use serde::de::DeserializeOwned;
use serde_json::{Value, json};
use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};

fn repository() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("../..")
}

/// Reads a YAML file in this folder.
fn read_data<T: DeserializeOwned>(name: &str) -> T {
    let path = Path::new(env!("CARGO_MANIFEST_DIR"))
        .join("src/whole_config/tests/reference")
        .join(name);
    let text = std::fs::read_to_string(path).expect("a readable file");
    let tree =
        hooks_core::config::parse_yaml(&text).unwrap_or_else(|error| panic!("{name}: {error}"));
    serde_json::from_value(tree).unwrap_or_else(|error| panic!("{name}: {error}"))
}

/// A mapping in a configuration.
struct Mapping {
    /// The id of the section that describes it.
    id: String,
    /// Its place in the file, as a JSON pointer.
    pointer: String,
}

/// Finds the mappings at and below `pointer`, whose value has the type `kind`.
fn mappings(description: &Description, file: &Value, kind: &str, pointer: &str) -> Vec<Mapping> {
    let Some(Value::Object(map)) = file.pointer(pointer) else {
        return Vec::new();
    };
    let id = match kind {
        "verifier" if map.contains_key("combine") => "combination",
        "verifier" => "scheme",
        other => other,
    };
    let Some(section) = description.section(id) else {
        return Vec::new();
    };

    let mut all_mappings = vec![Mapping {
        id: id.to_owned(),
        pointer: pointer.to_owned(),
    }];
    for (name, key) in &section.keys {
        let Some(kind) = &key.r#type else { continue };
        let Some(value) = map.get(name) else { continue };

        let steps: Vec<String> = match (key.many, value) {
            (Some(Collection::ByName), Value::Object(entries)) => {
                entries.keys().map(|name| format!("/{name}")).collect()
            }
            (Some(Collection::List), Value::Array(items)) => {
                (0..items.len()).map(|index| format!("/{index}")).collect()
            }
            _ => vec![String::new()],
        };

        for step in steps {
            let child_pointer = format!("{pointer}/{name}{step}");
            all_mappings.extend(mappings(description, file, kind, &child_pointer));
        }
    }
    all_mappings
}

fn with_key(file: &Value, pointer: &str, key: &str, value: Value) -> Value {
    let mut file = file.clone();
    file.pointer_mut(pointer).expect("a mapping")[key] = value;
    file
}

/// The keys that the reader accepts in a mapping. Its error for an unknown key ends with their
/// list.
fn accepted_keys(file: &Value, pointer: &str) -> Vec<String> {
    let errors = effect(&with_key(file, pointer, "unheard_of", json!(1)))
        .err()
        .unwrap_or_default();
    let error = errors
        .iter()
        .find(|error| error.field.ends_with("unheard_of"));

    let list = error.and_then(|error| error.message.rsplit_once(": "));
    let (_, list) =
        list.unwrap_or_else(|| panic!("no list of keys for {pointer} in {file}: {errors:?}"));
    list.split(", ").map(str::to_owned).collect()
}

/// Returns a function that checks a configuration against the schema.
fn validator() -> impl Fn(&Value) -> Result<(), String> {
    let mut compiler = boon::Compiler::new();
    let mut schemas = boon::Schemas::new();
    let url = "file:///hooks.schema.json";
    compiler
        .add_resource(url, schema::document(&Description::read()))
        .expect("a resource");
    let index = compiler
        .compile(url, &mut schemas)
        .unwrap_or_else(|error| panic!("{error:#}"));

    move |file| {
        schemas
            .validate(file, index)
            .map_err(|error| format!("{error:#}"))
    }
}

#[test]
fn configuration_reference_is_current() {
    let page = markdown::page(&Description::read());

    assert_current(
        repository().join("shared/docs/reference/configuration.md"),
        &page,
    );
}

#[test]
fn configuration_schema_is_current() {
    let document = schema::document(&Description::read());

    assert_current(
        repository().join("shared/docs/reference/hooks.schema.json"),
        &format!("{document:#}\n"),
    );
}

#[test]
fn documented_keys_are_those_that_the_reader_accepts() {
    let description = Description::read();
    let presets = hooks_verify::presets().map(
        |preset| json!({"sources": {"a": {"verifier": {"preset": preset.name}, "secret": "s"}}}),
    );

    let mut accepted: BTreeMap<String, BTreeSet<String>> = BTreeMap::new();
    for file in Examples::read().minimal.into_iter().chain(presets) {
        for Mapping { id, pointer } in mappings(&description, &file, "root", "") {
            accepted
                .entry(id)
                .or_default()
                .extend(accepted_keys(&file, &pointer));
        }
    }

    for section in &description.sections {
        let id = &section.id;
        let accepted = accepted
            .get(id)
            .unwrap_or_else(|| panic!("no minimal example has the section {id}"));
        let described = section.keys.iter().filter(|(_, key)| !key.about.is_empty());
        let documented: BTreeSet<String> = described.map(|(name, _)| name.clone()).collect();

        let missing = accepted - &documented;
        let surplus = &documented - accepted;
        assert!(
            missing.is_empty(),
            "describe {missing:?} in the section {id} of keys.yaml"
        );
        assert!(
            surplus.is_empty(),
            "the reader does not accept {surplus:?} in the section {id}"
        );
    }
}

#[test]
fn documented_default_has_the_same_effect_as_omitting_the_key() {
    let description = Description::read();
    let mut compared_keys = BTreeSet::new();

    for file in Examples::read().minimal {
        let effect_without_key = effect(&file).expect("a valid example");
        for Mapping { id, pointer } in mappings(&description, &file, "root", "") {
            let mapping = file.pointer(&pointer).expect("a mapping");
            // A preset has its own defaults.
            if mapping.get("preset").is_some() {
                continue;
            }

            for (name, key) in &description.section(&id).expect("a section").keys {
                if mapping.get(name).is_some() {
                    continue;
                }
                let Some(default) = key.default.clone() else {
                    continue;
                };

                // Not every type of verifier accepts every key.
                let Ok(effect_with_key) = effect(&with_key(&file, &pointer, name, default)) else {
                    continue;
                };

                assert!(
                    effect_with_key == effect_without_key,
                    "keys.yaml has the wrong default for {pointer}/{name}"
                );
                compared_keys.insert((id.clone(), name));
            }
        }
    }

    for section in &description.sections {
        for (name, _) in section.keys.iter().filter(|(_, key)| key.default.is_some()) {
            let id = section.id.clone();
            assert!(
                compared_keys.contains(&(id, name)),
                "no minimal example accepts the default of {}.{name}",
                section.id
            );
        }
    }
}

#[test]
fn schema_and_reader_accept_all_examples() {
    let validate = validator();
    let examples = Examples::read();
    let mut all = examples::in_repository();
    for expected in [
        "deploy/hooks.yaml",
        "shared/docs/reference/configuration.md:",
    ] {
        assert!(
            all.iter().any(|(origin, _)| origin.starts_with(expected)),
            "{expected} was not found"
        );
    }
    for file in examples.minimal.into_iter().chain(examples.valid) {
        all.push((file.to_string(), file));
    }

    let mut failures = Vec::new();
    for (origin, file) in all {
        if let Err(error) = validate(&file) {
            failures.push(format!("{origin}: the schema: {error}"));
        }
        if let Err(errors) = effect(&file) {
            failures.push(format!("{origin}: the reader: {errors:?}"));
        }
    }

    assert!(failures.is_empty(), "{}", failures.join("\n"));
}

#[test]
fn schema_accepts_every_preset_written_out() {
    let validate = validator();

    for preset in hooks_verify::presets() {
        let file = json!({"sources": {"a": {"verifier": preset.verifier}}});
        assert_eq!(validate(&file), Ok(()), "{}", preset.name);
    }
}

#[test]
fn schema_and_reader_reject_invalid_examples() {
    let validate = validator();

    for (key, file) in Examples::read().invalid {
        let errors = effect(&file).err().unwrap_or_default();

        assert!(
            errors.iter().any(|error| error.field == key),
            "the reader accepts {key}: {errors:?}"
        );
        assert!(validate(&file).is_err(), "the schema accepts {key}");
    }
}
