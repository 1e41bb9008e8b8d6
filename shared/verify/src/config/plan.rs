//! Turns a source's `verifier` into the tables to compile. Looks up presets, applies the keys that override theirs, and
//! separates alternatives from combinations.

use super::fields::{Fields, Report};
use crate::SettingsError;
use crate::presets;
use serde_json::{Map, Value};

/// Deepest nesting of combinations.
const MAX_DEPTH: usize = 4;

/// The verifier of a source whose events your own applications publish. It is not a preset, because no provider sends
/// them.
const PUBLISH: &str = "publish";

/// The parts of a verifier and how they are combined.
#[derive(Debug)]
pub(crate) enum Tree<T> {
    /// Alternatives. The first one that applies to a request decides.
    FirstOf(Vec<T>),
    All(Vec<Self>),
    /// One success is enough.
    Any(Vec<Self>),
}

/// A table with its origin.
#[derive(Debug, Clone)]
pub(crate) struct Table {
    pub(crate) path: String,
    pub(crate) map: Map<String, Value>,
    pub(crate) preset: Option<&'static str>,
}

impl Table {
    pub(crate) fn fields<'a>(&'a self, report: &'a Report) -> Fields<'a> {
        Fields::new(self.path.as_str(), &self.map, report)
    }
}

impl<T> Tree<T> {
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

    /// Converts every leaf before it returns, so that all errors are reported at once. `None` if a leaf is invalid.
    pub(crate) fn convert<U>(&self, leaf: &impl Fn(&T) -> Option<U>) -> Option<Tree<U>> {
        fn every<A, B>(items: &[A], convert: impl Fn(&A) -> Option<B>) -> Option<Vec<B>> {
            let converted: Vec<Option<B>> = items.iter().map(convert).collect();
            converted.into_iter().collect()
        }
        Some(match self {
            Self::FirstOf(leaves) => Tree::FirstOf(every(leaves, leaf)?),
            Self::All(parts) => Tree::All(every(parts, |part| part.convert(leaf))?),
            Self::Any(parts) => Tree::Any(every(parts, |part| part.convert(leaf))?),
        })
    }
}

/// The tables of a `verifier` value, however they are combined. None for an invalid verifier.
pub(crate) fn tables(verifier: &Value) -> Vec<Table> {
    resolve(verifier)
        .map(|plan| plan.leaves().into_iter().cloned().collect())
        .unwrap_or_default()
}

/// Resolves a `verifier` value.
pub(crate) fn resolve(verifier: &Value) -> Result<Tree<Table>, SettingsError> {
    resolve_at(verifier, "verifier", 0)
}

fn resolve_at(value: &Value, path: &str, depth: usize) -> Result<Tree<Table>, SettingsError> {
    if depth > MAX_DEPTH {
        return Err(SettingsError::new(path, "is nested too deeply"));
    }
    match value {
        Value::String(name) => named(name, path).map(Tree::FirstOf),
        Value::Object(map) if map.contains_key("combine") => combined(map, path, depth),
        Value::Object(map) => table(map, path).map(Tree::FirstOf),
        Value::Array(list) if !list.is_empty() => {
            let mut tables = Vec::new();
            for (number, item) in list.iter().enumerate() {
                match resolve_at(item, &format!("{path}[{number}]"), depth + 1)? {
                    Tree::FirstOf(more) => tables.extend(more),
                    _ => {
                        return Err(SettingsError::new(
                            path,
                            "a list of alternatives cannot hold a combination",
                        ));
                    }
                }
            }
            Ok(Tree::FirstOf(tables))
        }
        _ => Err(SettingsError::new(
            path,
            "must be a preset's name, a table or a list of tables",
        )),
    }
}

fn named(name: &str, path: &str) -> Result<Vec<Table>, SettingsError> {
    if name == PUBLISH {
        let map = Map::from_iter([("type".to_owned(), Value::from(PUBLISH))]);
        return Ok(vec![Table {
            path: path.to_owned(),
            map,
            preset: None,
        }]);
    }
    let preset = presets::preset(name)
        .ok_or_else(|| SettingsError::new(path, presets::unknown_preset(name)))?;
    let tables = preset
        .verifier
        .as_array()
        .map_or(std::slice::from_ref(preset.verifier), Vec::as_slice);
    let maps = tables.iter().filter_map(Value::as_object);
    Ok(maps
        .map(|map| Table {
            path: path.to_owned(),
            map: map.clone(),
            preset: Some(preset.name),
        })
        .collect())
}

fn table(map: &Map<String, Value>, path: &str) -> Result<Vec<Table>, SettingsError> {
    let mut tables = match map.get("preset") {
        None => {
            return Ok(vec![Table {
                path: path.to_owned(),
                map: map.clone(),
                preset: None,
            }]);
        }
        Some(Value::String(name)) => named(name, &format!("{path}.preset"))?,
        Some(_) => {
            return Err(SettingsError::new(
                format!("{path}.preset"),
                "must be a string",
            ));
        }
    };
    for table in &mut tables {
        path.clone_into(&mut table.path);
        override_keys(&mut table.map, map);
    }
    Ok(tables)
}

/// Applies the keys next to `preset` to the preset's table. Nested tables (`timestamp`, `key`, `ack`) are merged key by
/// key. `null` removes a key.
pub(crate) fn override_keys(base: &mut Map<String, Value>, over: &Map<String, Value>) {
    for (key, value) in over.iter().filter(|(key, _)| *key != "preset") {
        match (base.get_mut(key), value) {
            (_, Value::Null) => drop(base.remove(key)),
            (Some(Value::Object(inner)), Value::Object(more)) if key != "only_if" => {
                inner.extend(more.clone())
            }
            _ => drop(base.insert(key.clone(), value.clone())),
        }
    }
}

fn combined(
    map: &Map<String, Value>,
    path: &str,
    depth: usize,
) -> Result<Tree<Table>, SettingsError> {
    if let Some(other) = map
        .keys()
        .find(|key| !matches!(key.as_str(), "combine" | "of"))
    {
        return Err(SettingsError::new(
            format!("{path}.{other}"),
            "is not a key of a combination; valid keys here: combine, of",
        ));
    }
    let Some(Value::Array(of)) = map
        .get("of")
        .filter(|of| of.as_array().is_some_and(|of| of.len() > 1))
    else {
        return Err(SettingsError::new(
            format!("{path}.of"),
            "must be a list of at least two verifiers",
        ));
    };
    let parts = of
        .iter()
        .enumerate()
        .map(|(number, part)| resolve_at(part, &format!("{path}.of[{number}]"), depth + 1))
        .collect::<Result<_, SettingsError>>()?;
    match map.get("combine").and_then(Value::as_str) {
        Some("all") => Ok(Tree::All(parts)),
        Some("any") => Ok(Tree::Any(parts)),
        _ => Err(SettingsError::new(
            format!("{path}.combine"),
            "must be all or any",
        )),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[test]
    fn keys_next_to_a_preset_override_its_keys_one_by_one() {
        let plan =
            resolve(&json!({"preset": "stripe", "timestamp": {"max_future": 300}, "id": null}));
        let plan = plan.unwrap();
        let table = plan.leaves()[0];
        assert_eq!(
            table.map["timestamp"],
            json!({"from": "signature", "unit": "s", "max_age": 300, "max_future": 300})
        );
        assert!(!table.map.contains_key("id"));
        assert_eq!(table.preset, Some("stripe"));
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
