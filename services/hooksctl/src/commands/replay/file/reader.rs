//! Reads an export, one line at a time. Anybody may have written the file, so it is untrusted.
//!
//! Two protections are left to the code that builds the request: it removes framing headers such as
//! `Content-Length`, and keeps an event's path from escaping the path of the target URL.

use crate::client::export::decode_body;
use crate::client::stream::{Message, MessageBody, SleepAwareInstant};
use crate::error::CommandError;
use crate::output::printable;
use anyhow::{Result, anyhow, bail, ensure};
use bytes::Bytes;
use hooks_core::Timestamp;
use hooks_http1::Request;
use hooks_subscribe_api::HeaderList;
use hooks_verify::mask::MASK;
use hooks_verify::{Header, Locations};
use serde::Deserialize;
use serde_json::value::RawValue;
use std::fs::File;
use std::io::{BufRead, BufReader, Read as _};
use std::path::Path;

/// The maximum length of a line. It is enough for a body of 40 MiB, even if JSON escapes each of
/// its bytes as six (`\u0000`).
const MAX_LINE_BYTES: usize = 256 << 20;
/// The limit for each JSON member except the body. It is enough for the largest request head that
/// ingest accepts, even when fully escaped.
const MAX_MEMBER_BYTES: usize = 1 << 20;
/// The maximum number of headers, which is more than ingest accepts. A limit is needed because the
/// time to build a request grows more than linearly with their number.
const MAX_HEADERS: usize = 256;
/// How much of the parser's error is shown, because it can quote a whole value.
const MAX_ERROR_CHARS: usize = 120;
/// Editors on Windows put this at the start of a file.
const BYTE_ORDER_MARK: &[u8] = b"\xef\xbb\xbf";
/// The start of a file that `>` has written in Windows PowerShell.
const UTF16_BYTE_ORDER_MARK: &[u8] = b"\xff\xfe";

/// The event of one line.
pub struct FileEvent {
    pub message: Message,
    pub body: Bytes,
    /// The headers that were removed from `message`, because the export has masked their values.
    pub masked: Vec<Header>,
}

/// An open export.
pub struct ExportReader {
    input: Box<dyn BufRead>,
    /// The line that was read last, counted from 1.
    pub line_number: u64,
}

impl ExportReader {
    /// Opens a file, or standard input for `-`.
    pub fn open(path: &Path) -> Result<Self, CommandError> {
        let input: Box<dyn BufRead> = if path.as_os_str() == "-" {
            Box::new(std::io::stdin().lock())
        } else {
            let file = File::open(path).map_err(|error| {
                CommandError::usage(printable(&format!("--file {}: {error}", path.display())))
            })?;
            Box::new(BufReader::new(file))
        };

        Ok(Self {
            input,
            line_number: 0,
        })
    }

    /// Reads the next line that is not empty. Returns `None` at the end.
    pub fn next_event(&mut self) -> Result<Option<FileEvent>> {
        loop {
            self.line_number += 1;
            let mut line = Vec::new();
            let mut limited = self.input.by_ref().take(MAX_LINE_BYTES as u64 + 1);
            if limited.read_until(b'\n', &mut line)? == 0 {
                return Ok(None);
            }

            ensure!(
                line.len() <= MAX_LINE_BYTES,
                "longer than {} MiB; an export has one event per line",
                MAX_LINE_BYTES >> 20
            );

            // Decoding UTF-16 would not help, because the shell may also have changed the bodies.
            ensure!(
                !line.starts_with(UTF16_BYTE_ORDER_MARK),
                "the file is in UTF-16, as PowerShell's `>` writes it; export again with --output"
            );

            let text = line.strip_prefix(BYTE_ORDER_MARK).unwrap_or(&line);
            if !text.trim_ascii().is_empty() {
                return ExportedLine::parse(text)?.into_event().map(Some);
            }
        }
    }
}

/// The members of an exported line that a replay uses. `body_sha256` and `last` are not checked,
/// because users may edit the file.
#[derive(Deserialize)]
struct ExportedLine<'a> {
    source: String,
    sequence: i64,
    event_id: String,
    /// The exports of 1.x call it `delivery_id`.
    #[serde(alias = "delivery_id")]
    provider_id: String,
    event_type: Option<String>,
    received_at: Timestamp,
    method: String,
    path: String,
    /// Parsed after its length is checked, because a list takes far more memory than its text.
    #[serde(borrow)]
    headers: &'a RawValue,
    body: Option<String>,
    body_base64: Option<String>,
}

impl<'a> ExportedLine<'a> {
    fn parse(line: &'a [u8]) -> Result<Self> {
        serde_json::from_slice(line.trim_ascii_end()).map_err(|error| {
            let column = error.column();
            if !error.is_data() {
                return anyhow!(
                    "invalid JSON at column {column}; the file must be uncompressed, with one \
                     whole event per line"
                );
            }

            // The parser sees only this line, so its line number would mislead.
            let reason = error
                .to_string()
                .replace(" at line 1 column ", " at column ");
            let reason: String = reason.chars().take(MAX_ERROR_CHARS).collect();
            anyhow!("not an exported event: {}", printable(&reason))
        })
    }

    /// Checks the members that become part of the request's head or of the output.
    fn check_texts(&self) -> Result<()> {
        for (name, text) in [
            ("source", self.source.as_str()),
            ("event_id", &self.event_id),
            ("provider_id", &self.provider_id),
            ("event_type", self.event_type.as_deref().unwrap_or_default()),
            ("method", &self.method),
            ("path", &self.path),
        ] {
            ensure!(text.len() <= MAX_MEMBER_BYTES, "`{name}` is too long");
            let has_control = text.contains(|c: char| c.is_ascii_control() && c != '\t');
            ensure!(
                !has_control,
                "`{name}` has a line break or another control character"
            );
        }

        let is_name = self.source.bytes().all(|byte| byte.is_ascii_graphic());
        ensure!(is_name, "`source` is not the name of a source");
        // CONNECT would turn the connection into a tunnel.
        ensure!(
            !self.method.eq_ignore_ascii_case("CONNECT"),
            "the method CONNECT is not allowed"
        );
        Ok(())
    }

    fn parse_headers(&self) -> Result<Vec<Header>> {
        let json = self.headers.get();
        ensure!(json.len() <= MAX_MEMBER_BYTES, "`headers` is too long");

        // The parser's error could quote a credential.
        let Ok(HeaderList(headers)) = serde_json::from_str(json) else {
            bail!("`headers` must be a list of [name, value]");
        };
        ensure!(
            headers.len() <= MAX_HEADERS,
            "more than {MAX_HEADERS} headers"
        );
        Ok(headers.into_owned())
    }

    fn into_event(self) -> Result<FileEvent> {
        self.check_texts()?;

        // This also checks the headers that will not be sent.
        let request = Request {
            headers: self.parse_headers()?,
            method: self.method,
            target: "/".to_owned(),
            body: decode_body(self.body, self.body_base64)?,
        };
        request.check()?;

        let (masked, headers) = request.headers.into_iter().partition(contains_mask);
        let message = Message {
            source: self.source,
            sequence: self.sequence,
            moves_cursor: false,
            provider_id: self.provider_id,
            event_id: self.event_id,
            event_type: self.event_type,
            received_at: self.received_at,
            signed_at: None,
            method: request.method,
            path: self.path,
            headers,
            locations: Locations::default(),
            body: MessageBody::Inline(request.body.clone()),
            body_sha256: String::new(),
            raw: String::new(),
            read_at: SleepAwareInstant::now(),
        };
        Ok(FileEvent {
            message,
            body: request.body,
            masked,
        })
    }
}

/// Whether any part of a header's value is masked, such as the API key within a URL.
fn contains_mask((_, value): &Header) -> bool {
    value
        .windows(MASK.len())
        .any(|part| part == MASK.as_bytes())
}
