//! Renders JSON as a collapsible tree. Each line carries its path and a search for its value, which
//! `payload.js` uses for "Copy path" and "Find events". The tree's text is exactly the JSON, so
//! that it can be copied.

use crate::events::search::search_for;
use crate::ui::body::{leaf_json, long_text, quoted};
use crate::ui::wording::counted;
use hooks_core::Timestamp;
use hooks_filter::{Field, Filter, Node};
use hooks_push_api::OrderingKey;
use hooks_verify::mask::MASK;
use maud::{Html, html};
use std::collections::HashMap;
use std::ops::RangeInclusive;
use time::OffsetDateTime;
use time::macros::format_description;

/// JSON with more values is shown as indented text instead, because a browser then only lays out
/// the part that is in view.
const MAX_VALUES: usize = 10_000;
/// Lists and objects with more members are folded.
const MAX_MEMBERS: usize = 20;
/// Lists and objects at this depth are folded.
const MAX_DEPTH: usize = 4;
/// Objects down to this depth are never folded. They are what an event is about, such as Stripe's
/// `data.object`.
const SUBJECT_DEPTH: usize = 2;
/// Longer values get no search, because the value and its path must fit into the search box.
const MAX_SEARCHED_BYTES: usize = 300;
/// Longer paths can't be an ordering key, so their lines get no path.
const MAX_PATH_BYTES: usize = 256;

/// The Unix times that get a date, in seconds: from 2001 to 2100.
const PLAUSIBLE_TIMES: RangeInclusive<i64> = 1_000_000_000..=4_102_444_800;
/// Words in a field's name which show that it holds a time. The value alone isn't enough, because
/// an id can have as many digits as a Unix time.
const TIME_WORDS: &str = "after anchor arrival at attempt before created date datetime deadline \
    end ended exp expiration expires expiry iat modified nbf on sent since start started time \
    timestamp ts until updated";

/// Renders JSON, or returns None if it is too large for a tree.
pub fn show(root: Node<'_>) -> Option<Html> {
    show_decoded(root, root)
}

/// Like [`show`], for decoded JSON. `sent` is the original, and `root` is the same JSON with some
/// strings decoded. Filters can't look into those strings, so the lines within them have no path.
pub fn show_decoded<'a>(root: Node<'a>, sent: Node<'a>) -> Option<Html> {
    if count_values(root) > MAX_VALUES {
        return None;
    }

    let line = JsonLine {
        name: None,
        value: root,
        sent: Some(sent),
        depth: 0,
        is_last: true,
        is_shadowed: false,
    };
    Some(TreeRenderer::default().lines(&line))
}

/// A JSON value, and its position in its list or object.
struct JsonLine<'a> {
    name: Option<String>,
    value: Node<'a>,
    /// The value as filters see it. None within a decoded string.
    sent: Option<Node<'a>>,
    depth: usize,
    is_last: bool,
    /// Whether this member, or one that contains it, is followed by a member of the same name. If a
    /// name is repeated, filters only see the last member with that name.
    is_shadowed: bool,
}

impl<'a> JsonLine<'a> {
    fn children(&self) -> Vec<Self> {
        let members = self.value.members();
        let members =
            members.map(|(name, value)| (Some(String::from_utf8_lossy(&name).into_owned()), value));
        let elements = self.value.elements().map(|value| (None, value));
        let values: Vec<_> = members.chain(elements).collect();

        let last_index_by_name: HashMap<_, _> = values
            .iter()
            .enumerate()
            .map(|(index, (name, _))| (name, index))
            .collect();

        let sent_values: Vec<_> = self.sent.into_iter().flat_map(values_in).collect();
        let child = |(index, (name, value)): (usize, &(Option<String>, Node<'a>))| Self {
            name: name.clone(),
            value: *value,
            sent: sent_values.get(index).copied(),
            depth: self.depth + 1,
            is_last: index + 1 == values.len(),
            is_shadowed: self.is_shadowed || (name.is_some() && last_index_by_name[name] != index),
        };
        values.iter().enumerate().map(child).collect()
    }

    /// Spaces that indent the line when it is copied. On screen, the style sheet does the
    /// indenting, so that wrapped lines stay indented.
    fn indent(&self) -> Html {
        html! { @if self.depth > 0 { span.indent { ("  ".repeat(self.depth)) } } }
    }

    fn start(&self) -> Html {
        html! { (self.indent()) @if let Some(name) = &self.name { span.k { (long_text(&quoted(name))) } ": " } }
    }

    fn comma(&self) -> &'static str {
        if self.is_last { "" } else { "," }
    }
}

/// The state of a walk through the JSON.
#[derive(Default)]
struct TreeRenderer {
    /// The names that lead to the current value. The elements of a list have the path of the list.
    members: Vec<String>,
    /// A cache of the results of [`Self::path`], by the value of `members`.
    paths: HashMap<Vec<String>, Option<String>>,
}

impl TreeRenderer {
    /// Renders a value and everything inside it.
    fn lines(&mut self, line: &JsonLine<'_>) -> Html {
        let parent_length = self.members.len();
        self.members.extend(line.name.clone());

        let markup = if line.value.is_leaf() {
            self.leaf(line)
        } else {
            self.container(line)
        };
        self.members.truncate(parent_length);
        markup
    }

    fn container(&mut self, line: &JsonLine<'_>) -> Html {
        let children = line.children();
        let (open, close, noun, always_open_depth) = if line.value.is_object() {
            ('{', '}', "field", SUBJECT_DEPTH)
        } else {
            ('[', ']', "item", 0)
        };
        // Decoded objects are never folded, because they are what the reader has asked to see.
        let is_decoded_object = line.value.is_object() && line.sent.is_none_or(Node::is_string);
        let is_folded = !is_decoded_object
            && line.depth > always_open_depth
            && (children.len() > MAX_MEMBERS || line.depth == MAX_DEPTH);

        // While the members are folded, the style sheet shows this count instead of them.
        let count = counted(children.len() as i64, noun);
        html! { details open[!is_folded] {
            summary data-path=[self.path(line)] {
                (line.start()) (open)
                span.folded data-count=(count) data-end={ (close) (line.comma()) } {}
                "\n"
            }
            div.in { @for child in &children { (self.lines(child)) } }
            p.closing { (line.indent()) (close) (line.comma()) "\n" }
        } }
    }

    fn leaf(&mut self, line: &JsonLine<'_>) -> Html {
        let json = leaf_json(line.value);
        // A string, a number, or a word such as `null`.
        let class = match json.as_bytes().first() {
            Some(b'"') => "s",
            Some(b'-' | b'0'..=b'9') => "n",
            _ => "w",
        };

        let path = self.path(line);
        let text = line.value.text();
        let search = match (&path, &text) {
            (Some(path), Some(text)) if !line.is_shadowed && is_searchable(text) => {
                search_for(path, text)
            }
            _ => None,
        };
        let time = line
            .name
            .as_ref()
            .zip(text)
            .and_then(|(name, text)| unix_time(name, &text));

        html! { p data-path=[path] data-search=[search] {
            (line.start()) span class=(class) { (long_text(&json)) } (line.comma())
            @if let Some(at) = time { (date(at)) }
            "\n"
        } }
    }

    /// The current path, if it works both in a filter and as an ordering key.
    fn path(&mut self, line: &JsonLine<'_>) -> Option<String> {
        let path_bytes: usize = self.members.iter().map(String::len).sum();
        if line.sent.is_none() || path_bytes > MAX_PATH_BYTES {
            return None;
        }
        if let Some(path) = self.paths.get(&self.members) {
            return path.clone();
        }

        let members: Vec<&str> = self.members.iter().map(String::as_str).collect();
        let path = Field::name_in_body(&members).filter(|name| {
            let key = OrderingKey::from(vec![name.clone()]);
            key.check().is_ok() && Filter::read(&format!("{name}?")).is_ok()
        });
        self.paths.insert(self.members.clone(), path.clone());
        path
    }
}

fn is_searchable(text: &str) -> bool {
    text.len() <= MAX_SEARCHED_BYTES
        && !text.contains(MASK)
        && !text.contains(char::REPLACEMENT_CHARACTER)
}

/// The time that a field holds in seconds or milliseconds since 1970, if its name says so.
fn unix_time(name: &str, value: &str) -> Option<OffsetDateTime> {
    let (whole, fraction) = value.split_once('.').unwrap_or((value, ""));
    let number: i64 = whole.parse().ok()?;
    let seconds = [number, number / 1_000]
        .into_iter()
        .find(|seconds| PLAUSIBLE_TIMES.contains(seconds))?;

    if !fraction.bytes().all(|byte| byte.is_ascii_digit()) || !names_time(name) {
        return None;
    }
    OffsetDateTime::from_unix_timestamp(seconds).ok()
}

/// Whether a name such as `period_end`, `createdAt` or `timestamp_ms` stands for a time.
fn names_time(name: &str) -> bool {
    let mut spaced = String::new();
    let mut follows_lower_case = false;
    for c in name.chars() {
        if c.is_uppercase() && follows_lower_case {
            spaced.push(' ');
        }
        spaced.push(if c.is_alphabetic() {
            c.to_ascii_lowercase()
        } else {
            ' '
        });
        follows_lower_case = c.is_lowercase();
    }

    let is_unit =
        |word: &&str| ["ms", "millis", "sec", "seconds", "unix", "epoch", "utc"].contains(word);
    let last_word = spaced.split_whitespace().rev().find(|word| !is_unit(word));
    last_word.is_some_and(|word| TIME_WORDS.split_whitespace().any(|known| known == word))
}

/// The date beside a Unix time. The style sheet displays it, so that it isn't copied with the JSON.
fn date(at: OffsetDateTime) -> Html {
    let format = format_description!(
        "[day padding:none] [month repr:short] [year], [hour]:[minute]:[second] UTC"
    );
    let text = at.format(format).unwrap_or_default();
    html! { time.note datetime=(Timestamp(at)) title=(text) data-text=(text) {} }
}

fn count_values(value: Node<'_>) -> usize {
    1 + values_in(value).map(count_values).sum::<usize>()
}

/// The values directly inside a list or an object.
fn values_in(value: Node<'_>) -> impl Iterator<Item = Node<'_>> {
    let members = value.members().map(|(_, member)| member);
    members.chain(value.elements())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::ui::body::read_json;

    fn render(json: &str) -> String {
        let value = read_json(json.as_bytes()).expect("JSON");
        show(value.root()).expect("not too large").into_string()
    }

    fn unescape(html: &str) -> String {
        html.replace("&quot;", "\"")
            .replace("&lt;", "<")
            .replace("&gt;", ">")
            .replace("&amp;", "&")
    }

    /// What a browser copies: the text between the tags.
    fn text(html: &str) -> String {
        let text: String = html
            .split('<')
            .filter_map(|part| part.split_once('>'))
            .map(|(_, text)| text)
            .collect();
        unescape(&text)
    }

    fn attributes(json: &str, name: &str) -> Vec<String> {
        let html = render(json);
        let start = format!(" {name}=\"");
        let values = html.split(&start).skip(1);
        values
            .filter_map(|rest| Some(unescape(rest.split_once('"')?.0)))
            .collect()
    }

    #[test]
    fn lines_have_the_search_for_their_value() {
        let json = r#"{"type":"a b","data":{"id":"ch_18","items":[{"n":5}],"x.y":null}}"#;

        assert_eq!(
            attributes(json, "data-search"),
            [
                r#"body.type="a b""#,
                "data.id=ch_18",
                "data.items.n=5",
                r#"data."x.y"=null"#
            ]
        );
    }

    #[test]
    fn what_a_filter_cannot_name_or_see_is_not_offered() {
        for json in [
            r#"{"a\"b":1}"#,
            r#"{"":1}"#,
            r#"{"a,b":1}"#,
            r#"{"$ref":1}"#,
        ] {
            assert_eq!(attributes(json, "data-path"), ["body"], "{json}");
        }

        assert_eq!(attributes(r#"{"a":"1\n2"}"#, "data-search"), [""; 0]);
        assert_eq!(attributes(r#"{"a":{"b":1},"a":2}"#, "data-search"), ["a=2"]);
    }

    #[test]
    fn times_get_a_date_but_ids_and_amounts_do_not() {
        let json = r#"{"created":1797345068,"updatedAt":1797345069000,"ts":"1797345070.000200",
            "id":1797345068,"amount":1797345068,"created_by":1797345068,"start":5,"time_id":1797345068}"#;

        assert_eq!(
            attributes(json, "data-text"),
            ["08", "09", "10"].map(|second| format!("15 Dec 2026, 14:31:{second} UTC"))
        );
    }

    #[test]
    fn text_content_is_the_json() {
        let numbers: Vec<usize> = (0..30).collect();
        let value = serde_json::json!({
            "a": {"b": {"c": {"d": {"e": "<x>&"}}}}, "many": numbers, "none": {}, "l": [[]],
            "time": 1797345068, "long": "é".repeat(20_000)
        });

        let html = render(&value.to_string());

        assert_eq!(
            text(&html).trim_end(),
            serde_json::to_string_pretty(&value).expect("JSON")
        );
        assert_eq!(html.matches("<details>").count(), 2, "{html}");
    }

    #[test]
    fn half_a_surrogate_pair_is_shown_as_it_was_sent() {
        let html = render(r#"{"b":"x\ud83d"}"#);

        assert!(text(&html).contains(r#""b": "x\ud83d""#), "{html}");
    }

    #[test]
    fn large_objects_are_folded_only_below_the_subject() {
        let members: Vec<String> = (0..=MAX_MEMBERS).map(|n| format!(r#""m{n}":1"#)).collect();
        let large = format!("{{{}}}", members.join(","));
        let is_folded = |json: &str| render(&json.replace("LARGE", &large)).contains("<details>");

        assert!(!is_folded(r#"{"data":{"object":LARGE}}"#));
        assert!(is_folded(r#"{"pull_request":{"head":{"repo":LARGE}}}"#));
    }

    #[test]
    fn large_json_is_left_to_the_plain_view() {
        let numbers: Vec<usize> = (0..MAX_VALUES).collect();
        let text = serde_json::json!(numbers).to_string();
        let json = read_json(text.as_bytes()).expect("JSON");

        assert!(show(json.root()).is_none());
    }
}
