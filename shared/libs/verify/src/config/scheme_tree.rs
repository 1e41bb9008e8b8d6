//! Resolves a source's `verifier` into a tree of *tables*, each of which has the settings of one
//! scheme. Looks up presets, applies the keys that override a preset, and distinguishes lists of
//! alternatives from combinations (`combine: all` or `any`).

use super::schema_transforms::words;
use super::scheme_type::{PUBLISH, SchemeType};
use crate::SettingsError;
use crate::presets::{self, override_keys};
use hooks_input::settings::Reader;
use schemars::JsonSchema;
use serde::Deserialize;
use serde_json::{Map, Value};

/// The maximum nesting depth of combinations.
const MAX_DEPTH: usize = 4;

/// The parts of a verifier and how they are combined.
#[derive(Debug)]
pub(crate) enum SchemeTree<T> {
    /// Alternatives. The first one that applies to a request decides.
    FirstOf(Vec<T>),
    /// Every part must succeed.
    All(Vec<Self>),
    /// One success is enough.
    Any(Vec<Self>),
}

/// Under `sources.<name>.verifier`, instead of the keys above.
#[derive(Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
#[schemars(rename = "combination", title = "Combined verifiers")]
#[schemars(extend("x-level" = "advanced"))]
pub(crate) struct Combination<Verifier> {
    /// Whether every part must accept a request, or one is enough.
    combine: Combine,
    /// The parts, at least two.
    #[schemars(length(min = 2), title = "list of [verifiers](#verifier)")]
    of: Vec<Verifier>,
}

#[derive(Deserialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
#[schemars(inline, transform = words)]
enum Combine {
    All,
    Any,
}

/// The settings of one scheme, and where they come from.
#[derive(Debug, Clone)]
pub(crate) struct Table {
    /// The key path for errors, such as `verifier.of[1]`.
    pub(crate) path: String,
    pub(crate) map: Map<String, Value>,
    pub(crate) preset: Option<&'static str>,
}

impl Table {
    /// A table that is not based on a preset.
    fn custom(path: &str, map: Map<String, Value>) -> Self {
        Self {
            path: path.to_owned(),
            map,
            preset: None,
        }
    }

    /// Whether the scheme responds to its provider's check of the URL.
    pub(crate) fn has_handshakes(&self) -> bool {
        self.map.contains_key("challenge")
            || matches!(
                self.scheme_type(),
                Some(SchemeType::Sns | SchemeType::Braintree)
            )
    }

    /// The value of `type`. `None` if it is missing or unknown.
    pub(crate) fn scheme_type(&self) -> Option<SchemeType> {
        self.map.get("type").and_then(SchemeType::from_value)
    }

    /// Whether the key is written, even with an invalid value.
    pub(crate) fn has(&self, key: &str) -> bool {
        self.map.contains_key(key)
    }

    /// The whole path of one of the table's keys, for errors.
    pub(crate) fn key_path(&self, key: &str) -> String {
        format!("{}.{key}", self.path)
    }
}

impl<T> SchemeTree<T> {
    pub(crate) fn leaves(&self) -> Vec<&T> {
        match self {
            Self::FirstOf(leaves) => leaves.iter().collect(),
            Self::All(parts) | Self::Any(parts) => parts.iter().flat_map(Self::leaves).collect(),
        }
    }

    pub(crate) fn leaves_mut(&mut self) -> Vec<&mut T> {
        match self {
            Self::FirstOf(leaves) => leaves.iter_mut().collect(),
            Self::All(parts) | Self::Any(parts) => {
                parts.iter_mut().flat_map(Self::leaves_mut).collect()
            }
        }
    }

    /// Converts every leaf, or returns `None` if a leaf is invalid. Continues after an invalid
    /// leaf, so that all errors are reported at once.
    pub(crate) fn convert<U>(&self, leaf: &impl Fn(&T) -> Option<U>) -> Option<SchemeTree<U>> {
        fn convert_all<A, B>(items: &[A], convert: impl Fn(&A) -> Option<B>) -> Option<Vec<B>> {
            let converted: Vec<Option<B>> = items.iter().map(convert).collect();
            converted.into_iter().collect()
        }

        Some(match self {
            Self::FirstOf(leaves) => SchemeTree::FirstOf(convert_all(leaves, leaf)?),
            Self::All(parts) => SchemeTree::All(convert_all(parts, |part| part.convert(leaf))?),
            Self::Any(parts) => SchemeTree::Any(convert_all(parts, |part| part.convert(leaf))?),
        })
    }
}

/// The tables of a `verifier` value, however they are combined. Empty for an invalid verifier.
pub(crate) fn tables(verifier: &Value) -> Vec<Table> {
    resolve(verifier)
        .map(|tree| tree.leaves().into_iter().cloned().collect())
        .unwrap_or_default()
}

/// Whether your own applications publish the events of a source with this verifier.
pub fn is_published(verifier: &Value) -> bool {
    let is_publish = |table: &Table| table.scheme_type() == Some(SchemeType::Publish);
    resolve(verifier).is_ok_and(|tree| tree.leaves().into_iter().all(is_publish))
}

/// Resolves a `verifier` value to its tables, with presets looked up and overrides applied.
pub(crate) fn resolve(verifier: &Value) -> Result<SchemeTree<Table>, SettingsError> {
    resolve_at(verifier, "verifier", 0)
}

fn resolve_at(value: &Value, path: &str, depth: usize) -> Result<SchemeTree<Table>, SettingsError> {
    if depth > MAX_DEPTH {
        return Err(SettingsError::new(path, "is nested too deeply"));
    }

    match value {
        Value::String(name) => resolve_name(name, path),
        Value::Object(map) if map.contains_key("combine") || map.contains_key("of") => {
            resolve_combination(value, path, depth)
        }
        Value::Object(map) => resolve_table(map, path),
        Value::Array(list) if !list.is_empty() => {
            resolve_alternatives(list, path, depth).map(SchemeTree::FirstOf)
        }
        _ => Err(SettingsError::new(
            path,
            "must be a preset's name, a table or a list of tables",
        )),
    }
}

/// Resolves a list of alternatives. Nested lists are flattened.
fn resolve_alternatives(
    list: &[Value],
    path: &str,
    depth: usize,
) -> Result<Vec<Table>, SettingsError> {
    let mut tables = Vec::new();
    for (number, item) in list.iter().enumerate() {
        let item_path = format!("{path}[{number}]");
        let SchemeTree::FirstOf(alternatives) = resolve_at(item, &item_path, depth + 1)? else {
            return Err(SettingsError::new(
                path,
                "a list of alternatives cannot hold a combination, or a preset that is one; use \
                 `{combine: any, of: […]}` instead",
            ));
        };
        tables.extend(alternatives);
    }
    Ok(tables)
}

/// Resolves the name of a preset, or [`PUBLISH`].
fn resolve_name(name: &str, path: &str) -> Result<SchemeTree<Table>, SettingsError> {
    if name == PUBLISH {
        let map = Map::from_iter([("type".to_owned(), Value::from(PUBLISH))]);
        return resolve_table(&map, path);
    }

    let preset = presets::preset(name)
        .ok_or_else(|| SettingsError::new(path, presets::unknown_preset(name)))?;

    let mut tree = resolve_at(preset.verifier, path, 0)?;
    for table in tree.leaves_mut() {
        path.clone_into(&mut table.path);
        table.preset = Some(preset.name);
    }
    Ok(tree)
}

/// Resolves a custom table, or one that extends a `preset`.
fn resolve_table(map: &Map<String, Value>, path: &str) -> Result<SchemeTree<Table>, SettingsError> {
    let Some(preset) = map.get("preset") else {
        return Ok(SchemeTree::FirstOf(vec![Table::custom(path, map.clone())]));
    };

    let preset_path = format!("{path}.preset");
    let Some(name) = preset.as_str() else {
        return Err(SettingsError::new(preset_path, "must be a string"));
    };

    let mut tree = resolve_name(name, &preset_path)?;
    for table in tree.leaves_mut() {
        path.clone_into(&mut table.path);
        override_keys(&mut table.map, map);
    }
    Ok(tree)
}

/// Resolves `{combine: all|any, of: […]}`.
fn resolve_combination(
    value: &Value,
    path: &str,
    depth: usize,
) -> Result<SchemeTree<Table>, SettingsError> {
    let Combination::<Value> { combine, of } = Reader::STRICT
        .read(path, value)
        .map_err(|error| SettingsError::new(error.field, error.message))?;
    if of.len() < 2 {
        return Err(SettingsError::new(
            format!("{path}.of"),
            "must be a list of at least two verifiers",
        ));
    }

    let parts = of
        .iter()
        .enumerate()
        .map(|(number, part)| resolve_at(part, &format!("{path}.of[{number}]"), depth + 1))
        .collect::<Result<_, SettingsError>>()?;

    Ok(match combine {
        Combine::All => SchemeTree::All(parts),
        Combine::Any => SchemeTree::Any(parts),
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[test]
    fn keys_next_to_a_preset_override_its_keys_one_by_one() {
        let verifier = json!({"preset": "stripe", "timestamp": {"max_future": 300}, "id": null});

        let plan = resolve(&verifier).unwrap();
        let table = plan.leaves()[0];

        assert_eq!(
            table.map["timestamp"],
            json!({"from": "signature", "unit": "s", "max_age": 300, "max_future": 300})
        );
        assert!(!table.map.contains_key("id"));
        assert_eq!(table.preset, Some("stripe"));
    }

    #[test]
    fn every_spelling_of_publish_is_published() {
        for (verifier, expected) in [
            (json!("publish"), true),
            (json!({"type": "publish"}), true),
            (json!({"preset": "publish"}), true),
            (json!(["publish"]), true),
            (json!(["publish", "stripe"]), false),
            (json!(null), false),
        ] {
            assert_eq!(is_published(&verifier), expected, "{verifier}");
        }
    }

    #[test]
    fn error_names_the_key_that_cannot_be_resolved() {
        for (value, key) in [
            (json!("nobody"), "verifier"),
            (json!({"preset": "nobody"}), "verifier.preset"),
            (json!([{"preset": "stripe"}, 7]), "verifier[1]"),
            (
                json!({"combine": "some", "of": ["stripe", "github"]}),
                "verifier.combine",
            ),
            (json!({"combine": "all", "of": ["stripe"]}), "verifier.of"),
            (json!(null), "verifier"),
        ] {
            assert_eq!(resolve(&value).unwrap_err().key, key);
        }
    }
}
