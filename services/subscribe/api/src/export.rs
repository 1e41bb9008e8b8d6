//! The format of exports: one event per line, as JSON
//! (`docs/guides/search-and-report.md#format-of-an-export`).
//!
//! Every line ends with the member `last`, which is true only in the final line, so that an export
//! that stops early never looks complete. A writer can't know that value until it has looked for
//! the next event. So it first writes an *open line*, which lacks this *ending*, and adds the
//! ending later, instead of buffering the event.

use crate::HeaderList;
use crate::json_line::escape_line_breaks;
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use bytes::Bytes;
use hooks_core::Timestamp;
use hooks_core::event::Event;
use hooks_verify::Locations;
use serde::{Deserialize, Serialize};
use std::net::IpAddr;

/// The media type of JSON lines.
pub const MEDIA_TYPE: &str = "application/x-ndjson";
/// The header that names the events which a page leaves out, because a condition cannot read them.
pub const UNREADABLE_HEADER: &str = "x-hooks-unreadable";
/// How every line starts.
pub const LINE_START: &[u8] = b"{\"source\":\"";

/// How much of a body is encoded at once. The size is a multiple of three, so that the base64 of a
/// chunk needs no padding.
const CHUNK_BYTES: usize = 48 << 10;

const ENDING: &[u8] = b",\"last\":false}\n";
const LAST_ENDING: &[u8] = b",\"last\":true}\n";

/// The members of a line that come before its body.
///
/// No member is ever omitted, because DuckDB infers the columns from the first lines, and rejects
/// later lines that have other members.
#[derive(Serialize)]
struct LineMetadata<'a> {
    source: &'a str,
    sequence: i64,
    event_id: &'a str,
    provider_id: &'a str,
    event_type: Option<&'a str>,
    received_at: Timestamp,
    provider_timestamp: Option<Timestamp>,
    remote_addr: Option<IpAddr>,
    method: &'a str,
    path: String,
    headers: HeaderList<'a>,
}

/// The members of a line that identify its event.
#[derive(Debug, Clone, PartialEq, Eq, Deserialize)]
pub struct EventPosition {
    /// The name of the event's source.
    pub source: String,
    /// The event's position in that source.
    pub sequence: i64,
}

/// The line of an event without its ending, which [`LineEndings`] supplies.
///
/// As an iterator, it yields the line in chunks, because an escaped body can be six times as large
/// as the stored body.
#[derive(Debug, Clone)]
pub struct OpenLine {
    before_body: Option<Bytes>,
    /// The part of the body that has not been encoded yet.
    body: Bytes,
    is_text: bool,
    after_body: Option<Bytes>,
}

impl OpenLine {
    /// Replaces the body with the result of `wrap`, which must have the same bytes. Whatever it
    /// attaches to them lives until the body is encoded or dropped.
    pub fn wrap_body(&mut self, wrap: impl FnOnce(Bytes) -> Bytes) {
        self.body = wrap(self.body.clone());
    }

    /// Puts the ending of the previous line, if there is one, in front of this line.
    pub fn after(mut self, endings: &mut LineEndings) -> Self {
        let start = self.before_body.unwrap_or_default();
        self.before_body = Some([endings.before_line(), &start].concat().into());
        self
    }

    /// The length in bytes. This encodes the whole body.
    pub fn measure(&self) -> usize {
        self.clone().map(|chunk| chunk.len()).sum()
    }

    fn encode_chunk(&mut self) -> Bytes {
        let chunk = &self.body[..self.body.len().min(CHUNK_BYTES)];
        if !self.is_text {
            return STANDARD.encode(self.body.split_to(chunk.len())).into();
        }

        // If the chunk ends in the middle of a character, leave that character for the next chunk.
        let whole_characters = match std::str::from_utf8(chunk) {
            Ok(text) => text.len(),
            Err(error) => error.valid_up_to(),
        };
        let text = self.body.split_to(whole_characters);

        // Text cannot fail to serialise.
        let quoted = serde_json::to_string(&String::from_utf8_lossy(&text)).unwrap_or_default();
        let quoted = escape_line_breaks(quoted);
        let without_quotes = 1..quoted.len() - 1;
        Bytes::from(quoted).slice(without_quotes)
    }
}

impl Iterator for OpenLine {
    type Item = Bytes;

    fn next(&mut self) -> Option<Bytes> {
        if self.before_body.is_some() {
            return self.before_body.take();
        }
        if !self.body.is_empty() {
            return Some(self.encode_chunk());
        }
        self.after_body.take()
    }
}

/// Builds the line of an event, with the credentials in its headers and query masked.
pub fn open_line(event: &Event, locations: &Locations) -> OpenLine {
    let headers = locations.masked_headers(&event.target, &event.headers);
    let head = LineMetadata {
        source: &event.source,
        sequence: event.sequence,
        event_id: &event.event_id,
        provider_id: event.provider_or_event_id(),
        event_type: event.event_type.as_deref(),
        received_at: event.received_at.into(),
        provider_timestamp: event.provider_timestamp.map(Timestamp),
        remote_addr: event.remote_addr,
        method: &event.method,
        path: locations.masked_target(&event.target),
        headers: HeaderList(headers.into()),
    };

    // No member can fail to serialise.
    let head_json = serde_json::to_string(&head).unwrap_or_default();
    let mut before_body = escape_line_breaks(head_json);
    // Remove the closing brace, because more members follow.
    before_body.pop();

    // `body_base64` is empty for text, and never null: DuckDB drops the values of a column whose
    // first 20,480 are null.
    let is_text = std::str::from_utf8(&event.body).is_ok();
    let mut after_body = String::new();
    if is_text {
        before_body += r#","body":""#;
        after_body += r#"","body_base64":""#;
    } else {
        before_body += r#","body":null,"body_base64":""#;
    }
    after_body += &format!(r#"","body_sha256":"{}""#, hex::encode(&event.body_sha256));

    OpenLine {
        before_body: Some(before_body.into()),
        body: event.body.clone(),
        is_text,
        after_body: Some(after_body.into()),
    }
}

/// Removes the ending of the last line, so that more lines can be appended. Returns `None` if the
/// last line doesn't end like a line of an export.
pub fn reopen(lines: &[u8]) -> Option<&[u8]> {
    lines
        .strip_suffix(LAST_ENDING)
        .or_else(|| lines.strip_suffix(ENDING))
}

/// Supplies the bytes between open lines, and after the last one.
#[derive(Debug, Clone, Copy, Default)]
pub struct LineEndings {
    is_open: bool,
}

impl LineEndings {
    /// Creates the endings for output that already ends with an open line.
    pub fn after_open_line() -> Self {
        Self { is_open: true }
    }

    /// Returns what to write before another open line.
    pub fn before_line(&mut self) -> &'static [u8] {
        let was_open = std::mem::replace(&mut self.is_open, true);
        if was_open { ENDING } else { b"" }
    }

    /// Returns what to write when the export is complete.
    pub fn finish(self) -> &'static [u8] {
        if self.is_open { LAST_ENDING } else { b"" }
    }
}
