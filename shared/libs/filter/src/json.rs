//! JSON text with an index of its values. `serde_json` checks the text; the index then makes it
//! possible to visit values without parsing them again, at any depth and without recursion.

use crate::number::Number;
use crate::scalar::Scalar;
use bytes::Bytes;
use hooks_input::json::{TokenKind, tokens};
use serde::de::{Deserializer as _, Visitor};
use serde_json::value::RawValue;
use std::borrow::Cow;
use std::fmt;

/// The maximum length of a dotted path, such as `data.object.id`, when walking through a body.
/// Fields with a longer path are skipped.
///
/// The limit is needed because a sender can choose a name of any length, and the path of every
/// value below it repeats that name.
pub const MAX_PATH_BYTES: usize = 300;

/// JSON as it was sent: numbers keep their digits, and objects keep repeated names.
#[derive(Debug)]
pub struct Json {
    text: Bytes,
    /// The values in the order of the text. The name of a member comes before its value.
    entries: Vec<JsonEntry>,
    /// The deepest nesting of arrays and objects in the text.
    pub depth: usize,
}

/// Where one value is in the text.
///
/// An entry has eight bytes, so the index needs at most four times the memory of the text.
#[derive(Debug, Clone, Copy)]
struct JsonEntry {
    /// The offset of the value's first byte.
    start: u32,
    /// For an array or object, the index of the first entry after its contents. For a scalar, the
    /// offset just after its last byte.
    end: u32,
}

impl Json {
    /// Checks and indexes the text.
    ///
    /// # Errors
    /// When the text is not valid JSON, or longer than 4 GiB.
    pub fn parse(text: Bytes) -> Result<Self, serde_json::Error> {
        if u32::try_from(text.len()).is_err() {
            return Err(serde::de::Error::custom("longer than 4 GiB"));
        }

        // Validate first. `serde_json` does this without recursion, so any depth is accepted.
        serde_json::from_slice::<&RawValue>(&text)?;

        let mut entries: Vec<JsonEntry> = Vec::new();
        // Until an array or object is closed, its `end` holds the index of its parent's entry. That
        // saves a separate stack, which would double the memory.
        let mut innermost = 0;
        let mut open_containers = 0;
        let mut depth = 0;

        for token in tokens(&text) {
            let start = token.start as u32;
            match token.kind {
                TokenKind::Open => {
                    entries.push(JsonEntry {
                        start,
                        end: innermost,
                    });
                    innermost = entries.len() as u32 - 1;
                    open_containers += 1;
                    depth = depth.max(open_containers);
                }
                TokenKind::Close => {
                    let end = entries.len() as u32;
                    innermost = std::mem::replace(&mut entries[innermost as usize].end, end);
                    open_containers -= 1;
                }
                TokenKind::Comma => {}
                TokenKind::String | TokenKind::UnclosedString | TokenKind::Literal => {
                    let end = token.end as u32;
                    entries.push(JsonEntry { start, end });
                }
            }
        }

        entries.shrink_to_fit();
        Ok(Self {
            text,
            entries,
            depth,
        })
    }

    /// The text that was parsed.
    pub fn into_text(self) -> Bytes {
        self.text
    }

    /// The outermost value.
    pub fn root(&self) -> Node<'_> {
        Node { json: self, at: 0 }
    }
}

/// A value in the text.
#[derive(Debug, Clone, Copy)]
pub struct Node<'a> {
    json: &'a Json,
    /// The index of the value's entry.
    at: usize,
}

impl<'a> Node<'a> {
    fn entry(self) -> JsonEntry {
        self.json.entries[self.at]
    }

    fn first_byte(self) -> u8 {
        self.json.text[self.entry().start as usize]
    }

    /// The text of a scalar as it is written, including the quotes of a string.
    fn raw_text(self) -> &'a [u8] {
        let JsonEntry { start, end } = self.entry();
        &self.json.text[start as usize..end as usize]
    }

    /// Whether the value is an array.
    pub fn is_array(self) -> bool {
        self.first_byte() == b'['
    }

    /// Whether the value is an object.
    pub fn is_object(self) -> bool {
        self.first_byte() == b'{'
    }

    /// Whether the value is a string.
    pub fn is_string(self) -> bool {
        self.first_byte() == b'"'
    }

    /// Whether the value has no elements or members.
    pub fn is_leaf(self) -> bool {
        self.inside().next().is_none()
    }

    /// The index of the first entry after this value.
    fn end_index(self) -> usize {
        if self.is_array() || self.is_object() {
            self.entry().end as usize
        } else {
            self.at + 1
        }
    }

    /// The value as a scalar. None for arrays and objects.
    pub(crate) fn scalar(self) -> Option<Scalar<'a>> {
        Some(match self.first_byte() {
            b'[' | b'{' => return None,
            b'"' => Scalar::String(unescape(self.raw_text())),
            b'n' => Scalar::Null,
            b't' => Scalar::Bool(true),
            b'f' => Scalar::Bool(false),
            _ => Scalar::Number(Number::read(self.raw_text())),
        })
    }

    /// The values directly inside an array or object, including the names of members.
    fn inside(self) -> impl Iterator<Item = Node<'a>> {
        let end = self.end_index();
        let next = move |at: usize| (at < end).then_some(Node { at, ..self });
        std::iter::successors(next(self.at + 1), move |node| next(node.end_index()))
    }

    /// The elements of an array. Other values have none.
    pub fn elements(self) -> impl Iterator<Item = Node<'a>> {
        self.inside().take_while(move |_| self.is_array())
    }

    /// The names and values of an object, in the order of the text. Other values have none.
    pub fn members(self) -> impl Iterator<Item = (Cow<'a, [u8]>, Node<'a>)> {
        let mut inside = self.inside().take_while(move |_| self.is_object());
        std::iter::from_fn(move || {
            let name = inside.next()?;
            let value = inside.next()?;
            Some((unescape(name.raw_text()), value))
        })
    }

    /// The value of an object's member. If a name is repeated, the last value wins, as in most
    /// parsers.
    pub fn member(self, name: &str) -> Option<Node<'a>> {
        self.members()
            .filter(|(member_name, _)| **member_name == *name.as_bytes())
            .last()
            .map(|(_, value)| value)
    }

    /// The text of a string, number, `true`, `false` or `null`.
    pub fn text(self) -> Option<Cow<'a, str>> {
        if self.is_array() || self.is_object() {
            return None;
        }

        let text = self.raw_text();
        match self.first_byte() {
            b'"' => Some(match unescape(text) {
                Cow::Borrowed(text) => String::from_utf8_lossy(text),
                Cow::Owned(text) => String::from_utf8_lossy(&text).into_owned().into(),
            }),
            _ => Some(String::from_utf8_lossy(text)),
        }
    }

    /// Visits this value and everything inside it; see [`crate::Document::each_value`].
    ///
    /// Returns false if `visit` has stopped the walk. Clears `is_complete` if it leaves out
    /// something that is nested too deeply, or whose path is too long.
    pub(crate) fn walk(
        self,
        path: &mut String,
        depth: usize,
        visit: &mut dyn FnMut(&str, Option<&str>) -> bool,
        is_complete: &mut bool,
    ) -> bool {
        if path.len() > MAX_PATH_BYTES {
            *is_complete = false;
            return true;
        }

        if !visit(path, self.text().as_deref()) {
            return false;
        }

        if depth == 0 {
            *is_complete &= self.scalar().is_some();
            return true;
        }

        for element in self.elements() {
            if !element.walk(path, depth - 1, visit, is_complete) {
                return false;
            }
        }

        let parent_length = path.len();
        for (name, value) in self.members() {
            if parent_length > 0 {
                path.push('.');
            }
            path.push_str(&String::from_utf8_lossy(&name));

            let should_continue = value.walk(path, depth - 1, visit, is_complete);
            path.truncate(parent_length);
            if !should_continue {
                return false;
            }
        }
        true
    }

    /// Visits the text of every string, number, `true`, `false` and `null` in this value, at any
    /// depth. Skips a member if `skips` returns true for its name. Stops, and returns false, when
    /// `visit` returns false.
    pub(crate) fn each_scalar(
        self,
        skips: &dyn Fn(&str) -> bool,
        visit: &mut dyn FnMut(&str) -> bool,
    ) -> bool {
        let end = self.end_index();
        let mut at = self.at;
        while at < end {
            let node = Node { at, ..self };
            at += 1;
            let Some(text) = node.text() else { continue };

            let is_name = self.json.text[node.entry().end as usize..]
                .trim_ascii_start()
                .starts_with(b":");
            if is_name && skips(&text) {
                // Skip the member's value, which is the next entry.
                at = Node { at, ..self }.end_index();
            } else if !is_name && !visit(&text) {
                return false;
            }
        }
        true
    }

    /// This value and, if it is an array, its elements. Enters nested arrays, but not objects.
    pub(crate) fn with_elements(self) -> impl Iterator<Item = Node<'a>> {
        let end = self.end_index();
        let mut at = self.at;

        std::iter::from_fn(move || {
            if at >= end {
                return None;
            }

            let node = Node { at, ..self };
            at = if node.is_array() {
                at + 1
            } else {
                node.end_index()
            };
            Some(node)
        })
    }
}

/// Writes the value without white space.
impl fmt::Display for Node<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let mut comma = "";
        if self.is_array() {
            f.write_str("[")?;
            for element in self.elements() {
                write!(f, "{comma}{element}")?;
                comma = ",";
            }
            f.write_str("]")
        } else if self.is_object() {
            f.write_str("{")?;
            let mut inside = self.inside();
            while let Some(name) = inside.next()
                && let Some(value) = inside.next()
            {
                let name = String::from_utf8_lossy(name.raw_text());
                write!(f, "{comma}{name}:{value}")?;
                comma = ",";
            }
            f.write_str("}")
        } else {
            f.write_str(&String::from_utf8_lossy(self.raw_text()))
        }
    }
}

/// The contents of a JSON string. Unpaired surrogates are preserved, so the result may not be
/// UTF-8.
fn unescape(quoted: &[u8]) -> Cow<'_, [u8]> {
    struct Contents;
    impl Visitor<'_> for Contents {
        type Value = Vec<u8>;

        fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
            f.write_str("a string")
        }

        fn visit_bytes<E>(self, bytes: &[u8]) -> Result<Vec<u8>, E> {
            Ok(bytes.to_vec())
        }
    }

    let contents = &quoted[1..quoted.len() - 1];
    if memchr::memchr(b'\\', contents).is_none() {
        return Cow::Borrowed(contents);
    }

    // The text is valid, so this cannot fail.
    let decoded = serde_json::Deserializer::from_slice(quoted).deserialize_bytes(Contents);
    decoded.map_or(Cow::Borrowed(contents), Cow::Owned)
}
