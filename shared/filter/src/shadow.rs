//! When a built-in name, such as `method`, hides a field of the body.

use crate::document::{Document, Value};
use crate::field::Field;

/// The field of the event's body that the built-in name at this position in a filter hides, such as
/// `body.method` for `$and[1].method`.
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

/// Whether a path in an event leads to anything but a field of the body.
pub(crate) fn is_built_in(path: &[impl AsRef<str>]) -> bool {
    match path {
        [] => false,
        [_] => true,
        [first, ..] => first.as_ref() != "body",
    }
}

/// Whether the name is `type` and the event has one. Many bodies repeat the event's type, so such a
/// field alone is no sign of a mistake.
pub(crate) fn is_own_type(name: &str, document: &Document) -> bool {
    name == "type" && document.root().member("type").is_some()
}
