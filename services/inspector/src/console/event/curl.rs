//! Shows an event's original request as a `curl` command.

use super::detail_data::EventData;
use crate::http::RequestContext;
use crate::ui::links::event_path;
use hooks_core::event::Event;
use hooks_inspector_api::shell::{can_quote, quoted, quoted_last};
use hooks_verify::mask::MASK;
use maud::{Html, html};

/// A body of this size or more is not put into the command. The command reads it from a file
/// instead.
const MAX_INLINE_BODY_BYTES: usize = 100_000;
/// Headers that curl sets itself.
const AUTOMATIC_HEADERS: [&str; 5] = [
    "host",
    "content-length",
    "connection",
    "transfer-encoding",
    "accept-encoding",
];

/// Renders the command. If the body can't be part of it, asks the user to download the body.
pub fn show(context: &RequestContext, data: &EventData, is_masked: bool) -> Html {
    let body = inline_body(data, is_masked);
    let (headers, omitted_headers): (Vec<_>, Vec<_>) = header_lines(context, &data.event)
        .into_iter()
        .partition(|line| can_quote(line));
    let command = command(&data.event.method, &headers, body.as_deref());
    let path = event_path(&data.event.source, data.event.sequence, "");

    html! {
        pre id="body" tabindex="0" { (command) }
        @if body.is_none() && context.may_read_bodies(&data.event.source) { p.hint {
            "First " a.link href={ (path) "/body" } { "download the body" }
            " and rename it to " code { "body.bin" } "."
        } }
        @if !omitted_headers.is_empty() {
            p.hint { "Headers with invisible characters are left out, because they aren’t safe to paste." }
        }
        p.hint { "The command is for bash, zsh or fish. Don’t paste it into another shell." }
    }
}

/// The `--data-raw` option with the body, or an empty string if the body is empty. None if the body
/// is too long, is masked, or can't be quoted safely.
fn inline_body(data: &EventData, is_masked: bool) -> Option<String> {
    // Large bodies were not loaded, and a masked body is not what was received.
    if data.event.body.len() as i64 != data.body_bytes || is_masked {
        return None;
    }

    let text = std::str::from_utf8(&data.event.body).ok()?;
    if text.len() >= MAX_INLINE_BODY_BYTES {
        return None;
    }
    if text.is_empty() {
        return Some(String::new());
    }

    // With `--data-binary`, a body such as `@/etc/passwd` would name a local file.
    Some(format!("--data-raw {}", quoted_last(text)?))
}

/// The headers that curl has to be given, as `Name: value`, without credentials and without the
/// provider's marks of a retry.
fn header_lines(context: &RequestContext, event: &Event) -> Vec<String> {
    let mut lines = Vec::new();

    let schemes = &context.state.schemes;
    let locations = schemes.locations(&event.source);
    for (name, value) in schemes.shown_headers(&event.source, &event.target, &event.headers) {
        let is_automatic = AUTOMATIC_HEADERS.contains(&name.to_ascii_lowercase().as_str());
        let marks_retry = locations.marks_retry(name.as_bytes(), &event.headers);
        if !value.contains(MASK) && !is_automatic && !marks_retry {
            lines.push(format!("{name}: {value}"));
        }
    }
    lines
}

/// Builds the command. Without `body`, it reads the body from a file.
fn command(method: &str, headers: &[String], body: Option<&str>) -> String {
    let mut out = format!("curl -X {}", quoted(method));
    for header in headers {
        out.push_str(&format!(" \\\n  -H {}", quoted(header)));
    }

    match body {
        Some("") => {}
        Some(option) => out.push_str(&format!(" \\\n  {option}")),
        None => out.push_str(" \\\n  --data-binary @body.bin"),
    }
    out + " \\\n  http://localhost:3000/"
}
