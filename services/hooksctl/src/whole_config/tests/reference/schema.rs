//! Writes `hooks.schema.json`. It uses draft 7, which editors support best.

use super::description::{Collection, Description, Key, Section};
use regex::Regex;
use serde_json::{Map, Value, json};
use std::sync::LazyLock;

pub fn document(description: &Description) -> Value {
    let (root, sections) = description.sections.split_first().expect("a top level");

    let mut definitions: Map<String, Value> = sections
        .iter()
        .map(|section| (section.id.clone(), mapping(section)))
        .collect();
    for (name, value_type) in &description.types {
        definitions.insert(name.clone(), value_type.schema.clone());
    }
    definitions.insert("preset_name".to_owned(), preset_name());

    let head = json!({
        "$schema": "http://json-schema.org/draft-07/schema#",
        "$comment": "`cargo generate` writes this file from \
            services/hooksctl/src/whole_config/tests/reference/keys.yaml.",
        "title": "hooks.yaml",
    });
    let mut document = with_keywords(head, mapping(root).as_object().expect("a mapping"));
    document["definitions"] = definitions.into();
    document
}

fn with_keywords(mut schema: Value, keywords: &Map<String, Value>) -> Value {
    schema
        .as_object_mut()
        .expect("a mapping")
        .extend(keywords.clone());
    schema
}

fn reference(name: &str) -> Value {
    json!({"$ref": format!("#/definitions/{name}")})
}

/// Returns the schema of a preset's name.
///
/// Editors suggest the names in the list. The pattern also accepts `-` in place of `_`.
fn preset_name() -> Value {
    let names: Vec<&str> = hooks_verify::presets()
        .map(|preset| preset.name)
        .chain(["publish"])
        .collect();
    let spellings: Vec<String> = names
        .iter()
        .filter(|name| name.contains('_'))
        .map(|name| name.replace('_', "[_-]"))
        .collect();

    let pattern = format!("^({})$", spellings.join("|"));
    json!({"anyOf": [{"enum": names}, {"type": "string", "pattern": pattern}]})
}

fn mapping(section: &Section) -> Value {
    let properties: Map<String, Value> = section
        .keys
        .iter()
        .map(|(name, key)| (name.clone(), property(section, key)))
        .collect();
    let required: Vec<&String> = section
        .keys
        .iter()
        .filter(|(_, key)| key.required)
        .map(|(name, _)| name)
        .collect();

    let schema = json!({
        "type": "object",
        "required": required,
        "additionalProperties": false,
        "properties": properties,
    });
    with_keywords(schema, &section.schema)
}

fn property(section: &Section, key: &Key) -> Value {
    let mut choices = Vec::new();
    if !key.values.is_empty() {
        choices.push(json!({"enum": key.values}));
    }
    choices.push(match (key.r#type.as_deref().map(reference), key.many) {
        (None, _) => reference("variable"),
        (Some(one), None) => one,
        (Some(each), Some(Collection::ByName)) => {
            json!({"type": "object", "additionalProperties": each})
        }
        (Some(each), Some(Collection::List)) => json!({"type": "array", "items": each}),
    });
    if (section.nullable || key.nullable) && !key.required {
        choices.push(json!({"type": "null"}));
    }

    let mut schema = json!({"description": without_links(&key.about), "anyOf": choices});
    if let Some([min, max]) = key.range {
        schema["minimum"] = min.into();
        schema["maximum"] = max.into();
    }
    if let Some(default) = &key.default {
        schema["default"] = default.clone();
    }
    with_keywords(schema, &key.schema)
}

/// Replaces each link by its text, because relative links lead nowhere in an editor.
fn without_links(markdown: &str) -> String {
    static LINK: LazyLock<Regex> =
        LazyLock::new(|| Regex::new(r"\[([^\]]+)\]\([^)]+\)").expect("a pattern"));
    LINK.replace_all(markdown, "$1").into_owned()
}
