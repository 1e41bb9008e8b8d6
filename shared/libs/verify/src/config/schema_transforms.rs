//! Adjusts derived schemas to what the strict reader accepts.

use hooks_input::settings::Variable;
use schemars::{JsonSchema, Schema, SchemaGenerator, json_schema};
use serde_json::{Map, Value, json};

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
