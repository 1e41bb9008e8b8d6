//! An event as filters see it: a JSON object whose body is parsed on demand.
//!
//! Some providers, such as HubSpot, send a *batch*: one event whose body is a list of items, each
//! with its own type. A filter matches a batch if it matches one of the items.

use crate::body::{BodyFormat, FieldValue, Fields, UnreadableBody, add, to_json};
use crate::json::{Json, Node};
use crate::scalar::Scalar;
use bytes::Bytes;
use serde::Serialize;
use std::borrow::Cow;
use std::sync::OnceLock;

/// Splits a stored event type into single types.
///
/// A batch is stored with the distinct types of its items, separated by `, `.
pub fn split_types(event_type: &str) -> impl Iterator<Item = &str> {
    event_type.split(", ")
}

/// The parts of a stored event. [`Document::event`] builds a document from them.
#[derive(Debug, Clone)]
pub struct EventParts<'a> {
    /// The event's type. For a batch, the types of its items; see [`split_types`].
    pub event_type: Option<&'a str>,
    /// The HTTP method, as received.
    pub method: &'a str,
    /// The path and query, as received.
    pub target: &'a [u8],
    /// The headers' names and values. Filters see each invalid UTF-8 sequence as U+FFFD.
    pub headers: &'a [(Vec<u8>, Vec<u8>)],
    /// The body as received, which may be compressed.
    pub body: Bytes,
}

/// The event or JSON value that filters are applied to. It can be shared by threads, and one
/// document serves any number of filters: the body is parsed when the first filter needs it.
#[derive(Debug)]
pub struct Document(DocumentContent);

#[derive(Debug)]
enum DocumentContent {
    Event(Box<EventObject>),
    Json(Json),
}

/// The text is not valid JSON.
#[derive(Debug, thiserror::Error)]
#[error("not valid JSON: {0}")]
pub struct NotJson(#[from] serde_json::Error);

/// How much of a body [`Document::each_value`] visits.
#[derive(Debug, Clone, Copy)]
pub struct WalkLimits {
    /// The maximum nesting of objects and lists to follow. It bounds the recursion.
    pub depth: usize,
    /// The budget for the whole walk. Each value costs the length of its path plus a fixed amount.
    /// Paths are counted because together they can be a hundred times as long as the body itself.
    pub cost: usize,
}

impl WalkLimits {
    /// The limits for reading sample events to suggest searches. They allow about 4,000 ordinary
    /// values, whereas a GitHub pull request event has about 700.
    pub const SAMPLE: Self = Self {
        depth: 64,
        cost: 256 << 10,
    };

    /// What a value costs besides its path: about as much as an ordinary path.
    const COST_PER_VALUE: usize = 32;
}

impl Document {
    /// The document for an event. Does not parse the body yet.
    pub fn event(event: &EventParts<'_>) -> Self {
        Self(DocumentContent::Event(Box::new(EventObject::new(event))))
    }

    /// The document for any JSON value, to use with [`Filter::for_json`](crate::Filter::for_json).
    ///
    /// # Errors
    /// When the text is not valid JSON.
    pub fn json(text: impl Into<Bytes>) -> Result<Self, NotJson> {
        Ok(Self(DocumentContent::Json(Json::parse(text.into())?)))
    }

    /// Visits the values of the body, within `limits` and [`crate::MAX_PATH_BYTES`].
    ///
    /// `visit` gets the value's path, joined by dots, and its text unless it is an object or a
    /// list. Elements have the path of their list. The walk stops when `visit` returns false.
    ///
    /// Returns whether all values were visited.
    pub fn each_value(
        &self,
        limits: WalkLimits,
        visit: &mut dyn FnMut(&str, Option<&str>) -> bool,
    ) -> bool {
        let Some(Value::Json(body)) = self.root().member("body") else {
            return true;
        };

        let mut cost = 0;
        let mut visit_within_limit = |path: &str, value: Option<&str>| {
            cost += WalkLimits::COST_PER_VALUE + path.len();
            cost <= limits.cost && visit(path, value)
        };

        let mut is_complete = true;
        let has_finished = body.walk(
            &mut String::new(),
            limits.depth,
            &mut visit_within_limit,
            &mut is_complete,
        );
        has_finished && is_complete
    }

    /// Visits the event's types, and the values of its headers and query parameters. Stops, and
    /// returns false, when `visit` returns false.
    pub(crate) fn each_value_outside_body(&self, visit: &mut dyn FnMut(&str) -> bool) -> bool {
        ["type", "headers", "query"].into_iter().all(|name| {
            let Some(Value::Json(node)) = self.root().member(name) else {
                return true;
            };
            node.each_scalar(&|_| false, visit)
        })
    }

    /// The body as filters see it. None if it is empty or unreadable.
    pub(crate) fn body(&self) -> Option<Node<'_>> {
        match self.root().member("body")? {
            Value::Json(body) => Some(body),
            Value::Event(_) => None,
        }
    }

    /// The decompressed body in UTF-8, without parsing it. None if it can't be decoded, or if it
    /// may be a form, whose values have a further encoding.
    pub(crate) fn body_text(&self) -> Option<Bytes> {
        let root = self.event_object().filter(|root| !root.format.is_form())?;
        root.format.text(root.decompressed().as_ref().ok()?)
    }

    /// The values of a form that are valid in their character set, even if others are not.
    pub(crate) fn readable_form_values(&self) -> Option<Vec<String>> {
        let root = self.event_object()?;
        let fields = root.format.fields(root.decompressed().as_ref().ok()?)?;
        let texts = fields.iter().filter(|field| field.file_name.is_none());
        Some(
            texts
                .filter_map(|field| Some(field.text()?.into()))
                .collect(),
        )
    }

    fn event_object(&self) -> Option<&EventObject> {
        match &self.0 {
            DocumentContent::Event(root) => Some(root),
            DocumentContent::Json(_) => None,
        }
    }

    /// Whether the event has a body that filters can read. Calling this parses the body.
    pub fn has_body(&self) -> bool {
        self.body().is_some()
    }

    /// Why not even the body's words can be searched, as those of XML and broken JSON can. Calling
    /// this parses the body.
    pub fn undecodable(&self) -> Option<UnreadableBody> {
        let reason = *self.event_object()?.parsed().as_ref().err()?;
        let has_words = matches!(
            reason,
            UnreadableBody::OtherType | UnreadableBody::BrokenJson
        );
        (!has_words).then_some(reason)
    }

    /// Whether conditions on the event's type are undecided, because it may be in a broken body.
    pub fn has_unknown_type(&self) -> bool {
        self.root().is_unknown("type")
    }

    /// Why the body cannot be read. None if it can, or if no filter has needed it yet.
    pub fn unreadable(&self) -> Option<UnreadableBody> {
        self.event_object()?.body.get()?.as_ref().err().copied()
    }

    /// The size of the body in bytes, as received or decompressed, whichever is larger. Calling
    /// this decompresses the body.
    pub fn body_bytes(&self) -> usize {
        let DocumentContent::Event(root) = &self.0 else {
            return 0;
        };

        let decompressed_bytes = root.decompressed().as_ref().map_or(0, Bytes::len);
        decompressed_bytes.max(root.raw_body.len())
    }

    /// The document as a whole. If a batch has several types, its member `type` is an array of
    /// them.
    pub(crate) fn root(&self) -> Value<'_> {
        match &self.0 {
            DocumentContent::Event(root) => Value::Event(EventView {
                root,
                event_type: root.metadata.root().member("type"),
                item: None,
            }),
            DocumentContent::Json(json) => Value::Json(json.root()),
        }
    }

    /// Whether the document passes a test. A batch also passes if one of its items does.
    pub(crate) fn any(&self, needs_body: bool, test: impl Fn(Value<'_>) -> bool) -> bool {
        let Value::Event(whole) = self.root() else {
            return test(self.root());
        };

        let types: Vec<Node<'_>> = whole
            .event_type
            .iter()
            .flat_map(|list| list.elements())
            .collect();
        let batch = if needs_body { whole.root.list() } else { None };
        let Some(batch) = batch else {
            return whole.passes_with_any_type(&types, &test);
        };

        let Some(type_name) = type_member(batch, &types) else {
            // It is unknown which item has which type, so try each item with each type.
            return whole.passes_with_any_type(&types, &test)
                || batch
                    .elements()
                    .any(|item| whole.with_item(item).passes_with_any_type(&types, &test));
        };

        let any_item_passes = batch.elements().any(|item| {
            let event = whole.with_item(item).with_type(item.member(&type_name));
            test(Value::Event(event))
        });

        // Also test the list as a whole. It has no single type, so it must pass without one. It
        // must pass with each of them too, or `type!=a` would let the items of that type through.
        let mut without_and_with = std::iter::once(None).chain(types.into_iter().map(Some));
        any_item_passes
            || without_and_with.all(|event_type| test(Value::Event(whole.with_type(event_type))))
    }
}

/// Guesses which member of a batch's items holds the item's type, such as `subscriptionType`.
///
/// `types` lists the batch's types in order of appearance, so the member must equal the first type
/// in the first item, and the second type in some item. None if there are fewer than two types.
fn type_member(list: Node<'_>, types: &[Node<'_>]) -> Option<String> {
    let types: Vec<Scalar<'_>> = types
        .iter()
        .filter_map(|event_type| event_type.scalar())
        .collect();
    let [first_type, second_type, ..] = types.as_slice() else {
        return None;
    };

    let first_item = list.elements().next()?;
    let mut candidates = first_item
        .members()
        .filter(|(_, value)| value.scalar().as_ref() == Some(first_type))
        .take(MAX_CANDIDATES)
        .map(|(name, _)| String::from_utf8_lossy(&name).into_owned());

    candidates.find(|name| {
        list.elements()
            .filter_map(|item| item.member(name)?.scalar())
            .any(|value| value == *second_type)
    })
}

/// The maximum number of members that [`type_member`] tries. Each costs a pass over the batch.
const MAX_CANDIDATES: usize = 4;

/// An event as a JSON object. Its body is decompressed and parsed at most once.
#[derive(Debug)]
pub struct EventObject {
    /// All members except the body.
    metadata: Json,
    has_type: bool,
    format: BodyFormat,
    raw_body: Bytes,
    decompressed: OnceLock<Result<Bytes, UnreadableBody>>,
    body: OnceLock<Result<Option<Json>, UnreadableBody>>,
}

/// The members of an event other than its body.
#[derive(Serialize)]
struct EventMetadata<'a> {
    #[serde(rename = "type", skip_serializing_if = "Option::is_none")]
    event_type: Option<FieldValue<'a>>,
    method: &'a str,
    path: Cow<'a, str>,
    query: Fields<'a>,
    headers: Fields<'a>,
}

impl EventObject {
    fn new(event: &EventParts<'_>) -> Self {
        let mut target_parts = event.target.splitn(2, |byte| *byte == b'?');
        let path = String::from_utf8_lossy(target_parts.next().unwrap_or_default());
        let raw_query = target_parts.next().unwrap_or_default();

        let mut query = Fields::new();
        for (name, value) in form_urlencoded::parse(raw_query) {
            add(&mut query, name, FieldValue::Text(value));
        }

        let mut headers = Fields::new();
        for (name, value) in event.headers {
            let name = String::from_utf8_lossy(name).to_ascii_lowercase();
            add(
                &mut headers,
                name.into(),
                FieldValue::Text(String::from_utf8_lossy(value.trim_ascii())),
            );
        }

        // One type becomes a string, and several become a list.
        let mut types = Fields::new();
        for name in event.event_type.into_iter().flat_map(split_types) {
            add(&mut types, "type".into(), FieldValue::Text(name.into()));
        }

        let metadata = EventMetadata {
            event_type: types.remove("type"),
            method: event.method,
            path,
            query,
            headers,
        };
        Self {
            metadata: to_json(&metadata).expect("an object of strings"),
            has_type: event.event_type.is_some(),
            format: BodyFormat::from_headers(event.headers),
            raw_body: event.body.clone(),
            decompressed: OnceLock::new(),
            body: OnceLock::new(),
        }
    }

    fn decompressed(&self) -> &Result<Bytes, UnreadableBody> {
        self.decompressed
            .get_or_init(|| self.format.decompress(&self.raw_body))
    }

    fn parsed(&self) -> &Result<Option<Json>, UnreadableBody> {
        self.body
            .get_or_init(|| self.format.parse_strictly(&self.decompressed().clone()?))
    }

    fn body(&self) -> Option<Node<'_>> {
        match self.parsed() {
            Ok(Some(json)) => Some(json.root()),
            Ok(None) | Err(_) => None,
        }
    }

    /// The body, if it is a list. Does not parse an object to find out.
    fn list(&self) -> Option<Node<'_>> {
        let decompressed = self.decompressed().as_ref().ok()?;
        if !self.format.may_be_list(decompressed) {
            return None;
        }

        self.body().filter(|body| body.is_array())
    }
}

/// An event, or one item of a batch with the headers of its event. The body is parsed only if a
/// condition needs it.
#[derive(Debug, Clone, Copy)]
pub struct EventView<'a> {
    root: &'a EventObject,
    event_type: Option<Node<'a>>,
    /// For a batch, the item that filters see as the body.
    item: Option<Node<'a>>,
}

impl<'a> EventView<'a> {
    fn with_type(self, event_type: Option<Node<'a>>) -> Self {
        Self { event_type, ..self }
    }

    fn with_item(self, item: Node<'a>) -> Self {
        Self {
            item: Some(item),
            ..self
        }
    }

    /// Whether the test passes with any one of a batch's `types` as the event's type. If `types` is
    /// empty, the event is tested as it is.
    fn passes_with_any_type(self, types: &[Node<'a>], test: &impl Fn(Value<'_>) -> bool) -> bool {
        if types.is_empty() {
            return test(Value::Event(self));
        }

        types
            .iter()
            .any(|event_type| test(Value::Event(self.with_type(Some(*event_type)))))
    }
}

/// A value that conditions are evaluated on: the event as a whole, or a JSON value.
#[derive(Debug, Clone, Copy)]
pub enum Value<'a> {
    Event(EventView<'a>),
    Json(Node<'a>),
}

impl<'a> Value<'a> {
    pub fn member(self, name: &str) -> Option<Value<'a>> {
        match (self, name) {
            (Value::Event(event), "type") => event.event_type,
            (Value::Event(event), "body") => event.item.or_else(|| event.root.body()),
            (Value::Event(event), _) => event.root.metadata.root().member(name),
            (Value::Json(node), _) => node.member(name),
        }
        .map(Value::Json)
    }

    /// Whether nobody can tell what this member of an event is, because the body is unreadable. That
    /// includes a missing type if the body is broken, because it may have been read from there.
    pub fn is_unknown(self, name: &str) -> bool {
        let Value::Event(EventView { root, .. }) = self else {
            return false;
        };

        match name {
            "body" => root.parsed().is_err(),
            "type" if !root.has_type => {
                matches!(root.parsed(), Err(reason) if *reason != UnreadableBody::OtherType)
            }
            _ => false,
        }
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
