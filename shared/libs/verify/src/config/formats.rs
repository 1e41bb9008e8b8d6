//! Formats of values in a verifier's settings: how they are read, and how the JSON Schema describes
//! them.

use super::scheme_type::PUBLISH;
use crate::{SettingsError, presets};
use hooks_input::schema;
use hooks_input::settings::Variable;
use schemars::{JsonSchema, Schema, SchemaGenerator, json_schema};
use serde::de::Error as _;
use serde::{Deserialize, Deserializer};
use serde_json::{Map, Value, json};
use std::ops::RangeInclusive;

/// Reads any value and converts it. If `convert` returns `None`, the error is `requirement`.
pub(crate) fn checked<'de, D: Deserializer<'de>, T, Field: From<T>>(
    from: D,
    requirement: &str,
    convert: impl FnOnce(&Value) -> Option<T>,
) -> Result<Field, D::Error> {
    let converted = convert(&Value::deserialize(from)?);
    converted
        .map(Field::from)
        .ok_or_else(|| D::Error::custom(requirement))
}

/// Reads a mapping, and converts its entries in their order.
pub(crate) fn entries<'de, D: Deserializer<'de>, T>(
    from: D,
    convert: impl Fn(&str, &Value) -> Result<T, SettingsError>,
) -> Result<Vec<T>, D::Error> {
    Map::deserialize(from)?
        .iter()
        .map(|(name, value)| convert(name, value).map_err(D::Error::custom))
        .collect()
}

/// Reads a string or a list of strings. `None` for any other value.
pub(crate) fn texts(value: &Value) -> Option<Vec<&str>> {
    match value {
        Value::Array(list) => list.iter().map(Value::as_str).collect(),
        single => Some(vec![single.as_str()?]),
    }
}

/// Reads an HTTP status code. `None` if it is outside the range.
pub(crate) fn status_in(status: &Value, range: RangeInclusive<u16>) -> Option<u16> {
    u16::try_from(status.as_u64()?)
        .ok()
        .filter(|status| range.contains(status))
}

/// In a schema, a string or a list of strings.
pub(crate) struct Strings;

schema!(Strings, "strings", |_| {
    "title": "list",
    "description": "A list of strings. A single string counts as a list with one entry.",
    "type": ["string", "array"],
    "items": {"type": "string"},
});

/// In a schema, one or more selectors.
pub(crate) struct Locations;

schema!(Locations, "locations", |_| {
    "title": "locations",
    "description": "One or more [places in a request](verifiers.md#locations), such as \
        `header:X-Signature`, `query:key`, `form:token`, `json:/id` or `claim:iat`.",
    "type": ["string", "array"],
    "items": {"type": "string"},
});

/// In a schema, a mapping whose keys the user chooses.
pub(crate) struct Mapping;

schema!(Mapping, "mapping", |_| {"title": "mapping", "type": "object"});

/// In a schema, the name of a preset, `publish`, or a variable.
#[derive(Debug)]
pub struct PresetSchema;

schema!(PresetSchema, "preset", |generator| {
    "title": "string",
    "anyOf": [
        {"enum": preset_names().collect::<Vec<_>>()},
        {"type": "string", "pattern": preset_spellings()},
        generator.subschema_for::<Variable>(),
    ],
});

fn preset_names() -> impl Iterator<Item = &'static str> {
    presets().map(|preset| preset.name).chain([PUBLISH])
}

/// The pattern of the presets' names with `-` in place of `_`.
fn preset_spellings() -> String {
    let spellings: Vec<String> = preset_names()
        .filter(|name| name.contains('_'))
        .map(|name| name.replace('_', "[_-]"))
        .collect();
    format!("^({})$", spellings.join("|"))
}

/// The schema of one of these words, which may also come from a variable.
pub(crate) fn one_of(words: impl IntoIterator<Item = impl Into<Value>>) -> Schema {
    let variable = Variable::json_schema(&mut SchemaGenerator::default());
    json_schema!({"anyOf": [{"enum": Value::from_iter(words)}, variable]})
}

/// Turns the derived schema of an enum into [`one_of`] its names, without their comments.
pub(crate) fn words(schema: &mut Schema) {
    let whole = schema.as_value();
    let groups = whole["oneOf"].as_array().into_iter().flatten();

    let mut names = Vec::new();
    for group in groups.chain([whole]) {
        names.extend(group.get("const").cloned());
        names.extend(group["enum"].as_array().into_iter().flatten().cloned());
    }
    *schema = one_of(names);
}

/// Removes `null` from the derived schema of a struct. A key that is an `Option` may be missing,
/// but the strict reader refuses `null`. Also removes empty defaults, which say nothing.
pub(crate) fn without_null(schema: &mut Schema) {
    for key in keys(schema) {
        let empty_values = [Value::Null, json!([]), json!({})];
        key.retain(|name, value| name != "default" || !empty_values.contains(value));

        if let Some(types) = key.get_mut("type")
            && types[1] == "null"
        {
            *types = types[0].take();
        }

        if key.get("anyOf").is_some_and(|it| it[1]["type"] == "null")
            && let Some(mut choices) = key.shift_remove("anyOf")
            && let Value::Object(only_choice) = choices[0].take()
        {
            key.extend(only_choice);
        }
    }
}

/// Allows `null` for every key in the derived schema of a struct.
pub(crate) fn with_null(schema: &mut Schema) {
    without_null(schema);

    let is_about_key =
        |name: &str| matches!(name, "description" | "default") || name.starts_with("x-");
    for key in keys(schema) {
        let keywords = std::mem::take(key).into_iter();
        let (about_key, about_value): (Map<_, _>, Map<_, _>) =
            keywords.partition(|(name, _)| is_about_key(name));

        *key = about_key;
        key.insert("anyOf".into(), json!([about_value, {"type": "null"}]));
    }
}

/// The schema of each key of a struct.
fn keys(schema: &mut Schema) -> impl Iterator<Item = &mut Map<String, Value>> {
    let properties = schema.get_mut("properties").and_then(Value::as_object_mut);
    properties
        .into_iter()
        .flat_map(Map::values_mut)
        .filter_map(Value::as_object_mut)
}
