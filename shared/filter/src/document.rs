use crate::json::{Json, Node};
use bytes::Bytes;
use serde::Serialize;
use serde_json::value::RawValue;
use std::borrow::Cow;
use std::collections::BTreeMap;
use std::sync::OnceLock;

/// A stored event, for [`Document::event`].
#[derive(Debug, Clone)]
pub struct Event<'a> {
    pub event_type: Option<&'a str>,
    pub method: &'a str,
    /// The path and query, as received.
    pub target: &'a [u8],
    /// Names and values. Filters see values that are not UTF-8 with replacement characters.
    pub headers: &'a [(Vec<u8>, Vec<u8>)],
    pub body: Bytes,
}

/// What filters are applied to. It can be shared by threads, and one document serves any number of filters: the body is
/// parsed when the first filter needs it.
#[derive(Debug)]
pub struct Document(Inner);

#[derive(Debug)]
enum Inner {
    Event(Root),
    Json(Json),
}

/// The text is not valid JSON.
#[derive(Debug, thiserror::Error)]
#[error("not valid JSON: {0}")]
pub struct NotJson(#[from] serde_json::Error);

impl Document {
    pub fn event(event: &Event<'_>) -> Self {
        Self(Inner::Event(Root::new(event)))
    }

    /// Any JSON value, for [`Filter::for_json`](crate::Filter::for_json).
    pub fn json(text: impl Into<Bytes>) -> Result<Self, NotJson> {
        Ok(Self(Inner::Json(Json::parse(text.into())?)))
    }

    /// Visits every value of the body that filters see, up to `depth` levels of objects and lists: the names that lead to
    /// it, joined by dots, and the text of a string, number, `true`, `false` or `null`. Elements have the path of their
    /// list. Stops when `visit` returns false.
    pub fn each_value(&self, depth: usize, visit: &mut dyn FnMut(&str, Option<&str>) -> bool) {
        if let Some(Value::Json(body)) = self.root().member("body") {
            body.walk(&mut String::new(), depth, visit);
        }
    }

    /// Whether a filter needed the body, and the body is not what it claims to be: it is broken JSON, or a form with more
    /// than 10,000 fields. Such an event has no `body`.
    pub fn has_broken_body(&self) -> bool {
        match &self.0 {
            Inner::Event(root) => matches!(root.body.get(), Some(Body::Broken)),
            Inner::Json(_) => false,
        }
    }

    pub(crate) fn root(&self) -> Value<'_> {
        match &self.0 {
            Inner::Event(root) => Value::Event(root),
            Inner::Json(json) => Value::Json(json.root()),
        }
    }
}

/// An event as an object.
#[derive(Debug)]
pub struct Root {
    /// All members except the body.
    head: Json,
    content_type: String,
    raw_body: Bytes,
    body: OnceLock<Body>,
}

#[derive(Debug)]
enum Body {
    Json(Json),
    /// Neither JSON nor a form.
    Other,
    Broken,
}

#[derive(Serialize)]
struct Head<'a> {
    #[serde(rename = "type", skip_serializing_if = "Option::is_none")]
    event_type: Option<&'a str>,
    method: &'a str,
    path: Cow<'a, str>,
    query: Fields<'a>,
    headers: Fields<'a>,
}

impl Root {
    fn new(event: &Event<'_>) -> Self {
        let end = event.target.iter().position(|byte| *byte == b'?').unwrap_or(event.target.len());
        let query = event.target.get(end + 1..).unwrap_or_default();
        let mut headers = Fields::new();
        for (name, value) in event.headers {
            let name = String::from_utf8_lossy(name).to_ascii_lowercase();
            add(&mut headers, name.into(), Field::Text(String::from_utf8_lossy(value.trim_ascii())));
        }
        let content_type = match headers.get("content-type") {
            Some(Field::Text(value)) => value.to_ascii_lowercase(),
            _ => String::new(),
        };
        let path = String::from_utf8_lossy(&event.target[..end]);
        let query = fields(query, None).unwrap_or_default();
        let head = Head { event_type: event.event_type, method: event.method, path, query, headers };
        Self {
            head: to_json(&head).expect("an object of strings"),
            content_type,
            raw_body: event.body.clone(),
            body: OnceLock::new(),
        }
    }

    pub fn member(&self, name: &str) -> Option<Node<'_>> {
        if name != "body" {
            return self.head.root().member(name);
        }
        match self.body.get_or_init(|| read_body(&self.content_type, &self.raw_body)) {
            Body::Json(json) => Some(json.root()),
            Body::Other | Body::Broken => None,
        }
    }
}

fn read_body(content_type: &str, body: &Bytes) -> Body {
    // Some .NET programs start with a byte order mark.
    let body = &body.slice_ref(body.strip_prefix("\u{feff}".as_bytes()).unwrap_or(body));
    let is_form = content_type.starts_with("application/x-www-form-urlencoded");
    let first = body.trim_ascii_start().first();
    if first.is_none() {
        return Body::Other;
    }
    // JSON first: curl declares it as a form unless told otherwise.
    let claims_json = content_type.contains("json") || matches!(first, Some(b'{' | b'['));
    if claims_json && let Ok(json) = Json::parse(body.clone()) {
        return Body::Json(json);
    }
    if is_form {
        // GitHub and Slack send JSON in this field.
        return fields(body, Some("payload"))
            .and_then(|fields| to_json(&fields))
            .map_or(Body::Broken, Body::Json);
    }
    if claims_json { Body::Broken } else { Body::Other }
}

/// Values by name. A name that occurs several times has a list.
type Fields<'a> = BTreeMap<Cow<'a, str>, Field<'a>>;

#[derive(Debug, Serialize)]
#[serde(untagged)]
enum Field<'a> {
    Text(Cow<'a, str>),
    Json(Box<RawValue>),
    Several(Vec<Field<'a>>),
}

fn add<'a>(fields: &mut Fields<'a>, name: Cow<'a, str>, value: Field<'a>) {
    match fields.get_mut(&name) {
        None => drop(fields.insert(name, value)),
        Some(Field::Several(values)) => values.push(value),
        Some(first) => {
            let earlier = std::mem::replace(first, Field::Several(Vec::new()));
            *first = Field::Several(vec![earlier, value]);
        }
    }
}

/// Bounds the memory for a form, which needs much more per field than the text.
const MAX_FIELDS: usize = 10_000;

/// The fields of a form or query. None if there are too many.
fn fields<'a>(text: &'a [u8], json_field: Option<&str>) -> Option<Fields<'a>> {
    let mut fields = Fields::new();
    for (number, (name, value)) in form_urlencoded::parse(text).enumerate() {
        if number == MAX_FIELDS {
            return None;
        }
        let is_json = json_field == Some(&*name) && value.trim_start().starts_with(['{', '[']);
        let value = match serde_json::from_str::<&RawValue>(&value) {
            Ok(json) if is_json => Field::Json(json.to_owned()),
            _ => Field::Text(value),
        };
        add(&mut fields, name, value);
    }
    Some(fields)
}

fn to_json(value: &impl Serialize) -> Option<Json> {
    Json::parse(serde_json::to_vec(value).ok()?.into()).ok()
}

/// What a condition applies to.
#[derive(Debug, Clone, Copy)]
pub enum Value<'a> {
    /// An event as a whole: an object whose body is parsed only if a condition needs it.
    Event(&'a Root),
    Json(Node<'a>),
}

impl<'a> Value<'a> {
    pub fn member(self, name: &str) -> Option<Value<'a>> {
        match self {
            Value::Event(event) => event.member(name),
            Value::Json(node) => node.member(name),
        }
        .map(Value::Json)
    }

    /// The value and, if it is an array, its elements.
    pub fn with_elements(self) -> impl Iterator<Item = Value<'a>> {
        let (event, json) = match self {
            Value::Event(_) => (Some(self), None),
            Value::Json(node) => (None, Some(node.with_elements().map(Value::Json))),
        };
        event.into_iter().chain(json.into_iter().flatten())
    }

    pub fn is_object(self) -> bool {
        match self {
            Value::Event(_) => true,
            Value::Json(node) => node.is_object(),
        }
    }
}
