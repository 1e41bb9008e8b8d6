//! The query parameters of subscribe's routes. An empty value counts as absent, and if a parameter
//! is repeated, its last value wins.

use hooks_core::timing::timestamp;
use hooks_core::{FieldError, Timestamp, text_enum};
use serde::{Deserialize, Deserializer, Serialize, Serializer, de};
use utoipa::IntoParams;

text_enum! {
    /// The order of a list of events.
    Order {
        /// The highest sequence comes first.
        NewestFirst = "desc",
        /// The lowest sequence comes first.
        OldestFirst = "asc",
    }
}

/// The parameters of `GET /subscribe/{source}/events`, `…/export` and `…/messages`. Unknown ones are
/// rejected, because a misspelt condition would list all events.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, IntoParams)]
#[serde(default, deny_unknown_fields)]
#[into_params(parameter_in = Query)]
pub struct ListQuery {
    /// Only events after this sequence
    #[serde(deserialize_with = "sequence")]
    #[param(minimum = 0)]
    pub after: Option<i64>,
    /// Only events before this sequence
    #[serde(deserialize_with = "sequence")]
    #[param(minimum = 0)]
    pub before: Option<i64>,
    /// Only the events with these sequences, such as `3,17,18`. At most 100
    #[serde(with = "sequences")]
    #[param(value_type = Option<String>, pattern = "^[0-9]{1,18}(,[0-9]{1,18}){0,99}$")]
    pub sequences: Option<Vec<i64>>,
    /// Only events received at or after this time
    #[serde(deserialize_with = "time")]
    #[param(inline)]
    pub from: Option<Timestamp>,
    /// Only events received before this time
    #[serde(deserialize_with = "time")]
    #[param(inline)]
    pub until: Option<Timestamp>,
    /// Only events to which the provider has given this id
    #[serde(deserialize_with = "text")]
    pub provider_id: Option<String>,
    /// Only events of this type
    #[serde(rename = "type", deserialize_with = "text")]
    pub event_type: Option<String>,
    /// Only events that match this filter. A page can then be short or empty and still have a
    /// `next`
    #[serde(rename = "where", deserialize_with = "text")]
    pub filter: Option<String>,
    /// Only events that this search finds. It is written like `where`, but may also contain values
    /// without a field name, which match as whole words in any field
    #[serde(deserialize_with = "text")]
    pub q: Option<String>,
    /// With `1` or `true`, a value without a field name must be the whole value of a field
    #[serde(with = "flag", skip_serializing_if = "std::ops::Not::not")]
    #[param(value_type = Option<String>)]
    pub whole_values: bool,
    /// Events per page [default: 50, with content up to 1,000]
    #[serde(deserialize_with = "limit")]
    #[param(minimum = 1, maximum = 500)]
    pub limit: Option<i64>,
    /// `desc` is newest first [default: `desc`, with content `asc`]
    #[serde(deserialize_with = "order")]
    #[param(inline)]
    pub order: Option<Order>,
}

impl ListQuery {
    /// The default number of events per page. Keep the documentation of `limit` in step with it.
    pub const DEFAULT_LIMIT: i64 = 50;
    /// The maximum number of events per page. Keep the `#[param]` of `limit` in step with it.
    pub const MAX_LIMIT: i64 = 500;
    /// The maximum number of `sequences`. With these, the URL and the header `Link` fit into the
    /// default buffers of proxies. Keep the documentation of `sequences` in step with it.
    pub const MAX_SEQUENCES: usize = 100;

    /// A query that no event matches, for a request that only tests access.
    pub fn nothing() -> Self {
        Self {
            before: Some(1),
            ..Self::default()
        }
    }

    /// The number of events per page, with the default applied.
    pub fn limit(&self) -> i64 {
        self.limit.unwrap_or(Self::DEFAULT_LIMIT)
    }

    /// The order, with the default applied.
    pub fn order(&self) -> Order {
        self.order.unwrap_or(Order::NewestFirst)
    }

    /// The query for the page that continues after `sequence`.
    pub fn continue_after(&self, sequence: i64) -> Self {
        match self.order() {
            Order::NewestFirst => Self {
                before: Some(sequence),
                ..self.clone()
            },
            Order::OldestFirst => Self {
                after: Some(sequence),
                ..self.clone()
            },
        }
    }
}

/// The parameters of `GET /subscribe/{source}/count`.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize, IntoParams)]
#[serde(default)]
#[into_params(parameter_in = Query)]
pub struct CountQuery {
    /// Only events after this sequence
    #[serde(deserialize_with = "sequence")]
    #[param(minimum = 0)]
    pub since: Option<i64>,
}

/// The parameters of `GET /subscribe/{source}`.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, IntoParams)]
#[serde(default)]
#[into_params(parameter_in = Query)]
pub struct StreamQuery {
    /// Start after this sequence, or with `latest`, after the newest event
    #[serde(deserialize_with = "text")]
    pub since: Option<String>,
    /// Only events that match this filter. It implies `notices=1`
    #[serde(rename = "where", deserialize_with = "text")]
    pub filter: Option<String>,
    /// With `1`, the stream reports in `hooks.notice` messages which events it has left out
    #[serde(with = "flag", skip_serializing_if = "std::ops::Not::not")]
    #[param(value_type = Option<String>)]
    pub notices: bool,
}

/// The parameters of `GET /subscribe`, which streams the events of several sources. Without
/// `source`, it lists the sources instead.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, IntoParams)]
#[serde(default)]
#[into_params(parameter_in = Query)]
pub struct MultiStreamQuery {
    /// The sources to stream, at most 32
    #[serde(rename = "source", deserialize_with = "sources")]
    #[param(explode)]
    pub sources: Vec<String>,
    /// Start after these cursors, such as `a:123,b:7`, or with `latest`, after the newest events
    #[serde(deserialize_with = "text")]
    pub since: Option<String>,
    /// Only events that match this filter. It implies `notices=1`
    #[serde(rename = "where", deserialize_with = "text")]
    pub filter: Option<String>,
    /// With `1`, the stream reports in `hooks.notice` messages which events it has left out
    #[serde(with = "flag", skip_serializing_if = "std::ops::Not::not")]
    #[param(value_type = Option<String>)]
    pub notices: bool,
    /// With `1`, the list of sources includes removed sources that have had events. It can't be
    /// combined with `source`
    #[serde(with = "flag", skip_serializing_if = "std::ops::Not::not")]
    #[param(value_type = Option<String>)]
    pub removed: bool,
}

impl MultiStreamQuery {
    /// The maximum number of sources per stream, because each source needs a listener, and adds a
    /// cursor to every message. Keep the documentation of `sources` in step with it.
    pub const MAX_SOURCES: usize = 32;
}

/// Parses the last non-empty value of a parameter.
fn parameter<'de, D: Deserializer<'de>, T>(
    deserializer: D,
    parse: impl FnOnce(&str) -> Result<T, FieldError>,
) -> Result<Option<T>, D::Error> {
    let values = Vec::<String>::deserialize(deserializer)?;
    let Some(value) = values.iter().rfind(|value| !value.is_empty()) else {
        return Ok(None);
    };

    parse(value).map(Some).map_err(de::Error::custom)
}

fn sequence<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Option<i64>, D::Error> {
    parameter(deserializer, |value| match value.parse() {
        Ok(sequence) if sequence >= 0 => Ok(sequence),
        _ => Err("must be a sequence number".into()),
    })
}

fn time<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Option<Timestamp>, D::Error> {
    parameter(deserializer, |value| Ok(timestamp::parse(value)?.into()))
}

/// Parses a text. NUL is rejected, because PostgreSQL cannot store it.
fn text<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Option<String>, D::Error> {
    parameter(deserializer, |value| {
        if value.contains('\0') {
            return Err("must not contain a NUL character".into());
        }
        Ok(value.to_owned())
    })
}

fn limit<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Option<i64>, D::Error> {
    parameter(deserializer, |value| match value.parse() {
        Ok(limit) if (1..=ListQuery::MAX_LIMIT).contains(&limit) => Ok(limit),
        _ => Err(format!("must be a number from 1 to {}", ListQuery::MAX_LIMIT).into()),
    })
}

fn order<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Option<Order>, D::Error> {
    parameter(deserializer, str::parse)
}

/// Collects all values of `source`, without duplicates.
fn sources<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Vec<String>, D::Error> {
    let mut sources = Vec::new();
    for source in Vec::<String>::deserialize(deserializer)? {
        if !sources.contains(&source) {
            sources.push(source);
        }
        if sources.len() > MultiStreamQuery::MAX_SOURCES {
            return Err(de::Error::custom(format_args!(
                "occurs more than {} times: open another stream for the other sources",
                MultiStreamQuery::MAX_SOURCES
            )));
        }
    }
    Ok(sources)
}

/// Sequences with commas between them.
mod sequences {
    use super::{Deserializer, ListQuery, Serializer, parameter};

    pub fn serialize<S: Serializer>(all: &Option<Vec<i64>>, to: S) -> Result<S::Ok, S::Error> {
        let Some(all) = all else {
            return to.serialize_none();
        };
        to.serialize_str(&Vec::from_iter(all.iter().map(i64::to_string)).join(","))
    }

    pub fn deserialize<'de, D: Deserializer<'de>>(from: D) -> Result<Option<Vec<i64>>, D::Error> {
        parameter(from, |value| {
            let max = ListQuery::MAX_SEQUENCES;
            let parse = |text: &str| text.parse().ok().filter(|sequence: &i64| *sequence >= 0);
            let all: Option<Vec<i64>> = value.split(',').map(parse).collect();
            all.filter(|all| all.len() <= max)
                .ok_or_else(|| format!("must be at most {max} sequences, such as 3,17,18").into())
        })
    }
}

/// A boolean as `1` or `0`.
mod flag {
    use super::{Deserializer, Serializer, parameter};

    pub fn serialize<S: Serializer>(flag: &bool, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.serialize_u8((*flag).into())
    }

    pub fn deserialize<'de, D: Deserializer<'de>>(deserializer: D) -> Result<bool, D::Error> {
        let flag = parameter(deserializer, |value| match value {
            "1" | "true" => Ok(true),
            "0" | "false" => Ok(false),
            _ => Err("must be 1 or 0".into()),
        });
        flag.map(Option::unwrap_or_default)
    }
}
