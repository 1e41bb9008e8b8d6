//! JSON whose values are links to the events that have the same value.

use crate::event_log::filter_input;
use crate::events::search::search_for;
use crate::http::encode;
use crate::ui::json::Json;
use hooks_core::event::Event;
use hooks_filter::{Document, Filter};
use maud::{Markup, html};
use serde_json::Value;

/// JSON with more values is shown as plain text.
const MAX_VALUES: usize = 2_000;
/// Lists and objects with more members, and those that are nested deeper, are folded.
const MAX_MEMBERS: usize = 20;
const MAX_DEPTH: usize = 4;
/// Objects down to this depth are never folded. They are what an event is about, such as Stripe's `data.object`.
const SUBJECT_DEPTH: usize = 2;

/// Links from a value to the events that have it.
#[derive(Debug)]
pub struct ValueLinks<'a> {
    source: &'a str,
    document: Document,
}

impl<'a> ValueLinks<'a> {
    pub fn new(event: &'a Event) -> Self {
        Self {
            source: &event.source,
            document: Document::event(&filter_input(event)),
        }
    }

    /// The text, as a link if the search finds the value. `path` is as in a search.
    pub fn link(&self, path: &str, value: &str, class: &str, text: &str) -> Markup {
        let finds = |search: &String| {
            Filter::read(search).is_ok_and(|filter| filter.matches(&self.document))
        };
        html! { @match search_for(path, value).filter(finds) {
            Some(search) => {
                a class=(class) title=(format!("Find events with {search}"))
                    href=(format!("/events?source={}&q={}", encode(self.source), encode(&search))) { (text) }
            }
            None => span class=(class) { (text) },
        } }
    }

    /// The value on many lines, or None if it is too large. Its text content is the JSON.
    pub fn json(&self, value: &Json<'_>) -> Option<Markup> {
        (count(value) <= MAX_VALUES).then(|| {
            self.lines(
                &ValuePath {
                    name: None,
                    path: "body".to_owned(),
                    depth: 0,
                },
                value,
                true,
            )
        })
    }

    fn lines(&self, location: &ValuePath, value: &Json<'_>, last: bool) -> Markup {
        // The spaces are for copying. The style sheet indents, so that wrapped lines keep their indent.
        let indent =
            html! { @if location.depth > 0 { span.indent { ("  ".repeat(location.depth)) } } };
        let start = html! { (indent) @if let Some(name) = &location.name { span.key { (quoted(name)) } ": " } };
        let comma = if last { "\n" } else { ",\n" };
        let (open, close, members) = match value {
            Json::Object(members) if !members.is_empty() => (
                '{',
                '}',
                members
                    .iter()
                    .map(|(name, value)| (location.member(name), value))
                    .collect(),
            ),
            Json::Array(items) if !items.is_empty() => (
                '[',
                ']',
                items
                    .iter()
                    .map(|value| (location.item(), value))
                    .collect::<Vec<_>>(),
            ),
            _ => return html! { div { (start) (self.scalar(&location.path, value)) (comma) } },
        };
        let length = members.len();
        let inside = html! {
            div.members { @for (at, (location, value)) in members.iter().enumerate() {
                (self.lines(location, value, at + 1 == length))
            } }
            div { (indent) (close) (comma) }
        };
        let open_depth = if matches!(value, Json::Object(_)) {
            SUBJECT_DEPTH
        } else {
            0
        };
        // The style sheet adds the number of members to a folded line, so that the text content stays JSON.
        let folded =
            location.depth > open_depth && (length > MAX_MEMBERS || location.depth == MAX_DEPTH);
        html! {
            @if folded { details {
                summary data-more=(format!("… {length}")) { (start) (open) span hidden { "\n" } } (inside)
            } }
            @else { div { (start) (open) "\n" } (inside) }
        }
    }

    fn scalar(&self, path: &str, value: &Json<'_>) -> Markup {
        let class = if matches!(value, Json::Text(_)) {
            "string"
        } else {
            "number"
        };
        let line = value.line();
        let text = match serde_json::from_str(&line) {
            Ok(Value::String(text)) => text,
            _ => line.to_string(),
        };
        self.link(path, &text, class, &line)
    }
}

/// Where a value is. Paths are as in a search, where the elements of a list have the path of the list.
#[derive(Debug)]
struct ValuePath {
    name: Option<String>,
    path: String,
    depth: usize,
}

impl ValuePath {
    fn member(&self, name: &str) -> Self {
        let plain = name
            .chars()
            .all(|c| c.is_alphanumeric() || matches!(c, '_' | '-'));
        let path = if plain {
            format!("{}.{name}", self.path)
        } else {
            format!("{}.\"{name}\"", self.path)
        };
        Self {
            name: Some(name.to_owned()),
            path,
            depth: self.depth + 1,
        }
    }

    fn item(&self) -> Self {
        Self {
            name: None,
            path: self.path.clone(),
            depth: self.depth + 1,
        }
    }
}

fn quoted(name: &str) -> String {
    Value::from(name).to_string()
}

fn count(value: &Json<'_>) -> usize {
    1 + match value {
        Json::Object(members) => members.iter().map(|(_, value)| count(value)).sum::<usize>(),
        Json::Array(items) => items.iter().map(count).sum(),
        _ => 0,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn shown(json: &str) -> String {
        let value = Json::parse(json.as_bytes()).expect("JSON");
        let body = json.to_owned().into();
        let event = hooks_filter::Event {
            event_type: None,
            method: "",
            target: b"",
            headers: &[],
            body,
        };
        ValueLinks {
            source: "orders",
            document: Document::event(&event),
        }
        .json(&value)
        .expect("not too large")
        .into_string()
    }

    /// What a browser copies: the text between the tags.
    fn text(html: &str) -> String {
        let text: String = html
            .split('<')
            .filter_map(|part| part.split_once('>'))
            .map(|(_, text)| text)
            .collect();
        text.replace("&quot;", "\"")
            .replace("&lt;", "<")
            .replace("&gt;", ">")
            .replace("&amp;", "&")
    }

    #[test]
    fn values_link_to_events_that_have_them() {
        let html = shown(r#"{"data":{"id":"ch_18","items":[{"n":5}]}}"#);
        assert!(
            html.contains("/events?source=orders&amp;q=body.data.id%3Dch_18"),
            "{html}"
        );
        assert!(html.contains("q=body.data.items.n%3D5"), "{html}");
        assert!(
            html.contains("title=\"Find events with body.data.id=ch_18\""),
            "{html}"
        );
    }

    #[test]
    fn values_that_the_search_cannot_find_are_no_links() {
        let deep = format!("{}1{}", "[".repeat(14), "]".repeat(14));
        assert!(
            shown(&deep).contains("<a "),
            "the search also finds what the index lacks"
        );
        for json in [r#"{"a\"b":1}"#, r#"{"":1}"#, r#"{"a":"1\n2"}"#] {
            assert!(!shown(json).contains("<a "), "{json}");
        }
    }

    #[test]
    fn text_content_is_the_json() {
        let length: Vec<usize> = (0..30).collect();
        let value = serde_json::json!({
            "a": {"b": {"c": {"d": {"e": "<x>&"}}}}, "many": length, "none": {}, "l": [[]]
        });
        let html = shown(&value.to_string());
        assert_eq!(
            text(&html).trim_end(),
            serde_json::to_string_pretty(&value).expect("JSON")
        );
        assert_eq!(html.matches("<details>").count(), 2, "{html}");
    }

    #[test]
    fn large_objects_are_folded_only_below_the_subject() {
        let members: Vec<String> = (0..=MAX_MEMBERS).map(|n| format!(r#""m{n}":1"#)).collect();
        let large = format!("{{{}}}", members.join(","));
        let is_folded = |json: &str| shown(&json.replace("LARGE", &large)).contains("<details>");
        assert!(!is_folded(r#"{"data":{"object":LARGE}}"#));
        assert!(is_folded(r#"{"pull_request":{"head":{"repo":LARGE}}}"#));
    }

    #[test]
    fn large_json_is_left_to_the_plain_view() {
        let length: Vec<usize> = (0..MAX_VALUES).collect();
        let links = ValueLinks {
            source: "orders",
            document: Document::json("{}").expect("JSON"),
        };
        let text = serde_json::json!(length).to_string();
        assert!(
            links
                .json(&Json::parse(text.as_bytes()).expect("JSON"))
                .is_none()
        );
    }
}
