//! Shows a body. Its content is untrusted, so it is always escaped.

use bytes::Bytes;
use hooks_filter::{BodyContent, BodyFormat, Json, Node};
use hooks_verify::mask::MASK;
use hooks_verify::{Header, Locations};
use maud::{Html, html};
use serde_json::Value;
use std::fmt::Write as _;

/// How much of a body is shown as text. Indenting can multiply the size of JSON.
const MAX_TEXT_BYTES: usize = 3 << 20;
/// Longer texts are split into chunks of about this size, so that the browser needs to lay out only
/// the chunks in view.
const CHUNK_BYTES: usize = 8 * 1024;
/// How much of a body is shown as a hex dump.
const MAX_HEX_BYTES: usize = 4 * 1024;
const HEX_BYTES_PER_LINE: usize = 16;
/// How many fields of a form are shown.
const MAX_FORM_FIELDS: usize = 1_000;
/// Deeper JSON is shown as text, because rendering JSON is recursive. `serde_json` has the same
/// limit.
pub const MAX_JSON_DEPTH: usize = 128;

/// Whether this is a type of image that browsers decode without running anything.
pub fn is_image(content_type: &str) -> bool {
    matches!(
        content_type,
        "image/png" | "image/jpeg" | "image/gif" | "image/webp"
    )
}

/// How a body is shown.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum BodyView {
    Json,
    /// JSON in which encoded values are replaced by their content.
    Decoded,
    Form,
    Image,
    Text,
    Hex,
}

impl BodyView {
    /// The name of the view in URLs.
    pub fn name(self) -> &'static str {
        match self {
            BodyView::Json => "json",
            BodyView::Decoded => "decoded",
            BodyView::Form => "form",
            BodyView::Image => "image",
            BodyView::Text => "text",
            BodyView::Hex => "hex",
        }
    }
}

/// A body as filters read it, with the source's credential masked.
pub struct DisplayedBody {
    pub format: BodyFormat,
    pub json: Option<Json>,
    /// The names and values of a form, in the order in which they were sent.
    pub fields: Option<Vec<(String, String)>>,
    /// The content of [`BodyView::Decoded`], if the page offers that view.
    pub decoded: Option<Json>,
    pub decompressed_bytes: Option<usize>,
    /// The body in UTF-8. None if it is binary, or if it contains a credential that could be masked
    /// only in `fields`.
    text: Option<String>,
    /// The stored bytes. None if they contain a credential that was found only after converting
    /// them, and so is not masked in them.
    stored: Option<Bytes>,
}

impl DisplayedBody {
    /// Reads a body whose `stored` bytes are masked already.
    ///
    /// Masking sees only bytes, so it misses a credential in UTF-16, for example. The result of
    /// each conversion is therefore masked again, and if that finds a credential, the unconverted
    /// form is not shown.
    pub fn read(
        headers: &[Header],
        stored: &Bytes,
        decompressed: Option<&Bytes>,
        locations: &Locations,
    ) -> Self {
        let format = BodyFormat::from_headers(headers);
        let plain = decompressed.unwrap_or(stored);
        let content = format.read(plain).ok().flatten();
        let text = format.text(plain);
        let mut body = Self {
            format,
            json: None,
            fields: None,
            decoded: None,
            decompressed_bytes: decompressed.map(Bytes::len),
            text: (text.as_ref()).and_then(|text| String::from_utf8(text.to_vec()).ok()),
            stored: Some(stored.clone()),
        };

        if let Some(masked) = locations.masked_body(headers, text.as_ref().unwrap_or(plain)) {
            body.text = Some(String::from_utf8_lossy(&masked).into_owned());
            body.stored = None;
        }

        match content {
            Some(BodyContent::Json(json)) => {
                let json = json.into_text();
                let masked = locations.masked_body(&[], &json);
                body.json = read_json(masked.as_deref().unwrap_or(&json[..]));
            }
            // curl declares even a binary file as a URL-encoded form, so such a form must be valid
            // text.
            Some(BodyContent::Form(mut fields))
                if body.text.is_some() || body.format.is_multipart() =>
            {
                if mask_fields(&mut fields, locations) {
                    body.text = None;
                    body.stored = None;
                }
                body.fields = Some(fields);
            }
            _ => {}
        }
        body
    }

    /// Whether converting the body, for example from UTF-16, has uncovered a credential that is not
    /// masked in the stored bytes.
    pub fn conversion_exposed_credential(&self) -> bool {
        self.stored.is_none()
    }

    /// Whether the stored bytes are the text that is shown.
    pub fn is_stored_as_text(&self) -> bool {
        match (&self.text, &self.stored) {
            (Some(text), Some(stored)) => text.as_bytes() == &stored[..],
            _ => false,
        }
    }

    /// The available views, the most useful first. There is at least one.
    pub fn views(&self) -> Vec<BodyView> {
        let mut views = Vec::new();
        // The browser loads the stored bytes, so they must not be compressed.
        if is_image(&self.format.media_type()) && self.decompressed_bytes.is_none() {
            views.push(BodyView::Image);
        }
        if self.json.is_some() {
            views.push(BodyView::Json);
        }
        if self.decoded.is_some() {
            views.push(BodyView::Decoded);
        }
        if self.fields.is_some() {
            views.push(BodyView::Form);
        }

        if let Some(text) = &self.text {
            let is_printable = !text.chars().any(|c| c.is_control() && !c.is_whitespace());
            if is_printable || self.stored.is_none() {
                views.push(BodyView::Text);
            }
        }
        if self.stored.is_some() {
            views.push(BodyView::Hex);
        }
        views
    }

    /// The body in one of its views. A view that is not available is empty.
    pub fn show(&self, view: BodyView, image_address: &str) -> Html {
        if self.text.as_deref() == Some("") && view != BodyView::Hex {
            return html! { p.quiet { "The body is empty." } };
        }

        let markup = match view {
            BodyView::Image => {
                Some(html! { img.body src=(image_address) alt="The body, an image"; })
            }
            BodyView::Json => self.json.as_ref().map(json_block),
            BodyView::Decoded => self.decoded.as_ref().map(json_block),
            BodyView::Form => self.fields.as_deref().map(form),
            BodyView::Text => self.text.as_deref().map(text_block),
            BodyView::Hex => self.stored.as_deref().map(hex),
        };
        markup.unwrap_or_else(|| html! {})
    }
}

/// Masks the fields that are the credential or hold it in JSON. Returns whether any has changed.
fn mask_fields(fields: &mut [(String, String)], locations: &Locations) -> bool {
    let mut has_changed = false;
    for (name, value) in fields {
        if value.is_empty() || value.as_str() == MASK {
            continue;
        }

        if locations.is_credential_form_field(name) {
            *value = MASK.to_owned();
            has_changed = true;
        } else if let Some(masked) = locations.masked_body(&[], value.as_bytes()) {
            *value = String::from_utf8_lossy(&masked).into_owned();
            has_changed = true;
        }
    }
    has_changed
}

/// The body as JSON, if the pages can show it as such. Filters use the same parser.
pub fn read_json(body: &[u8]) -> Option<Json> {
    let json = Json::parse(Bytes::copy_from_slice(body)).ok()?;
    if json.depth > MAX_JSON_DEPTH {
        return None;
    }
    Some(json)
}

/// Formats a leaf value as JSON, and resolves needless escapes, so that `\u00e9` becomes `é`.
///
/// A string with half a surrogate pair stays as it was sent, because no character stands for that.
pub fn leaf_json(leaf: Node<'_>) -> String {
    let text = leaf.text().unwrap_or_default();
    if leaf.is_string() && !text.contains(char::REPLACEMENT_CHARACTER) {
        return quoted(&text);
    }
    leaf.to_string()
}

/// The text as a JSON string.
pub fn quoted(text: &str) -> String {
    Value::from(text).to_string()
}

/// Writes JSON with one value per line. Stops once there is more than a page shows.
fn write_indented(out: &mut String, value: Node<'_>, depth: usize) {
    if value.is_leaf() {
        out.push_str(&leaf_json(value));
        return;
    }

    let members = value.members().map(|(name, member)| (Some(name), member));
    let elements = value.elements().map(|element| (None, element));

    out.push(if value.is_object() { '{' } else { '[' });
    for (index, (name, child)) in members.chain(elements).enumerate() {
        if out.len() > MAX_TEXT_BYTES {
            return;
        }

        out.push_str(if index == 0 { "\n" } else { ",\n" });
        out.push_str(&"  ".repeat(depth + 1));
        if let Some(name) = name {
            out.push_str(&quoted(&String::from_utf8_lossy(&name)));
            out.push_str(": ");
        }
        write_indented(out, child, depth + 1);
    }

    out.push('\n');
    out.push_str(&"  ".repeat(depth));
    out.push(if value.is_object() { '}' } else { ']' });
}

fn json_block(json: &Json) -> Html {
    let mut indented = String::new();
    write_indented(&mut indented, json.root(), 0);
    text_block(&indented)
}

fn text_block(text: &str) -> Html {
    let end = text.floor_char_boundary(MAX_TEXT_BYTES);
    html! {
        pre id="body" tabindex="0" { (long_text(&text[..end])) }
        @if end < text.len() { p.quiet { "Only the beginning is shown." } }
    }
}

/// Renders text of any length. Long text is split into chunks, at line breaks where possible.
pub fn long_text(text: &str) -> Html {
    if text.len() <= CHUNK_BYTES {
        return html! { (text) };
    }

    let mut chunks = Vec::new();
    let mut rest = text;
    while !rest.is_empty() {
        let longest = &rest[..rest.floor_char_boundary(CHUNK_BYTES)];
        let end = longest.rfind('\n').map_or(longest.len(), |at| at + 1);
        let (chunk, after) = rest.split_at(end);
        chunks.push(chunk);
        rest = after;
    }
    html! { @for chunk in chunks { span.chunk { (chunk) } } }
}

fn form(fields: &[(String, String)]) -> Html {
    html! {
        div.scroll tabindex="0" { table.records id="body" {
            thead { tr { th { "Field" } th { "Value" } } }
            tbody {
                @for (name, value) in fields.iter().take(MAX_FORM_FIELDS) {
                    tr { td.lead { code { (name) } } td.wrap { code { (value) } } }
                }
            }
        } }
        @if fields.len() > MAX_FORM_FIELDS { p.quiet { "Only the beginning is shown." } }
    }
}

fn hex(body: &[u8]) -> Html {
    let beginning = &body[..body.len().min(MAX_HEX_BYTES)];

    let mut out = String::new();
    for (row, bytes) in beginning.chunks(HEX_BYTES_PER_LINE).enumerate() {
        let _ = write!(out, "{:08x}  ", row * HEX_BYTES_PER_LINE);
        for column in 0..HEX_BYTES_PER_LINE {
            match bytes.get(column) {
                Some(byte) => drop(write!(out, "{byte:02x} ")),
                None => out.push_str("   "),
            }
        }

        out.push(' ');
        out.extend(bytes.iter().map(|byte| {
            if byte.is_ascii_graphic() || *byte == b' ' {
                *byte as char
            } else {
                '.'
            }
        }));
        out.push('\n');
    }

    html! {
        pre.hex id="body" tabindex="0" { (out) }
        @if body.len() > MAX_HEX_BYTES { p.quiet { "Only the beginning is shown." } }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const FORM: &str = "application/x-www-form-urlencoded";
    const MULTIPART: &str = "multipart/form-data; boundary=xYzZY";

    /// Reads a body of a source that has its credential in the field `pin`.
    fn read(content_type: &str, body: &[u8]) -> DisplayedBody {
        let headers: [Header; 1] = [("Content-Type".into(), content_type.into())];
        let locations = Locations {
            credentials: vec!["json:/pin".to_owned(), "form:pin".to_owned()],
            scheme_headers: Vec::new(),
        };

        let stored = locations
            .masked_body(&headers, body)
            .unwrap_or(body.to_vec());
        DisplayedBody::read(&headers, &Bytes::from(stored), None, &locations)
    }

    fn views(content_type: &str, body: &[u8]) -> Vec<BodyView> {
        read(content_type, body).views()
    }

    fn shown(content_type: &str, body: &[u8]) -> String {
        let body = read(content_type, body);
        body.show(body.views()[0], "/x").into_string()
    }

    fn utf16(text: &str) -> Vec<u8> {
        text.encode_utf16().flat_map(u16::to_le_bytes).collect()
    }

    /// A mail with a photo and one more part. `head` continues that part's `Content-Disposition`.
    fn mail(head: &str, value: &[u8]) -> Vec<u8> {
        let start = "--xYzZY\r\nContent-Disposition: form-data;";
        let mut body = format!("{start} {head}\r\n\r\n").into_bytes();
        body.extend_from_slice(value);
        body.extend(format!("\r\n{start} name=\"file\"; filename=\"cat.jpg\"\r\n\r\n").bytes());
        body.extend_from_slice(b"\xff\xd8\xff\xe0\x00\x10JFIF\r\n--xYzZY--\r\n");
        body
    }

    #[test]
    fn mail_with_a_photo_is_shown_as_a_form() {
        let body = mail("name=\"from\"", b"ada@example.com");

        assert_eq!(views(MULTIPART, &body), [BodyView::Form, BodyView::Hex]);
        let html = shown(MULTIPART, &body);
        assert!(html.contains("ada@example.com") && html.contains("cat.jpg"));
    }

    #[test]
    fn json_is_read_in_its_character_set() {
        let with_mark = "\u{feff}[\"Zoë\"]";
        for (content_type, bytes) in [
            (
                "application/json; charset=ISO-8859-1",
                b"[\"Zo\xeb\"]".to_vec(),
            ),
            ("application/json", with_mark.as_bytes().to_vec()),
            ("application/json", utf16(with_mark)),
        ] {
            let body = read(content_type, &bytes);

            assert_eq!(
                body.views(),
                [BodyView::Json, BodyView::Text, BodyView::Hex]
            );
            assert!(shown(content_type, &bytes).contains("Zoë"));
            assert!(!body.is_stored_as_text());
        }
    }

    #[test]
    fn form_keeps_its_order_and_repeated_names() {
        let body = read(
            &format!("{FORM}; charset=windows-1252"),
            b"z=1.10&a=Zo%EB&z=2",
        );

        let expected = [("z", "1.10"), ("a", "Zoë"), ("z", "2")];
        let expected = expected.map(|(name, value)| (name.to_owned(), value.to_owned()));
        assert_eq!(body.fields.expect("a form"), expected);
    }

    #[test]
    fn no_view_has_a_credential_that_converting_uncovers() {
        let json = r#"{"pin":"hunter2"}"#;
        let wide_part = "name=\"payload\"\r\nContent-Type: text/plain; charset=utf-16le";
        let long_head = format!("name=\"pin\"\r\nX-Padding: {}", "x".repeat(600));

        for (content_type, bytes) in [
            ("application/json; charset=utf-16le", utf16(json)),
            ("application/json", utf16("\u{feff}{\"pin\":\"hunter2\u{1}")),
            (FORM, utf16("\u{feff}a=1&pin=hunter2")),
            (FORM, "\u{feff}pin=hunter2".as_bytes().to_vec()),
            (FORM, b"payload=%7B%22pin%22:%22hunter2%22%7D".to_vec()),
            (MULTIPART, mail(wide_part, &utf16(json))),
            (MULTIPART, mail(&long_head, b"hunter2")),
        ] {
            let body = read(content_type, &bytes);
            let views = body.views();
            assert!(
                !views.is_empty() && !views.contains(&BodyView::Hex),
                "{bytes:?}"
            );

            for view in views {
                let html = body.show(view, "").into_string();
                assert!(html.contains(MASK) && !html.contains("hunter2"), "{html}");
            }
        }
    }

    #[test]
    fn a_body_is_shown_by_what_it_is() {
        assert!(shown("application/json", b"{\"a\":1}").contains("{\n  &quot;a&quot;: 1\n}"));
        assert!(shown("application/x-www-form-urlencoded", b"a=%3Cb%3E").contains("&lt;b&gt;"));
        assert!(shown("text/html", b"<script>alert(1)</script>").contains("&lt;script&gt;"));
        assert!(shown("", &[0, 1, 0xff]).contains("00000000  00 01 ff"));
        assert!(shown("image/svg+xml", b"<svg/>").contains("&lt;svg/&gt;"));
        assert!(shown("image/png", b"x").contains("<img"));
    }

    #[test]
    fn json_keeps_digits_repeated_names_and_half_surrogate_pairs() {
        let sent = r#"{"id":12345678901234567890123,"a":[{},10.10,"\u00e9"],"a":"x\ud83d"}"#;
        assert_eq!(views("", sent.as_bytes())[0], BodyView::Json);

        let json = read_json(sent.as_bytes()).expect("JSON");
        let mut shown = String::new();
        write_indented(&mut shown, json.root(), 0);
        assert_eq!(shown.replace([' ', '\n'], ""), sent.replace(r"\u00e9", "é"));
    }

    #[test]
    fn deep_json_is_shown_as_text() {
        let deep = "[".repeat(100_000) + &"]".repeat(100_000);
        assert_eq!(
            views("application/json", deep.as_bytes())[0],
            BodyView::Text
        );
    }

    #[test]
    fn what_is_claimed_but_not_so_is_not_offered() {
        assert_eq!(
            views("application/json", b"{"),
            [BodyView::Text, BodyView::Hex]
        );
        assert_eq!(views("application/json", b"\xff"), [BodyView::Hex]);
        assert_eq!(
            views("text/plain", b"[1]"),
            [BodyView::Json, BodyView::Text, BodyView::Hex]
        );
        assert_eq!(views(FORM, b"\xff\x00"), [BodyView::Hex]);
        assert_eq!(views(FORM, b"{\"hello\":\"world\"}")[0], BodyView::Json);
        assert_eq!(views(FORM, b"{a=1")[0], BodyView::Form);
    }
}
