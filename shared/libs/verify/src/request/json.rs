//! Looks up values in a JSON body without building a tree, because anybody can send a body, and its
//! tree could take a hundred times its size. Like the languages in which senders are written, it
//! tolerates a byte order mark and lone surrogates.

use super::{MAX_DECODED_BYTES, TooLong};
use hooks_input::json::{TokenKind, UNICODE_ESCAPE_BYTES, decode_escape, tokens};
use serde::Deserializer as _;
use serde::de::{MapAccess, SeqAccess, Visitor};
use serde_json::Value;
use serde_json::value::RawValue;
use std::borrow::Cow;
use std::fmt;

/// The maximum nesting depth of a body. The parser needs a byte for each open list or object.
const MAX_DEPTH: usize = MAX_DECODED_BYTES;

/// The letters of a name, without their case. Converts both ways, because Go's parser even matches
/// `ſ` (long s) with `s`, and the Kelvin sign with `k`.
fn fold_case(name: &str) -> impl Iterator<Item = char> {
    name.chars()
        .flat_map(char::to_lowercase)
        .flat_map(char::to_uppercase)
}

/// The text of one valid JSON value. Each lookup reads that text again.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Json<'t>(&'t str);

impl<'t> Json<'t> {
    /// Checks that the whole text is valid JSON.
    pub(crate) fn parse(text: &'t [u8]) -> Option<Self> {
        if text.len() > MAX_DEPTH && depth(text) > MAX_DEPTH {
            return None;
        }

        serde_json::from_slice::<&RawValue>(without_bom(text))
            .ok()
            .map(|raw| Self(raw.get()))
    }

    /// The value as it is written.
    pub(crate) fn as_written(self) -> &'t str {
        self.0
    }

    /// The member of an object with this name, or the item of a list with this index. If a name
    /// appears several times, its last value is returned.
    pub(crate) fn get(self, name: &str) -> Option<Self> {
        let index = name.parse::<usize>().ok();
        let mut position = 0;
        let mut last_match = None;

        self.for_each(|key, value| {
            let is_match = match key {
                Some(key) => key.characters().is_some_and(|key| key.eq(name.chars())),
                None => index == Some(position),
            };
            if is_match {
                last_match = Some(value);
            }
            position += 1;
        });
        last_match
    }

    /// The value at a path of names and indexes.
    pub(crate) fn at<'p>(self, path: impl IntoIterator<Item = &'p str>) -> Option<Self> {
        path.into_iter().try_fold(self, Self::get)
    }

    /// Visits the items, if this is a list.
    pub(crate) fn for_each_item(self, mut visit: impl FnMut(Self)) {
        if self.0.starts_with('[') {
            self.for_each(|_, item| visit(item));
        }
    }

    /// Whether a handler's parser might read another value for this member than [`Self::get`] does,
    /// because the object has the name more than once, or in another case.
    pub(crate) fn is_ambiguous(self, name: &str) -> bool {
        let mut count = 0;
        self.for_each(|key, _| {
            let key = key.and_then(Self::text);
            if key.is_some_and(|key| fold_case(&key).eq(fold_case(name))) {
                count += 1;
            }
        });

        let expected = usize::from(self.get(name).is_some());
        count > expected
    }

    /// The name of the first member that holds an object or a list, skipping the names in `except`.
    pub(crate) fn first_nested(self, except: &[String]) -> Option<Cow<'t, str>> {
        let mut first_name = None;
        self.for_each(|name, value| {
            if first_name.is_none() && value.0.starts_with(['{', '[']) {
                first_name = name
                    .and_then(Self::text)
                    .filter(|name| !except.iter().any(|other| other == name));
            }
        });
        first_name
    }

    /// The text, if this is a string.
    pub(crate) fn text(self) -> Option<Cow<'t, str>> {
        let characters = self.characters()?;
        let written = characters.0.as_str();
        Some(if written.contains('\\') {
            Cow::Owned(characters.collect())
        } else {
            Cow::Borrowed(written)
        })
    }

    fn characters(self) -> Option<Characters<'t>> {
        let contents = self.0.strip_prefix('"')?.strip_suffix('"')?;
        Some(Characters(contents.chars()))
    }

    /// The value of a string or a number, and `None` for any other type. A number is returned
    /// exactly as it is written, because that is what the provider signed.
    ///
    /// # Errors
    /// The text or number is longer than [`MAX_DECODED_BYTES`].
    pub(crate) fn scalar(self) -> Result<Option<Cow<'t, [u8]>>, TooLong> {
        Ok(match self.0.as_bytes() {
            [b'"' | b'-' | b'0'..=b'9', ..] if self.0.len() > MAX_DECODED_BYTES => {
                return Err(TooLong);
            }
            number @ [b'-' | b'0'..=b'9', ..] => Some(Cow::Borrowed(number)),
            _ => self.text().map(|text| match text {
                Cow::Borrowed(text) => Cow::Borrowed(text.as_bytes()),
                Cow::Owned(text) => Cow::Owned(text.into_bytes()),
            }),
        })
    }

    /// Visits the members of an object with their names, or the items of a list.
    fn for_each(self, visit: impl FnMut(Option<Self>, Self)) {
        if self.0.starts_with(['{', '[']) {
            // The text is valid, so there is no error.
            let _ = serde_json::Deserializer::from_str(self.0).deserialize_any(ChildVisitor(visit));
        }
    }
}

/// The characters of a valid JSON string. A lone surrogate becomes U+FFFD: senders produce one when
/// they cut a text in the middle of a character, and JavaScript and Python accept it.
struct Characters<'t>(std::str::Chars<'t>);

impl Iterator for Characters<'_> {
    type Item = char;

    fn next(&mut self) -> Option<char> {
        let rest = self.0.as_str();
        if !rest.starts_with('\\') {
            return self.0.next();
        }

        // The string is valid, so only a lone surrogate cannot be decoded.
        let lone_surrogate = (char::REPLACEMENT_CHARACTER, UNICODE_ESCAPE_BYTES);
        let (character, length) = decode_escape(rest.as_bytes()).unwrap_or(lone_surrogate);
        self.0 = rest[length..].chars();
        Some(character)
    }
}

/// Calls a function for each member of an object, or each item of a list.
struct ChildVisitor<F>(F);

impl<'t, F: FnMut(Option<Json<'t>>, Json<'t>)> Visitor<'t> for ChildVisitor<F> {
    type Value = ();

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("an object or a list")
    }

    fn visit_map<A: MapAccess<'t>>(mut self, mut members: A) -> Result<(), A::Error> {
        while let Some((name, value)) = members.next_entry::<&RawValue, &RawValue>()? {
            (self.0)(Some(Json(name.get())), Json(value.get()));
        }
        Ok(())
    }

    fn visit_seq<A: SeqAccess<'t>>(mut self, mut items: A) -> Result<(), A::Error> {
        while let Some(item) = items.next_element::<&RawValue>()? {
            (self.0)(None, Json(item.get()));
        }
        Ok(())
    }
}

/// The deepest nesting of lists and objects in the text.
fn depth(text: &[u8]) -> usize {
    let mut depth = 0_usize;
    let mut max_depth = 0;

    for token in tokens(text) {
        match token.kind {
            TokenKind::Open => {
                depth += 1;
                max_depth = max_depth.max(depth);
            }
            TokenKind::Close => depth = depth.saturating_sub(1),
            _ => {}
        }
    }
    max_depth
}

/// Removes a byte order mark, which some .NET programs write before their JSON.
pub(crate) fn without_bom(text: &[u8]) -> &[u8] {
    text.strip_prefix("\u{feff}".as_bytes()).unwrap_or(text)
}

/// Escapes a text for use inside a JSON string.
pub(crate) fn escape_string(text: &str) -> String {
    let quoted = Value::from(text).to_string();
    quoted[1..quoted.len() - 1].to_owned()
}

#[cfg(test)]
mod tests {
    use super::Json;
    use crate::request::selector::scalar;
    use crate::schemes::transform::escape_unicode;
    use proptest::prelude::*;
    use serde_json::{Value, json};

    fn text_at(text: &str, path: &[&str]) -> Option<String> {
        let value = Json::parse(text.as_bytes())?
            .at(path.iter().copied())?
            .scalar()
            .ok()??;
        Some(String::from_utf8_lossy(&value).into_owned())
    }

    #[test]
    fn find_reaches_fields_at_any_depth() {
        let text =
            r#" {"a" : {"x":["}", {"y\"":1}], "id": "one"}, "b":[10, {"c":"zwei"}], "t":-1.50} "#;

        assert_eq!(text_at(text, &["a", "id"]).as_deref(), Some("one"));
        assert_eq!(text_at(text, &["b", "1", "c"]).as_deref(), Some("zwei"));
        assert_eq!(text_at(text, &["b", "0"]).as_deref(), Some("10"));
        assert_eq!(text_at(text, &["t"]).as_deref(), Some("-1.50"));
        assert_eq!(text_at(text, &["a"]), None);
        assert_eq!(text_at(text, &["b", "2"]), None);
        assert_eq!(
            text_at(r#"{"a":true,"b":null,"c":"\u00eb\n"}"#, &["c"]).as_deref(),
            Some("ë\n")
        );
        assert_eq!(
            text_at(r#"{"a":1,"\u0061":2}"#, &["a"]).as_deref(),
            Some("2")
        );

        for broken in ["", "{", "{\"a\":", "[", "{a:1}", "{\"a\":1"] {
            assert_eq!(text_at(broken, &["a"]), None, "{broken}");
        }
    }

    fn any_json() -> impl Strategy<Value = Value> {
        let leaf = prop_oneof![
            "\\PC{0,8}".prop_map(|text| json!(text)),
            any::<i64>().prop_map(|number| json!(number)),
            Just(Value::Null),
            any::<bool>().prop_map(|flag| json!(flag)),
        ];
        leaf.prop_recursive(4, 30, 5, |inner| {
            prop_oneof![
                proptest::collection::vec(inner.clone(), 0..4).prop_map(Value::Array),
                proptest::collection::vec(("[abc\"\\\\]{1,2}", inner), 0..4)
                    .prop_map(|pairs| Value::Object(pairs.into_iter().collect())),
            ]
        })
    }

    proptest! {
        #[test]
        fn strings_are_decoded_as_serde_does(text in any::<String>()) {
            let written = Value::from(text.as_str()).to_string();
            for written in [written.as_bytes(), &escape_unicode(written.as_bytes())] {
                let decoded = Json::parse(written).and_then(Json::text);
                prop_assert_eq!(decoded, Some(text.as_str().into()));
            }
        }

        #[test]
        fn find_agrees_with_parsing_the_whole_body(value in any_json(), path in "(/[abc01]){1,3}") {
            let text = value.to_string();
            let whole = value
                .pointer(&path)
                .and_then(scalar)
                .map(|text| String::from_utf8_lossy(&text).into_owned());

            prop_assert_eq!(text_at(&text, &path.split('/').skip(1).collect::<Vec<_>>()), whole);
        }
    }

    #[test]
    fn lone_surrogate_does_not_make_the_body_unreadable() {
        for (text, expected) in [
            (r#"{"a":"\ud83d","\ud83d":1}"#, "\u{fffd}"),
            (r#"{"a":"x\udE00y"}"#, "x\u{fffd}y"),
            (r#"{"a":"\ud83d\ud83d\ude00"}"#, "\u{fffd}\u{1f600}"),
            (r#"{"a":"\\ud83d \" \ud83d\n"}"#, "\\ud83d \" \u{fffd}\n"),
        ] {
            assert_eq!(text_at(text, &["a"]).as_deref(), Some(expected), "{text}");
        }

        for text in [
            r#"{"a":"\ud83"}"#,
            r#"{"a":"\u+123\ud83d"}"#,
            "\\",
            r"\u",
            r#"{"a":"\ud83d"#,
        ] {
            assert_eq!(text_at(text, &["a"]), None, "{text}");
        }
    }
}
