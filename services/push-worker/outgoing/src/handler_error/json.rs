//! Finds the error message in a JSON response. The code scans for strings instead of parsing the
//! JSON, because the body may be cut off.

use super::dumps::{begins_dump, is_dump_name};
use super::pattern::is_filler;
use super::text::is_file_location;
use super::{frames, invocation};
use hooks_input::json::{TokenKind, tokens};

/// The members in which frameworks say what went wrong, and where.
const MESSAGE_NAMES: [&str; 11] = [
    "exception",
    "message",
    "msg",
    "detail",
    "error",
    "errors",
    "title",
    "reason",
    "loc",
    "path",
    "field",
];
/// The members in which Pydantic and Zod give the path of an invalid field, as a list of names.
const PATH_NAMES: [&str; 2] = ["loc", "path"];
/// The members whose string may be a stack trace.
const TRACE_NAMES: [&str; 4] = ["stack", "stacktrace", "trace", "details"];
/// The member in which Pydantic echoes the event. It is skipped, because the event may have a
/// `message` of its own.
const INPUT_NAME: &str = "input";
/// The maximum number of strings that are joined into a message. It is enough for an exception's
/// name, its message and a field.
const MAX_PARTS: usize = 3;

/// Joins the first strings that describe the error. `None` if no member has such a string.
pub(super) fn message(json: &str) -> Option<String> {
    let mut parts: Vec<String> = Vec::new();
    let mut first_filler = None;
    let mut is_in_message = false;
    let mut has_path = false;

    let mut rest = json;
    while parts.len() < MAX_PARTS
        && let Some((escaped, after)) = next_string(rest)
    {
        rest = after.trim_start();
        if let Some(value) = rest.strip_prefix(':') {
            if is_dump_name(escaped) || escaped == INPUT_NAME {
                rest = after_container(value);
            } else if PATH_NAMES.contains(&escaped)
                && let Some(path) = dotted_path(value)
            {
                // A second path belongs to the next error.
                if has_path {
                    break;
                }
                has_path = true;
                parts.push(path);
                rest = after_container(value);
            }
            is_in_message = MESSAGE_NAMES
                .iter()
                .any(|name| name.eq_ignore_ascii_case(escaped));
            continue;
        }

        if is_in_message && let Some(line) = summary(escaped) {
            if is_filler(&line) {
                first_filler = first_filler.or(Some(line));
            } else if !parts.contains(&line) {
                parts.push(line);
            }
        }
    }

    if parts.is_empty() {
        return first_filler;
    }
    Some(parts.join(": "))
}

/// The first frame of a stack trace in one of the [`TRACE_NAMES`] members. Empty if there is none.
pub(super) fn first_frame(json: &str) -> String {
    let mut traces = Vec::new();
    let mut is_in_trace = false;

    let mut rest = before_dump(json);
    while let Some((escaped, after)) = next_string(rest) {
        rest = after.trim_start();
        if let Some(value) = rest.strip_prefix(':') {
            if escaped == INPUT_NAME {
                rest = after_container(value);
            }
            is_in_trace = TRACE_NAMES
                .iter()
                .any(|name| name.eq_ignore_ascii_case(escaped));
        } else if is_in_trace {
            traces.extend(decode(escaped));
        }
    }
    frames::first_frame(traces.iter().flat_map(|trace| trace.lines()))
}

/// The text before the first member that lists the environment or the request.
pub(super) fn before_dump(json: &str) -> &str {
    let mut rest = json;
    while let Some((escaped, after)) = next_string(rest) {
        let value = after.trim_start().strip_prefix(':').unwrap_or_default();
        let names_dump = value.trim_start().starts_with(['{', '[']) && is_dump_name(escaped);
        // A string can hold a whole error in plain text.
        let mut later_lines = escaped.split("\\n").skip(1);
        let contains_dump = later_lines.any(|line| begins_dump(line.trim_end_matches("\\r")));

        if names_dump || contains_dump {
            let (gap, _) = rest.split_once('"').unwrap_or_default();
            return &json[..json.len() - rest.len() + gap.len()];
        }
        rest = after;
    }
    json
}

/// Turns a leading `["items", 0, "id"]` into `items.id`. Indexes are dropped, because they would
/// split the errors of one bug into several groups.
fn dotted_path(json: &str) -> Option<String> {
    let list = json.trim_start().strip_prefix('[')?;
    let end = list.find(['[', '{', ']']).unwrap_or(list.len());

    let mut names = Vec::new();
    let mut rest = &list[..end];
    while let Some((escaped, after)) = next_string(rest) {
        names.extend(summary(escaped));
        rest = after;
    }

    if names.is_empty() {
        return None;
    }
    Some(names.join("."))
}

/// Skips the object or array that a text begins with, if it begins with one.
fn after_container(json: &str) -> &str {
    let rest = json.trim_start();
    if !rest.starts_with(['{', '[']) {
        return rest;
    }

    let mut depth = 0;
    for token in tokens(rest.as_bytes()) {
        match token.kind {
            TokenKind::Open => depth += 1,
            TokenKind::Close => depth -= 1,
            _ => {}
        }
        if depth == 0 {
            return &rest[token.end..];
        }
    }
    ""
}

/// The content of the next string, whose closing quote may be missing, and the text after it.
fn next_string(json: &str) -> Option<(&str, &str)> {
    tokens(json.as_bytes()).find_map(|token| {
        let contents = token.string_contents()?;
        Some((&json[contents], &json[token.end..]))
    })
}

/// Decodes a JSON string and returns its first line. Appends the second line if the first only says
/// where the error is, and skips a quoted call. `None` if the string is empty or invalid.
fn summary(escaped: &str) -> Option<String> {
    let text = decode(escaped)?;
    if let Some(message) = invocation::message(text.lines()) {
        return Some(message);
    }

    let mut lines = text.trim().lines();
    let first = lines.next()?;
    let second = lines.next().unwrap_or_default();

    // This excludes quoted source code, which is indented or begins with a line number.
    let is_sentence = second.starts_with(char::is_alphabetic) && !begins_dump(second);
    // Webpack names its loader first, as in "Module build failed (from ./loader.js):".
    let announces_error = first.ends_with(':') && second.starts_with("Error:");
    if (is_file_location(first) && is_sentence) || announces_error {
        return Some(format!("{}: {second}", first.trim_end_matches(':')));
    }
    Some(first.to_owned())
}

fn decode(escaped: &str) -> Option<String> {
    serde_json::from_str(&format!("\"{escaped}\"")).ok()
}
