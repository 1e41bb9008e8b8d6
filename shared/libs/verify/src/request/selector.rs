//! Selectors say where in a request a value is: `header:Name`, `query:name`, `json:/pointer` and so
//! on.

use super::edit::{self, BodyEdit};
use super::json::{self, Json};
use crate::request::RequestView;
use crate::verdict::Rejection;
use crate::{SettingsError, SignError};
use hooks_input::settings::parsed;
use serde::{Deserialize, Deserializer};
use serde_json::{Map, Value};
use std::borrow::Cow;
use std::fmt;

/// The highest number in a family of numbered headers (`X-DocuSign-Signature-1` to `-100`).
const MAX_FAMILY_NUMBER: u32 = 100;
/// The maximum number of values that [`Selector::peek_each`] reads. Providers put at most a few
/// thousand events into a request.
pub(crate) const MAX_LIST_VALUES: usize = 100_000;

/// The location of a value in a request.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum Selector {
    Header(String),
    /// A family of numbered headers, such as `X-DocuSign-Signature-{n}`. Holds the name without the
    /// number.
    HeaderFamily(String),
    Query(String),
    Form(String),
    Json(JsonPointer),
    /// A claim of a signed token. Only the type `jws` can read it.
    Claim(String),
}

impl fmt::Display for Selector {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Header(name) => write!(f, "header {name}"),
            Self::HeaderFamily(name) => write!(f, "header {name}1"),
            Self::Query(name) => write!(f, "query parameter {name}"),
            Self::Form(name) => write!(f, "form field {name}"),
            Self::Json(pointer) => write!(f, "JSON field {}", pointer.text),
            Self::Claim(name) => write!(f, "claim {name}"),
        }
    }
}

impl<'de> Deserialize<'de> for Selector {
    fn deserialize<D: Deserializer<'de>>(from: D) -> Result<Self, D::Error> {
        parsed(from, Self::parse)
    }
}

impl Selector {
    /// Parses a selector as written in the configuration.
    pub(crate) fn parse(text: &str) -> Result<Self, SettingsError> {
        let (kind, name) = text.split_once(':').ok_or_else(|| unknown_selector(text))?;
        if name.is_empty() {
            return Err(format!("`{text}` names nothing").into());
        }

        match kind {
            "header" => Ok(match name.strip_suffix("{n}") {
                Some(stem) => Self::HeaderFamily(stem.to_owned()),
                None => Self::Header(name.to_owned()),
            }),
            "query" => Ok(Self::Query(name.to_owned())),
            "form" => Ok(Self::Form(name.to_owned())),
            "json" => JsonPointer::parse(name).map(Self::Json),
            "claim" => Ok(Self::Claim(name.to_owned())),
            _ => Err(unknown_selector(text)),
        }
    }

    /// Reads the value for verification. `None` if it is missing or empty. Rejects a request in
    /// which it is ambiguous or too long.
    pub(crate) fn get<'v>(
        &self,
        view: &'v RequestView<'_>,
    ) -> Result<Option<Cow<'v, [u8]>>, Rejection> {
        let value = match self {
            // `RequestView::header` never returns an empty value.
            Self::Header(name) => return view.header(name),
            Self::HeaderFamily(_) => self.all(view).into_iter().next(),
            Self::Query(name) => view.query_value(name)?,
            Self::Form(name) => view.form_value(name)?,
            Self::Json(pointer) => match view.json_at(&pointer.text, |root| pointer.first_in(root))
            {
                Some(value) => value
                    .scalar()
                    .map_err(|too_long| too_long.rejection(self))?,
                None => None,
            },
            Self::Claim(_) => None,
        };

        Ok(value.filter(|value| !value.is_empty()))
    }

    /// Reads a value that only describes the event, such as its id or type.
    ///
    /// Unlike [`Self::get`], this never rejects the request: an ambiguous value yields `None`.
    pub(crate) fn peek<'v>(&self, view: &'v RequestView<'_>) -> Option<Cow<'v, [u8]>> {
        match self {
            Self::Json(pointer) if !pointer.is_list() => {
                let start = json::without_bom(view.request.body)
                    .trim_ascii_start()
                    .first();
                let is_json = matches!(start, Some(b'{' | b'['));
                let value = if is_json {
                    self.get(view).ok()?
                } else {
                    pointer.value_in_form_payload(view).map(Cow::Owned)
                };
                value.filter(|value| !value.is_empty())
            }
            // A form that is sent with GET has its fields in the query.
            Self::Form(name) if view.is_query_only() => view
                .query_value(name)
                .ok()?
                .filter(|value| !value.is_empty()),
            other => other.get(view).ok().flatten(),
        }
    }

    /// As [`Self::peek`], but a JSON pointer with `*` yields a value for each item of the list.
    pub(crate) fn peek_each<'v>(&self, view: &'v RequestView<'_>) -> Vec<Cow<'v, [u8]>> {
        match self {
            Self::Json(pointer) if pointer.is_list() => {
                let mut values = Vec::new();
                pointer.for_each_in(view.json(), &mut |item| {
                    if values.len() < MAX_LIST_VALUES {
                        values.extend(item.and_then(|item| item.scalar().ok()?));
                    }
                });
                values
            }
            other => other.peek(view).into_iter().collect(),
        }
    }

    /// All values at this location. Includes repeated headers, and a family's headers in the order
    /// of their numbers.
    pub(crate) fn all<'v>(&self, view: &'v RequestView<'_>) -> Vec<Cow<'v, [u8]>> {
        match self {
            // Passing `Cow::Borrowed` itself would keep the longer lifetime of the request.
            #[expect(clippy::redundant_closure)]
            Self::Header(name) => view
                .header_lines(name)
                .map(|line| Cow::Borrowed(line))
                .collect(),
            Self::HeaderFamily(stem) => family(view, stem),
            other => other.get(view).ok().flatten().into_iter().collect(),
        }
    }

    /// Whether the request has a value at this location.
    pub(crate) fn is_in(&self, view: &RequestView<'_>) -> bool {
        !self.all(view).is_empty()
    }

    /// The name, if the selector is a single header.
    pub(crate) fn header(&self) -> Option<&str> {
        if let Self::Header(name) = self {
            Some(name)
        } else {
            None
        }
    }

    /// Whether the selector is the single header with this name, ignoring case.
    pub(crate) fn is_header_named(&self, name: &str) -> bool {
        self.header()
            .is_some_and(|header| header.eq_ignore_ascii_case(name))
    }

    /// Whether the value is part of the body.
    pub(crate) fn in_body(&self) -> bool {
        matches!(self, Self::Json(_) | Self::Form(_))
    }

    /// Whether the selector is a JSON pointer with `*`, which matches each item of a list.
    pub(crate) fn is_list(&self) -> bool {
        matches!(self, Self::Json(pointer) if pointer.is_list())
    }

    /// The selector as written in the configuration.
    pub(crate) fn spelling(&self) -> String {
        match self {
            Self::Header(name) => format!("header:{name}"),
            Self::HeaderFamily(stem) => format!("header:{stem}{{n}}"),
            Self::Query(name) => format!("query:{name}"),
            Self::Form(name) => format!("form:{name}"),
            Self::Json(pointer) => format!("json:{}", pointer.text),
            Self::Claim(name) => format!("claim:{name}"),
        }
    }
}

fn unknown_selector(text: &str) -> SettingsError {
    format!(
        "`{text}` is not a selector; write header:Name, query:name, form:name, json:/pointer or \
         claim:name"
    )
    .into()
}

/// The non-empty values of a family of headers, in the order of their numbers.
fn family<'v>(view: &'v RequestView<'_>, stem: &str) -> Vec<Cow<'v, [u8]>> {
    let mut numbered: Vec<(u32, &[u8])> = view
        .request
        .headers
        .iter()
        .filter_map(|(name, value)| Some((family_number(name, stem)?, value.trim_ascii())))
        .filter(|(_, value)| !value.is_empty())
        .collect();
    numbered.sort_by_key(|(number, _)| *number);

    numbered
        .into_iter()
        .map(|(_, value)| Cow::Borrowed(value))
        .collect()
}

/// The number at the end of a header's name, if the header belongs to the family `stem`. The number
/// must have no sign and no leading zero.
fn family_number(name: &[u8], stem: &str) -> Option<u32> {
    let (head, tail) = name.split_at_checked(stem.len())?;
    if !head.eq_ignore_ascii_case(stem.as_bytes()) || matches!(tail.first(), Some(b'0' | b'+')) {
        return None;
    }

    let number = std::str::from_utf8(tail).ok()?.parse().ok();
    number.filter(|number| (1..=MAX_FAMILY_NUMBER).contains(number))
}

/// The value of the first selector for which the request has a value.
pub(crate) fn first<'v>(
    selectors: &[Selector],
    view: &'v RequestView<'_>,
) -> Result<Option<Cow<'v, [u8]>>, Rejection> {
    for selector in selectors {
        if let Some(value) = selector.get(view)? {
            return Ok(Some(value));
        }
    }
    Ok(None)
}

/// As [`first`], but rejects a request that has none of the values.
pub(crate) fn required<'v>(
    selectors: &[Selector],
    view: &'v RequestView<'_>,
) -> Result<Cow<'v, [u8]>, Rejection> {
    first(selectors, view)?.ok_or_else(|| Rejection::missing(describe(selectors)))
}

/// As [`first`], but reads with [`Selector::peek`].
pub(crate) fn peek_first<'v>(
    selectors: &[Selector],
    view: &'v RequestView<'_>,
) -> Option<Cow<'v, [u8]>> {
    selectors.iter().find_map(|selector| selector.peek(view))
}

/// Lists the selectors for error messages: the first one, with the others as alternatives.
pub(crate) fn describe(selectors: &[Selector]) -> String {
    match selectors {
        [] => "the value".to_owned(),
        [only] => only.to_string(),
        [first, rest @ ..] => {
            let others: Vec<String> = rest.iter().map(Selector::to_string).collect();
            format!("{first} (or {})", others.join(", "))
        }
    }
}

/// A JSON pointer (RFC 6901) in which `*` means every item of a list.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct JsonPointer {
    text: String,
    steps: Vec<PointerSegment>,
}

#[derive(Debug, Clone, PartialEq, Eq)]
enum PointerSegment {
    Name(String),
    /// `*`: every item of a list.
    Every,
}

impl JsonPointer {
    /// The whole body.
    pub(crate) const ROOT: Self = Self {
        text: String::new(),
        steps: Vec::new(),
    };

    pub(crate) fn parse(text: &str) -> Result<Self, SettingsError> {
        let Some(path) = text.strip_prefix('/') else {
            return Err(format!("`{text}` is not a JSON pointer: it must begin with /").into());
        };

        let steps = path
            .split('/')
            .map(|step| match step {
                "*" => PointerSegment::Every,
                name => PointerSegment::Name(name.replace("~1", "/").replace("~0", "~")),
            })
            .collect();
        Ok(Self {
            text: text.to_owned(),
            steps,
        })
    }

    /// The last name in the path that is not an index.
    pub(crate) fn last_name(&self) -> Option<&str> {
        let named = |name: &&str| !name.bytes().all(|b| b.is_ascii_digit());
        self.names().filter(named).last()
    }

    pub(crate) fn is_list(&self) -> bool {
        self.steps.contains(&PointerSegment::Every)
    }

    /// The names in the path, without any `*`.
    pub(crate) fn names(&self) -> impl Iterator<Item = &str> {
        self.steps.iter().filter_map(|step| match step {
            PointerSegment::Name(name) => Some(name.as_str()),
            PointerSegment::Every => None,
        })
    }

    /// The value at this pointer. If the pointer has a `*`, the value in the list's first item.
    fn first_in<'t>(&self, root: Json<'t>) -> Option<Json<'t>> {
        let mut first = None;
        self.for_each_in(Some(root), &mut |value| {
            first.get_or_insert(value);
        });
        first.flatten()
    }

    /// Applies this pointer to the form field `payload`, in which Slack and others send JSON.
    fn value_in_form_payload(&self, view: &RequestView<'_>) -> Option<Vec<u8>> {
        let payload = view.form_value("payload").ok()??;
        let root = Json::parse(&payload)?;
        let value = self.first_in(root)?.scalar().ok()??;
        Some(value.into_owned())
    }

    /// Sets the field at this pointer in a JSON body. With `*`, sets it in each item of the list.
    ///
    /// If the field exists, all other bytes stay the same. Otherwise the field and any missing
    /// parent objects are added, and the body is serialized again.
    pub(crate) fn set_in(&self, body: &[u8], value: &str) -> Result<Vec<u8>, SignError> {
        if let Some(edited) = self.replace_in(body, value) {
            return Ok(edited);
        }

        let mut root: Value = serde_json::from_slice(body).map_err(|_| {
            SignError::UnsupportedBody(
                "this scheme signs inside a JSON body, and the body is not JSON",
            )
        })?;
        set(&mut root, &self.steps, value)?;
        Ok(root.to_string().into_bytes())
    }

    /// Replaces the field's value and keeps all other bytes. `None` if the field is missing.
    fn replace_in(&self, body: &[u8], value: &str) -> Option<Vec<u8>> {
        let mut fields = Vec::new();
        self.for_each_in(Json::parse(body), &mut |field| fields.push(field));

        let mut edits: Vec<BodyEdit<'_>> = Vec::new();
        for field in fields {
            let old = field?.as_written();
            let new = json_value(value, old.starts_with('"'));
            edits.push((old.as_bytes(), new.to_string()));
        }
        edit::apply(body, &edits)
    }

    /// Visits all values that the pointer matches: one for each item of the lists in its path,
    /// `None` for items without the field. A missing or empty list yields no values.
    pub(crate) fn for_each_in<'t>(
        &self,
        root: Option<Json<'t>>,
        visit: &mut dyn FnMut(Option<Json<'t>>),
    ) {
        follow(root, &self.steps, visit);
    }
}

fn follow<'t>(
    node: Option<Json<'t>>,
    steps: &[PointerSegment],
    visit: &mut dyn FnMut(Option<Json<'t>>),
) {
    match (steps, node) {
        ([], _) => visit(node),
        ([PointerSegment::Name(name), rest @ ..], _) => {
            follow(node.and_then(|node| node.get(name)), rest, visit)
        }
        ([PointerSegment::Every, rest @ ..], Some(list)) => {
            list.for_each_item(|item| follow(Some(item), rest, visit))
        }
        ([PointerSegment::Every, ..], None) => {}
    }
}

/// Writes an integer as a JSON number, unless it replaces a string.
fn json_value(value: &str, replaces_string: bool) -> Value {
    match value.parse::<i64>() {
        Ok(number) if !replaces_string && number.to_string() == value => number.into(),
        _ => value.into(),
    }
}

fn set(node: &mut Value, steps: &[PointerSegment], value: &str) -> Result<(), SignError> {
    match steps {
        [] => {
            *node = json_value(value, node.is_string());
            Ok(())
        }
        [PointerSegment::Name(name), rest @ ..] => {
            let map = node.as_object_mut().ok_or(SignError::UnsupportedBody(
                "the body is not the JSON object that this scheme signs",
            ))?;
            let missing = if rest.is_empty() {
                Value::Null
            } else {
                Value::Object(Map::new())
            };
            set(map.entry(name).or_insert(missing), rest, value)
        }
        [PointerSegment::Every, rest @ ..] => {
            let items = node.as_array_mut().filter(|items| !items.is_empty());
            let items = items.ok_or(SignError::UnsupportedBody(
                "the body has no items in the list that this scheme signs",
            ))?;
            items.iter_mut().try_for_each(|item| set(item, rest, value))
        }
    }
}

/// A text or a number as bytes. `None` for any other type.
pub(crate) fn scalar(value: &Value) -> Option<Cow<'_, [u8]>> {
    match value {
        Value::String(text) => Some(Cow::Borrowed(text.as_bytes())),
        Value::Number(number) => Some(Cow::Owned(number.to_string().into_bytes())),
        _ => None,
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    fn every(pointer: &str, root: &Value) -> Vec<Option<String>> {
        let text = root.to_string();
        let pointer = JsonPointer::parse(pointer).unwrap();

        let mut values = Vec::new();
        pointer.for_each_in(Json::parse(text.as_bytes()), &mut |value| {
            values.push(value.map(|value| value.as_written().to_owned()));
        });
        values
    }

    #[test]
    fn pointers_follow_names_indexes_and_stars() {
        let root = json!({"value": [{"a~/b": 1}, {"c": 2}], "n": 7});

        assert_eq!(every("/value/0/a~0~1b", &root), [Some("1".to_owned())]);
        assert_eq!(every("/value/*/c", &root), [None, Some("2".to_owned())]);
        assert_eq!(every("/n", &root), [Some("7".to_owned())]);
        assert!(every("/none/*/c", &root).is_empty());
        assert!(JsonPointer::parse("value").is_err());
    }

    #[test]
    fn a_family_takes_plain_numbers_from_1_to_100() {
        for (name, number) in [("x-sig-1", Some(1)), ("X-Sig-100", Some(100))] {
            assert_eq!(family_number(name.as_bytes(), "X-Sig-"), number);
        }

        for name in [
            "X-Sig-0",
            "X-Sig-01",
            "X-Sig-+1",
            "X-Sig-101",
            "X-Sig-",
            "X-Si",
            "X-Sig-1a",
        ] {
            assert_eq!(family_number(name.as_bytes(), "X-Sig-"), None, "{name}");
        }
    }
}
