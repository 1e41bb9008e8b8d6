//! Formats of values in a verifier's settings: how they are read, and how the JSON Schema describes
//! them.

use super::scheme_type::PUBLISH;
use crate::{SettingsError, presets};
use hooks_input::schema;
use hooks_input::settings::Variable;
use serde::de::Error as _;
use serde::{Deserialize, Deserializer};
use serde_json::{Map, Value};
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
