//! Reads `keys.yaml`, and adds the subscription settings from the API's types.

use hooks_push_api::OnFailure;
use hooks_push_api::alerts::AlertFormat;
use hooks_push_api::settings::{NewSubscription, SubscriptionSettings};
use serde::{Deserialize, Deserializer};
use serde_json::{Map, Value, json};
use utoipa::{PartialSchema, ToSchema};

/// Everything that the reference and the schema say.
#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Description {
    /// The start of the reference, in Markdown.
    pub introduction: String,
    /// The start of the part "Advanced", in Markdown.
    pub advanced_introduction: String,
    /// The start of the part "Unstable", in Markdown.
    pub unstable_introduction: String,
    #[serde(deserialize_with = "in_order")]
    pub types: Vec<(String, ValueType)>,
    /// The mappings of the file. The first one is the top level.
    pub sections: Vec<Section>,
}

/// A type of values.
#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
pub struct ValueType {
    /// Its name in the reference.
    pub label: String,
    /// An explanation, for types that need one.
    pub about: Option<String>,
    pub schema: Value,
}

/// A mapping with fixed keys.
#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Section {
    pub id: String,
    pub title: String,
    /// Whether the reference lists the whole section under "Advanced".
    #[serde(default)]
    pub advanced: bool,
    pub about: Option<String>,
    /// The programs that read the keys that have no list of their own.
    pub read_by: Vec<Program>,
    /// Whether ingest and subscribe apply all keys on SIGHUP.
    #[serde(default)]
    pub in_place: bool,
    /// Whether optional keys may be `null`.
    #[serde(default)]
    pub nullable: bool,
    /// More JSON Schema keywords.
    #[serde(default)]
    pub schema: Map<String, Value>,
    #[serde(deserialize_with = "in_order")]
    pub keys: Vec<(String, Key)>,
}

/// A key of a section.
#[derive(Default, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct Key {
    /// Whether the reference lists the key under "Advanced", apart from the rest of its section.
    pub advanced: bool,
    /// Whether a minor release may change the key. The reference lists such keys last.
    pub unstable: bool,
    /// The name of a type, or the id of a section.
    pub r#type: Option<String>,
    pub many: Option<Collection>,
    /// Words that are valid besides the values of the type.
    pub values: Vec<String>,
    pub range: Option<[u64; 2]>,
    pub required: bool,
    /// A value that has the same effect as omitting the key.
    pub default: Option<Value>,
    /// The default in words, if it is no fixed value.
    pub otherwise: Option<String>,
    pub read_by: Option<Vec<Program>>,
    /// Whether ingest and subscribe apply the key on SIGHUP.
    pub in_place: bool,
    /// Whether the push-worker needs a restart for the key. It applies all others on SIGHUP.
    pub fixed_in_worker: bool,
    /// What the key does, in Markdown.
    pub about: String,
    /// More JSON Schema keywords.
    pub schema: Map<String, Value>,
    /// Whether the key may be `null`, even if its section does not allow that.
    #[serde(skip)]
    pub nullable: bool,
}

/// How a key holds several values of its type.
#[derive(Clone, Copy, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Collection {
    ByName,
    List,
}

#[derive(Clone, Copy, PartialEq, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Program {
    Ingest,
    Subscribe,
    PushWorker,
    Inspector,
    Hooksctl,
}

/// Deserializes a mapping as a list of its entries, to keep their order.
fn in_order<'de, D: Deserializer<'de>, T: Deserialize<'de>>(
    from: D,
) -> Result<Vec<(String, T)>, D::Error> {
    let mut entries = Vec::new();
    for (name, value) in Map::deserialize(from)? {
        match T::deserialize(value) {
            Ok(entry) => entries.push((name, entry)),
            Err(error) => return Err(serde::de::Error::custom(format!("{name}: {error}"))),
        }
    }
    Ok(entries)
}

impl Description {
    pub fn read() -> Self {
        let mut description: Self = super::read_data("keys.yaml");
        let section = description
            .sections
            .iter_mut()
            .find(|section| section.id == "subscription");
        add_subscription_settings(&mut section.expect("a section for subscriptions").keys);
        description
    }

    pub fn section(&self, id: &str) -> Option<&Section> {
        self.sections.iter().find(|section| section.id == id)
    }
}

/// Adds the settings that `keys.yaml` does not describe, and the defaults of all.
fn add_subscription_settings(keys: &mut Vec<(String, Key)>) {
    let schema = json!(SubscriptionSettings::schema());
    let properties = schema["properties"]
        .as_object()
        .expect("the properties of the settings");
    for (name, property) in properties {
        let is_described = keys.iter().any(|(key_name, _)| key_name == name);
        // `hooks.yaml` has `transform_file` instead.
        if name != "transform" && !is_described {
            keys.push((name.clone(), setting(name, property)));
        }
    }

    let defaults = json!(NewSubscription::new("", "", ""));
    for (name, key) in keys {
        let default = &defaults[name.as_str()];
        key.nullable = default.is_null();
        key.default = if default.is_null() || default == "" {
            None
        } else {
            Some(default.clone())
        };
    }
}

/// Converts a property of the API's schema.
fn setting(name: &str, property: &Value) -> Key {
    let about = property["description"]
        .as_str()
        .unwrap_or_default()
        .replace('\n', " ");

    for (kind, schema) in [
        (OnFailure::name(), OnFailure::schema()),
        (AlertFormat::name(), AlertFormat::schema()),
    ] {
        if let Some(target) = property["$ref"].as_str()
            && target.ends_with(&*kind)
        {
            let values = serde_json::from_value(json!(schema)["enum"].take()).expect("names");
            return Key {
                values,
                about,
                ..Key::default()
            };
        }
    }

    if property["type"] == "array" {
        return Key {
            many: Some(Collection::List),
            about,
            ..setting(name, &property["items"])
        };
    }

    // An optional setting has a list of types, which ends with `null`.
    let kind = match property["type"].as_str().or(property["type"][0].as_str()) {
        Some("boolean") => "boolean",
        Some("integer") => "integer",
        Some("number") => "number",
        Some("string") => "string",
        _ => panic!("describe the subscription setting `{name}` in keys.yaml"),
    };
    Key {
        r#type: Some(kind.to_owned()),
        about,
        ..Key::default()
    }
}
