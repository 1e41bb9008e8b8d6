//! Arguments that several tools share. Agents read the doc comments of these types in the tools'
//! schemas.

use crate::args::event_name;
use hooks_core::FieldError;
use hooks_filter::EventSearch;
use hooks_inspector_api::erasure::EventKey;
use rmcp::handler::server::common::schema_for_type;
use rmcp::model::JsonObject;
use rmcp::schemars::{self, JsonSchema};
use serde::Deserialize;
use serde::de::DeserializeOwned;
use serde_json::Value;

/// The maximum length of a search. It is sent in a URL, where escaping can triple it, and proxies
/// accept 8 KiB by default.
const MAX_SEARCH_BYTES: usize = 2048;
/// The arguments for which 0 counts as "not given". For others, such as `after`, 0 is a real value.
const COUNTED_FROM_ONE: [&str; 3] = ["before", "limit", "id"];

/// Arguments that do not match their schema.
#[derive(Debug, thiserror::Error)]
#[error("invalid arguments: {0}")]
pub struct InvalidArguments(serde_path_to_error::Error<serde_json::Error>);

/// Parses the arguments of a tool leniently, because some models fill every optional argument with
/// `""` or 0, and some clients send every value as a string.
pub fn parse_leniently<T: DeserializeOwned + JsonSchema + 'static>(
    mut arguments: JsonObject,
) -> Result<T, InvalidArguments> {
    let schema = Value::Object(input_schema::<T>());

    arguments.retain(|name, value| {
        let Some(property) = schema["properties"].get(name) else {
            return true;
        };

        let takes_literal = property["type"] == "integer" || property["type"] == "boolean";
        if takes_literal
            && let Some(parsed) = value.as_str().and_then(|text| text.parse::<Value>().ok())
        {
            *value = parsed;
        }

        let is_required = schema["required"]
            .as_array()
            .is_some_and(|all| all.contains(&name.as_str().into()));
        is_required || !is_placeholder(name, value)
    });

    serde_path_to_error::deserialize(Value::Object(arguments)).map_err(InvalidArguments)
}

/// Whether a model has probably given this value only to fill in the argument.
fn is_placeholder(name: &str, value: &Value) -> bool {
    match value.as_str() {
        Some(text) => text.trim().is_empty(),
        None => value.as_i64() == Some(0) && COUNTED_FROM_ONE.contains(&name),
    }
}

/// Returns the JSON Schema of a tool's arguments. Some clients reject lists of types, such as
/// `["string", "null"]`, and Rust's number formats, such as `uint64`, so these are removed.
pub fn input_schema<T: JsonSchema + 'static>() -> JsonObject {
    let mut schema = JsonObject::clone(&schema_for_type::<T>());
    schema.remove("title");

    let properties = schema
        .entry("properties")
        .or_insert_with(|| JsonObject::new().into());
    let properties = properties
        .as_object_mut()
        .into_iter()
        .flat_map(JsonObject::values_mut);
    for property in properties.filter_map(Value::as_object_mut) {
        property.remove("format");
        if let Some(first) = property.get("type").and_then(|types| types.get(0)).cloned() {
            property.insert("type".to_owned(), first);
        }
    }

    schema
}

/// The name of a source, such as `stripe`.
#[derive(Debug, Deserialize, JsonSchema, derive_more::Deref)]
#[serde(try_from = "String")]
#[schemars(inline)]
pub struct Source(String);

impl TryFrom<String> for Source {
    type Error = FieldError;

    fn try_from(name: String) -> Result<Self, FieldError> {
        hooks_input::name::check(&name)?;
        // URLs drop these segments, so the request would reach another route.
        if matches!(name.as_str(), "." | "..") {
            return Err("must name a source, such as `stripe`".into());
        }
        Ok(Self(name))
    }
}

/// The name of an event: its source and sequence, such as `stripe/42`.
#[derive(Debug, Deserialize, JsonSchema, derive_more::Deref)]
#[serde(try_from = "String")]
#[schemars(inline, with = "String")]
pub struct EventArgument(EventKey);

impl TryFrom<String> for EventArgument {
    type Error = FieldError;

    fn try_from(text: String) -> Result<Self, FieldError> {
        let name = event_name::parse(&text).map_err(|error| error.to_string())?;
        Source::try_from(name.source.clone())?;
        Ok(Self(name))
    }
}

/// Only events that match all of these terms: conditions such as `type=invoice.*`,
/// `body.amount>=1000` or `headers.x-region=eu`, and words in any field, such as `cus_123` or
/// `müller`. Or a filter in JSON.
#[derive(Debug, Deserialize, JsonSchema)]
#[serde(try_from = "String")]
#[schemars(inline)]
pub struct Search(String);

impl TryFrom<String> for Search {
    type Error = FieldError;

    fn try_from(text: String) -> Result<Self, FieldError> {
        // PostgreSQL rejects text with a NUL character.
        if text.len() > MAX_SEARCH_BYTES || text.contains('\0') {
            return Err(format!(
                "must have at most {MAX_SEARCH_BYTES} bytes, and no NUL character"
            )
            .into());
        }

        // The caller's error already names the argument, so remove that prefix.
        EventSearch::parse(&text)
            .map_err(|errors| errors.to_string().replacen("where: ", "", 1))?;
        Ok(Self(text))
    }
}

impl From<Search> for String {
    fn from(search: Search) -> Self {
        search.0
    }
}

/// The maximum number of results, 1 to 100. Default: 20.
#[derive(Debug, Clone, Copy, Deserialize, JsonSchema)]
#[serde(try_from = "i64")]
#[schemars(inline, extend("minimum" = 1, "maximum" = Limit::MAX))]
pub struct Limit(pub u8);

impl Limit {
    /// This many results fit on one page of subscribe's list, and take about 20 KB of the agent's
    /// context.
    pub const MAX: u8 = 100;
}

impl Default for Limit {
    fn default() -> Self {
        Self(20)
    }
}

impl TryFrom<i64> for Limit {
    type Error = FieldError;

    fn try_from(number: i64) -> Result<Self, FieldError> {
        match u8::try_from(number) {
            Ok(limit @ 1..=Self::MAX) => Ok(Self(limit)),
            _ => Err(format!("must be a number from 1 to {}", Self::MAX).into()),
        }
    }
}

/// A position in a source.
#[derive(Debug, Clone, Copy, Deserialize, JsonSchema)]
#[serde(try_from = "i64")]
#[schemars(inline, extend("minimum" = 0))]
pub struct Sequence(pub i64);

impl TryFrom<i64> for Sequence {
    type Error = FieldError;

    fn try_from(number: i64) -> Result<Self, FieldError> {
        if number < 0 {
            Err("must be a sequence number, 0 or higher".into())
        } else {
            Ok(Self(number))
        }
    }
}
