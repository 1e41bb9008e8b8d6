//! Detects when a built-in name shadows a field of the body. For example, `method=card` tests the
//! HTTP method, although the user probably meant `body.method=card`.

use crate::document::{Document, Value};
use crate::field::Field;

/// If a filter has a built-in name at this position, and the event's body has a field of the same
/// name, returns that field. For the position `$and[1].method`, it is `body.method`.
pub(crate) fn shadowed_field(position: &str, document: &Document) -> Option<String> {
    let path: Vec<&str> = position
        .split('.')
        .filter(|name| !name.starts_with('$'))
        .collect();
    let event = document.root();
    if !matches!(event, Value::Event(_)) || !is_built_in(&path) || is_own_type(path[0], document) {
        return None;
    }

    let mut value = event.member("body")?;
    for name in &path {
        value = value.member(name)?;
    }
    Field::name_in_body(&path)
}

/// Whether a path names a built-in part of the event, such as `method`, a header or the whole body,
/// rather than a field inside the body.
pub(crate) fn is_built_in(path: &[impl AsRef<str>]) -> bool {
    match path {
        [] => false,
        [_] => true,
        [first, ..] => first.as_ref() != "body",
    }
}

/// Whether `name` is `type` and the event has a type. Many bodies repeat the event's type in a
/// field `type`, so in this case the field alone doesn't suggest that the user meant `body.type`.
pub(crate) fn is_own_type(name: &str, document: &Document) -> bool {
    name == "type" && document.root().member("type").is_some()
}
