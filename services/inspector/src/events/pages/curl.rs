//! A stored request as a command for a shell.

use super::detail_data::EventData;
use crate::http::RequestContext;
use hooks_core::event::Event;
use hooks_verify::mask::MASK;
use maud::{Markup, html};

/// A longer body goes into the command as a file.
const MAX_INLINE_BODY_BYTES: usize = 100_000;
/// Headers that curl sets itself.
const LEFT_OUT: [&str; 5] = [
    "host",
    "content-length",
    "connection",
    "transfer-encoding",
    "accept-encoding",
];

/// The command. A body that cannot be part of it has to be downloaded.
pub fn show(context: &RequestContext, data: &EventData) -> Markup {
    let event = &data.event;
    // Large bodies were not loaded, and a masked one is not what was received.
    let is_whole = event.body.len() as i64 == data.body_bytes && !data.is_body_masked;
    let (command, as_file) = command(context, event, is_whole);
    html! {
        pre id="body" tabindex="0" { (command) }
        @if as_file { p.hint { "Download the body as " code { "body.bin" } " first." } }
    }
}

fn quote(text: &str) -> String {
    format!("'{}'", text.replace('\'', "'\\''"))
}

/// Leaves credentials out. Bodies that are long or not plain text are read from a file.
fn command(context: &RequestContext, event: &Event, is_whole: bool) -> (String, bool) {
    let mut out = format!("curl -X {}", event.method);
    for (name, value) in
        context
            .state
            .schemes
            .shown_headers(&event.source, &event.target, &event.headers)
    {
        if !value.contains(MASK) && !LEFT_OUT.contains(&name.to_ascii_lowercase().as_str()) {
            out.push_str(&format!(" \\\n  -H {}", quote(&format!("{name}: {value}"))));
        }
    }
    let text = std::str::from_utf8(&event.body).ok();
    let text =
        text.filter(|text| is_whole && text.len() < MAX_INLINE_BODY_BYTES && !text.contains('\0'));
    match text {
        Some("") => {}
        // With `--data-binary`, a body such as `@/etc/passwd` would name a local file.
        Some(text) => out.push_str(&format!(" \\\n  --data-raw {}", quote(text))),
        None => out.push_str(" \\\n  --data-binary @body.bin"),
    }
    (out + " \\\n  http://localhost:3000/", text.is_none())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_quote_in_the_body_does_not_end_the_argument() {
        assert_eq!(quote("it's; rm -rf"), "'it'\\''s; rm -rf'");
    }
}
