//! Generates the reference and the JSON Schema of `hooks.yaml` from the structs that read it, and
//! checks both against examples.

mod derived;
mod examples;
mod markdown;
mod schema;
mod subscription;

use derived::{Derived, ROOT, is_section, items, keys};
use examples::{Examples, effect};
use hooks_testkit::generated::assert_current;
use serde_json::{Value, json};
use std::collections::BTreeSet;
use std::path::{Path, PathBuf};

fn repository() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("../..")
}

/// Finds the mappings at and below `pointer` in `file`, where the schema is `schema`. Returns the
/// section and the JSON pointer of each.
fn mappings<'a>(
    derived: &'a Derived,
    schema: &'a Value,
    file: &Value,
    pointer: &str,
) -> Vec<(&'a Value, String)> {
    let schema = derived.target(schema).map_or(schema, |(_, target)| target);
    let below = |inner, step: &str| mappings(derived, inner, file, &format!("{pointer}/{step}"));

    let mut found: Vec<_> = items(&schema["anyOf"])
        .flat_map(|choice| mappings(derived, choice, file, pointer))
        .collect();
    match file.pointer(pointer) {
        Some(Value::Object(map)) if is_section(schema) => {
            let properties = &schema["properties"];
            if map.keys().all(|key| properties.get(key).is_some()) {
                found.push((schema, pointer.to_owned()));
                found.extend(map.keys().flat_map(|key| below(&properties[key], key)));
            }
        }
        Some(Value::Object(map)) => {
            let each = &schema["additionalProperties"];
            found.extend(map.keys().flat_map(|name| below(each, name)));
        }
        Some(Value::Array(list)) => {
            let indexes = 0..list.len();
            found.extend(indexes.flat_map(|index| below(&schema["items"], &index.to_string())));
        }
        _ => {}
    }
    found
}

fn with_key(file: &Value, pointer: &str, key: &str, value: Value) -> Value {
    let mut file = file.clone();
    file.pointer_mut(pointer).expect("a mapping")[key] = value;
    file
}

/// Returns a function that checks a configuration against the schema.
fn validator() -> impl Fn(&Value) -> Result<(), String> {
    let mut compiler = boon::Compiler::new();
    let mut schemas = boon::Schemas::new();
    let url = "file:///hooks.schema.json";
    compiler
        .add_resource(url, schema::document(&Derived::new()))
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
    let page = markdown::page(&Derived::new());

    assert_current(repository().join("docs/reference/configuration.md"), &page);
}

#[test]
fn configuration_schema_is_current() {
    let document = schema::document(&Derived::new());

    assert_current(
        repository().join("docs/reference/hooks.schema.json"),
        &format!("{document:#}\n"),
    );
}

/// The keys of a section that have a default, with that default.
fn defaults(section: &Value) -> impl Iterator<Item = (&String, &Value)> {
    keys(section)
        .map(|(name, key)| (name, &key["default"]))
        .filter(|(_, default)| !default.is_null())
}

#[test]
fn documented_default_has_the_same_effect_as_omitting_the_key() {
    let derived = Derived::new();
    let mut compared_keys = BTreeSet::new();

    for file in Examples::read().minimal {
        let effect_without_key = effect(&file).expect("a valid example");
        for (section, pointer) in mappings(&derived, &derived.definitions[ROOT], &file, "") {
            let mapping = file.pointer(&pointer).expect("a mapping");
            // A preset has its own defaults.
            if mapping.get("preset").is_some() {
                continue;
            }

            for (name, default) in defaults(section).filter(|(name, _)| mapping[name].is_null()) {
                // Not every type of verifier accepts every key.
                let changed = with_key(&file, &pointer, name, default.clone());
                let Ok(effect_with_key) = effect(&changed) else {
                    continue;
                };

                assert!(
                    effect_with_key == effect_without_key,
                    "the schema has the wrong default for {pointer}/{name}"
                );
                compared_keys.insert((section["title"].as_str(), name));
            }
        }
    }

    for (id, section) in derived.sections() {
        for (name, _) in defaults(section) {
            assert!(
                compared_keys.contains(&(section["title"].as_str(), name)),
                "no minimal example accepts the default of {id}.{name}"
            );
        }
    }
}

#[test]
fn schema_and_reader_accept_all_examples() {
    let validate = validator();
    let examples = Examples::read();
    let mut all = examples::in_repository();
    for expected in ["deploy/hooks.yaml", "docs/reference/configuration.md:"] {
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
