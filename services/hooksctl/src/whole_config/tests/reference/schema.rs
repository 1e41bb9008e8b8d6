//! Writes `hooks.schema.json`. It uses draft 7, which editors support best.

use super::derived::{Derived, ROOT, description, is_required, is_section, keys, types};
use regex::Regex;
use schemars::Schema;
use schemars::transform::{RecursiveTransform, RemoveRefSiblings, Transform};
use serde_json::{Map, Value, json};
use std::sync::LazyLock;

pub fn document(derived: &Derived) -> Value {
    let mut definitions = derived.definitions.clone();
    for (name, section) in &derived.definitions {
        // Verifiers are read strictly.
        if !is_section(section) || derived.of_verifiers.contains(name) {
            continue;
        }

        for (key, schema) in keys(section) {
            // In a subscription, `null` is a value that only some settings can have.
            let is_nullable = name != "subscription" && !is_required(section, key);
            definitions[name]["properties"][key] = lenient_key(schema, is_nullable);
        }
    }

    let mut document = definitions.shift_remove(ROOT).expect("a top level");
    definitions.sort_keys();
    document["definitions"] = definitions.into();
    let mut document = Schema::try_from(document).expect("a schema");
    RecursiveTransform(for_editors).transform(&mut document);
    RemoveRefSiblings::default().transform(&mut document);

    let mut head = json!({
        "$schema": "http://json-schema.org/draft-07/schema#",
        "$comment": "`cargo generate` writes this file from the structs that read hooks.yaml.",
        "title": "hooks.yaml",
    });
    for (keyword, value) in document.as_object().expect("a mapping") {
        head[keyword] = value.clone();
    }
    head
}

fn lenient_key(key: &Value, is_nullable: bool) -> Value {
    let keywords = key.as_object().expect("a documented key").clone();
    let (mut about_key, about_value): (Map<_, _>, Map<_, _>) = keywords
        .into_iter()
        .partition(|(name, _)| name == "description" || name == "default");

    let mut choices = lenient_choices(about_value.into());
    let null = json!({"type": "null"});
    if is_nullable && !choices.contains(&null) {
        choices.push(null);
    }
    about_key.insert("anyOf".to_owned(), choices.into());
    about_key.into()
}

/// A schema, and what the reader converts to it: strings, variables, and one value for a list.
fn lenient_choices(mut schema: Value) -> Vec<Value> {
    if let Some(choices) = schema["anyOf"].as_array() {
        return choices.iter().cloned().flat_map(lenient_choices).collect();
    }

    let variable = json!({"$ref": "#/definitions/variable"});
    let text = |pattern| json!({"type": "string", "pattern": pattern});
    let converted = match types(&schema)[..] {
        ["boolean"] => vec![text("^(true|false)$"), variable],
        ["integer"] => vec![text("^[0-9]+$"), variable],
        ["number"] => vec![variable],
        ["array"] if schema["items"]["type"] == "integer" => {
            schema["items"] = json!({"anyOf": lenient_choices(schema["items"].take())});
            Vec::new()
        }
        ["array"] => vec![schema["items"].clone()],
        _ if schema["enum"].is_array() => vec![variable],
        _ => Vec::new(),
    };
    [vec![schema], converted].concat()
}

/// Removes what only the reference needs. Links become their text, because relative links lead
/// nowhere in an editor.
fn for_editors(schema: &mut Schema) {
    static LINK: LazyLock<Regex> =
        LazyLock::new(|| Regex::new(r"\[([^\]]+)\]\([^)]+\)").expect("a pattern"));

    let text = description(schema.as_value());
    let Some(keywords) = schema.as_object_mut() else {
        return;
    };

    keywords.retain(|name, value| match name.as_str() {
        "title" | "format" => false,
        "default" => !value.is_null(),
        _ => !name.starts_with("x-"),
    });
    if let Some(description) = keywords.get_mut("description") {
        *description = LINK.replace_all(&text, "$1").into();
    }
}
