use crate::body::{BodyFormat, Field, Fields, Unreadable, add, to_json};
use crate::json::{Json, Node};
use crate::scalar::Scalar;
use bytes::Bytes;
use serde::Serialize;
use std::borrow::Cow;
use std::sync::OnceLock;

/// The types in an event's type. A batch has the different types of its items there, separated by `, `.
pub fn split_types(event_type: &str) -> impl Iterator<Item = &str> {
    event_type.split(", ")
}

/// A stored event, for [`Document::event`].
#[derive(Debug, Clone)]
pub struct Event<'a> {
    /// The type. For a batch, the types of its items; see [`split_types`].
    pub event_type: Option<&'a str>,
    /// The HTTP method, as received.
    pub method: &'a str,
    /// The path and query, as received.
    pub target: &'a [u8],
    /// Names and values. Filters see values that are not UTF-8 with replacement characters.
    pub headers: &'a [(Vec<u8>, Vec<u8>)],
    /// The body as received, which may be compressed.
    pub body: Bytes,
}

/// What filters are applied to. It can be shared by threads, and one document serves any number of filters: the body is
/// parsed when the first filter needs it.
#[derive(Debug)]
pub struct Document(Inner);

#[derive(Debug)]
enum Inner {
    Event(Box<Root>),
    Json(Json),
}

/// The text is not valid JSON.
#[derive(Debug, thiserror::Error)]
#[error("not valid JSON: {0}")]
pub struct NotJson(#[from] serde_json::Error);

impl Document {
    /// The document for an event. Does not parse the body yet.
    pub fn event(event: &Event<'_>) -> Self {
        Self(Inner::Event(Box::new(Root::new(event))))
    }

    /// Any JSON value, for [`Filter::for_json`](crate::Filter::for_json).
    ///
    /// # Errors
    /// When the text is not valid JSON.
    pub fn json(text: impl Into<Bytes>) -> Result<Self, NotJson> {
        Ok(Self(Inner::Json(Json::parse(text.into())?)))
    }

    /// Visits every value of the body that filters see, up to `depth` levels of objects and lists: the names that lead
    /// to it, joined by dots, and the text of a string, number, `true`, `false` or `null`. Elements have the path of
    /// their list. Stops when `visit` returns false. Returns whether it has visited all values.
    pub fn each_value(
        &self,
        depth: usize,
        visit: &mut dyn FnMut(&str, Option<&str>) -> bool,
    ) -> bool {
        let Some(Value::Json(body)) = self.root().member("body") else {
            return true;
        };
        let mut is_complete = true;
        body.walk(&mut String::new(), depth, visit, &mut is_complete) && is_complete
    }

    /// Visits the values that a bare value in a search can match: the types, the values of headers and query
    /// parameters, and the text of every string, number, `true`, `false` and `null` of the body, at any depth. Leaves
    /// out everything inside a field of the body whose name `is_credential` accepts; the body itself has the empty
    /// name. Stops when `visit` returns false.
    pub fn each_bare_value(
        &self,
        is_credential: &dyn Fn(&str) -> bool,
        visit: &mut dyn FnMut(&str) -> bool,
    ) {
        let mut visit_all =
            |name: &str, skips: &dyn Fn(&str) -> bool| match self.root().member(name) {
                Some(Value::Json(node)) => node.each_scalar(skips, visit),
                _ => true,
            };
        let goes_on = ["type", "headers", "query"]
            .into_iter()
            .all(|name| visit_all(name, &|_| false));
        if goes_on && !is_credential("") {
            visit_all("body", is_credential);
        }
    }

    /// Why filters cannot see the body, if one has needed it. Such an event has no `body`.
    pub fn unreadable(&self) -> Option<Unreadable> {
        let Inner::Event(root) = &self.0 else {
            return None;
        };
        root.body.get()?.as_ref().err().copied()
    }

    /// Whether a filter needed the body, and the body is not what it claims to be, or beyond the limits.
    pub fn has_broken_body(&self) -> bool {
        self.unreadable()
            .is_some_and(|reason| reason != Unreadable::OtherType)
    }

    /// The size of the body in memory. Decompresses it if necessary.
    pub fn body_bytes(&self) -> usize {
        let Inner::Event(root) = &self.0 else {
            return 0;
        };
        root.decompressed()
            .as_ref()
            .map_or(0, Bytes::len)
            .max(root.raw_body.len())
    }

    /// The document as a whole. The type of a batch is a list.
    pub(crate) fn root(&self) -> Value<'_> {
        match &self.0 {
            Inner::Event(root) => Value::Event(Part {
                root,
                event_type: root.head.root().member("type"),
                item: None,
            }),
            Inner::Json(json) => Value::Json(json.root()),
        }
    }

    /// Whether the document passes a test, or, if it is a batch, one of its items does.
    pub(crate) fn any(&self, needs_body: bool, test: impl Fn(Value<'_>) -> bool) -> bool {
        let Value::Event(whole) = self.root() else {
            return test(self.root());
        };
        let types: Vec<Node<'_>> = whole
            .event_type
            .iter()
            .flat_map(|list| list.elements())
            .collect();
        let passes = |event_type, item| {
            test(Value::Event(Part {
                event_type,
                item,
                ..whole
            }))
        };
        let with_each_type = |item| match types.is_empty() {
            true => passes(whole.event_type, item),
            false => types
                .iter()
                .any(|event_type| passes(Some(*event_type), item)),
        };
        let Some(list) = needs_body.then(|| whole.root.list()).flatten() else {
            return with_each_type(None);
        };
        match type_member(list, &types) {
            // Conditions on the list as a whole belong to no single type.
            Some(name) => {
                list.elements()
                    .any(|item| passes(item.member(&name), Some(item)))
                    || passes(None, None)
            }
            None => with_each_type(None) || list.elements().any(|item| with_each_type(Some(item))),
        }
    }
}

/// The member in which the items of a batch have these types, if there are several.
fn type_member(list: Node<'_>, types: &[Node<'_>]) -> Option<String> {
    let types: Vec<Scalar<'_>> = types
        .iter()
        .filter_map(|event_type| event_type.scalar())
        .collect();
    let (first, second) = (types.first()?, types.get(1)?);
    let is_type = |node: Option<Node<'_>>, wanted: &Scalar<'_>| {
        node.and_then(Node::scalar).as_ref() == Some(wanted)
    };
    let candidates = list
        .elements()
        .next()?
        .members()
        .filter(|(_, value)| is_type(Some(*value), first));
    let mut names = candidates
        .take(MAX_CANDIDATES)
        .map(|(name, _)| String::from_utf8_lossy(&name).into_owned());
    names.find(|name| {
        list.elements()
            .any(|item| is_type(item.member(name), second))
    })
}

/// Each member that may hold the type costs a pass over the batch.
const MAX_CANDIDATES: usize = 4;

/// An event as an object.
#[derive(Debug)]
pub struct Root {
    /// All members except the body.
    head: Json,
    format: BodyFormat,
    raw_body: Bytes,
    decompressed: OnceLock<Result<Bytes, Unreadable>>,
    body: OnceLock<Result<Option<Json>, Unreadable>>,
}

#[derive(Serialize)]
struct Head<'a> {
    #[serde(rename = "type", skip_serializing_if = "Option::is_none")]
    event_type: Option<Field<'a>>,
    method: &'a str,
    path: Cow<'a, str>,
    query: Fields<'a>,
    headers: Fields<'a>,
}

impl Root {
    fn new(event: &Event<'_>) -> Self {
        let end = event
            .target
            .iter()
            .position(|byte| *byte == b'?')
            .unwrap_or(event.target.len());
        let (mut query, mut headers, mut types) = (Fields::new(), Fields::new(), Fields::new());
        for (name, value) in form_urlencoded::parse(event.target.get(end + 1..).unwrap_or_default())
        {
            add(&mut query, name, Field::Text(value));
        }
        for (name, value) in event.headers {
            let name = String::from_utf8_lossy(name).to_ascii_lowercase();
            add(
                &mut headers,
                name.into(),
                Field::Text(String::from_utf8_lossy(value.trim_ascii())),
            );
        }
        for name in event.event_type.into_iter().flat_map(split_types) {
            add(&mut types, "type".into(), Field::Text(name.into()));
        }
        let path = String::from_utf8_lossy(&event.target[..end]);
        let head = Head {
            event_type: types.remove("type"),
            method: event.method,
            path,
            query,
            headers,
        };
        Self {
            head: to_json(&head).expect("an object of strings"),
            format: BodyFormat::from_headers(event.headers),
            raw_body: event.body.clone(),
            decompressed: OnceLock::new(),
            body: OnceLock::new(),
        }
    }

    fn decompressed(&self) -> &Result<Bytes, Unreadable> {
        self.decompressed
            .get_or_init(|| self.format.decompress(&self.raw_body))
    }

    fn body(&self) -> Option<Node<'_>> {
        let parsed = self
            .body
            .get_or_init(|| self.format.parse(&self.decompressed().clone()?));
        Some(parsed.as_ref().ok()?.as_ref()?.root())
    }

    /// The body, if it is a list. Does not parse an object to find out.
    fn list(&self) -> Option<Node<'_>> {
        let may_be = self
            .decompressed()
            .as_ref()
            .is_ok_and(|body| self.format.may_be_list(body));
        may_be.then(|| self.body())?.filter(|body| body.is_array())
    }
}

/// An event, or one item of a batch with the headers of its event. The body is parsed only if a condition needs it.
#[derive(Debug, Clone, Copy)]
pub struct Part<'a> {
    root: &'a Root,
    event_type: Option<Node<'a>>,
    /// Takes the place of the body.
    item: Option<Node<'a>>,
}

/// What a condition applies to.
#[derive(Debug, Clone, Copy)]
pub enum Value<'a> {
    Event(Part<'a>),
    Json(Node<'a>),
}

impl<'a> Value<'a> {
    pub fn member(self, name: &str) -> Option<Value<'a>> {
        match (self, name) {
            (Value::Event(event), "type") => event.event_type,
            (Value::Event(event), "body") => event.item.or_else(|| event.root.body()),
            (Value::Event(event), _) => event.root.head.root().member(name),
            (Value::Json(node), _) => node.member(name),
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
