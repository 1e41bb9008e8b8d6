//! Reads a body as its headers declare it: content encoding, character set and media type.

use crate::json::Json;
use bytes::Bytes;
use encoding_rs::Encoding;
use futures_util::{FutureExt as _, stream};
use ruzstd::decoding::StreamingDecoder;
use ruzstd::decoding::errors::{FrameDecoderError, ReadFrameHeaderError};
use serde::Serialize;
use serde_json::value::RawValue;
use std::borrow::Cow;
use std::collections::BTreeMap;
use std::convert::Infallible;
use std::io::Read;

/// The maximum size of a body after decompression. A compressed body can grow a thousandfold and
/// more.
const MAX_DECOMPRESSED_BYTES: usize = 32 << 20;
/// The maximum number of content encodings on one body. Real senders compress only once, and each
/// further layer costs another pass over the body.
const MAX_ENCODINGS: usize = 2;
/// The maximum number of fields in a form. A parsed field needs much more memory than its text.
const MAX_FIELDS: usize = 10_000;
const URL_ENCODED_FORM: &str = "application/x-www-form-urlencoded";
/// The field of a form in which GitHub and Slack send JSON.
const JSON_FIELD: &str = "payload";
/// The size of the Brotli decoder's input buffer, as in that crate's examples.
const BROTLI_BUFFER_BYTES: usize = 4096;

/// Why filters cannot see a body.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum UnreadableBody {
    /// The body has a format that filters do not read.
    #[error("it is neither JSON nor a form")]
    OtherType,
    /// The content type says JSON, but the body does not parse.
    #[error("it is not valid JSON")]
    BrokenJson,
    /// The content type names a form, but the body does not parse or has more than 10,000 fields.
    #[error("it is not a valid form, or has more than {MAX_FIELDS} fields")]
    BrokenForm,
    /// The encoding is unknown, or there are more than two.
    #[error("its Content-Encoding is not gzip, deflate, br or zstd")]
    OtherEncoding,
    /// Decompression failed.
    #[error("it is not compressed as its Content-Encoding says")]
    BrokenEncoding,
    /// The decompressed body exceeds 32 MiB.
    #[error("it has more than {} MiB when decompressed", MAX_DECOMPRESSED_BYTES >> 20)]
    TooLarge,
}

impl UnreadableBody {
    /// Whether the body is malformed or exceeds a limit. A body in a format that filters don't read,
    /// such as XML, is not broken.
    pub fn is_broken(self) -> bool {
        self != Self::OtherType
    }
}

/// A body that filters can read.
#[derive(Debug)]
pub enum BodyContent {
    /// One JSON value. JSON lines become a list.
    Json(Json),
    /// The names and values of a form, in the order in which they were sent. The value of a file is
    /// its name.
    Form(Vec<(String, String)>),
}

impl BodyContent {
    /// The body as JSON, in which a form is an object.
    fn into_json(self) -> Result<Json, UnreadableBody> {
        let pairs = match self {
            Self::Json(json) => return Ok(json),
            Self::Form(pairs) => pairs,
        };

        let mut fields = Fields::new();
        for (name, value) in pairs {
            add_form_field(&mut fields, name, value);
        }
        to_json(&fields).ok_or(UnreadableBody::BrokenForm)
    }
}

/// What the headers of a request say about its body.
#[derive(Debug, Clone)]
pub struct BodyFormat {
    content_type: String,
    /// The content encodings, in the order in which they were applied.
    encodings: Vec<String>,
}

impl BodyFormat {
    /// Reads `Content-Type` and `Content-Encoding`.
    pub fn from_headers(headers: &[(Vec<u8>, Vec<u8>)]) -> Self {
        let mut encodings = Vec::new();
        for line in header_values(headers, "content-encoding") {
            encodings.extend(line.split(',').map(|name| name.trim().to_ascii_lowercase()));
        }
        encodings.retain(|name| !matches!(name.as_str(), "" | "identity"));

        let content_type = header_values(headers, "content-type").next();
        Self {
            content_type: content_type.unwrap_or_default().into_owned(),
            encodings,
        }
    }

    /// Whether there is a content encoding other than `identity`.
    pub fn is_compressed(&self) -> bool {
        !self.encodings.is_empty()
    }

    /// The body without its content encodings.
    ///
    /// # Errors
    /// An encoding is unknown or broken, or the result is too large.
    pub fn decompress(&self, body: &Bytes) -> Result<Bytes, UnreadableBody> {
        self.decompress_up_to(body, MAX_DECOMPRESSED_BYTES)
    }

    /// Like [`Self::decompress`], but with the caller's own size limit.
    ///
    /// # Errors
    /// An encoding is unknown or broken, or its result has more than `max_bytes`.
    pub fn decompress_up_to(
        &self,
        body: &Bytes,
        max_bytes: usize,
    ) -> Result<Bytes, UnreadableBody> {
        if self.encodings.len() > MAX_ENCODINGS {
            return Err(UnreadableBody::OtherEncoding);
        }

        let decompressed = self
            .encodings
            .iter()
            .rev()
            .try_fold(body.clone(), |body, name| {
                decompress(name, &body, max_bytes)
            });

        match decompressed {
            // If the body is text after all, ignore `Content-Encoding`. Some proxies decompress the
            // body but keep the header, and some senders put their character set into it.
            Err(UnreadableBody::BrokenEncoding | UnreadableBody::OtherEncoding)
                if std::str::from_utf8(body).is_ok() =>
            {
                Ok(body.clone())
            }
            other => other,
        }
    }

    /// Converts a decompressed body to UTF-8.
    pub fn text(&self, body: &Bytes) -> Bytes {
        // A byte order mark overrides the header. Some .NET programs start with one.
        let (charset, bom_length) = Encoding::for_bom(body).unwrap_or((self.charset(), 0));
        let body = body.slice(bom_length..);

        // Valid UTF-8 wins over the declared charset, because Java's clients declare ISO-8859-1
        // whatever they send.
        let is_valid_utf8 = charset.is_ascii_compatible() && std::str::from_utf8(&body).is_ok();
        if is_valid_utf8 || charset == encoding_rs::UTF_8 {
            return body;
        }

        let (text, _had_errors) = charset.decode_without_bom_handling(&body);
        text.into_owned().into()
    }

    /// The declared character set, or UTF-8 if it is missing or unknown.
    fn charset(&self) -> &'static Encoding {
        let mut parameters = self
            .content_type
            .split(';')
            .filter_map(|parameter| parameter.split_once('='));
        let charset = parameters.find(|(name, _)| name.trim().eq_ignore_ascii_case("charset"));
        let Some((_, label)) = charset else {
            return encoding_rs::UTF_8;
        };

        let label = label.trim().trim_matches('"');
        Encoding::for_label(label.as_bytes()).unwrap_or(encoding_rs::UTF_8)
    }

    /// Whether the body is a multipart form, which can hold files.
    pub fn is_multipart(&self) -> bool {
        self.media_type() == "multipart/form-data"
    }

    /// Whether the content type names a form of either kind.
    pub(crate) fn is_form(&self) -> bool {
        self.is_multipart() || self.media_type() == URL_ENCODED_FORM
    }

    /// The content type in lower case, without parameters.
    pub fn media_type(&self) -> String {
        self.content_type
            .split(';')
            .next()
            .unwrap_or_default()
            .trim()
            .to_ascii_lowercase()
    }

    /// Whether a decompressed body can be a list. Does not parse the body.
    pub(crate) fn may_be_list(&self, body: &[u8]) -> bool {
        body.trim_ascii_start().first() != Some(&b'{') || is_json_lines(&self.media_type())
    }

    /// The JSON text that filters see for a decompressed body. None if the body is empty or
    /// unreadable.
    pub fn json(&self, body: &Bytes) -> Option<Bytes> {
        self.parse(body).ok()?.map(Json::into_text)
    }

    /// Parses a decompressed body as filters see it: a form becomes an object. None if it is empty.
    ///
    /// # Errors
    /// The body has another format, or is broken.
    pub fn parse(&self, body: &Bytes) -> Result<Option<Json>, UnreadableBody> {
        self.read(body)?.map(BodyContent::into_json).transpose()
    }

    /// Like [`Self::parse`], but a form that begins like JSON counts as broken JSON. curl and
    /// Python's urllib label JSON as a form, and any text parses as a form.
    pub(crate) fn parse_strictly(&self, body: &Bytes) -> Result<Option<Json>, UnreadableBody> {
        let content = self.read(body)?;

        let begins_like_json = matches!(body.trim_ascii_start(), [b'{', ..] | [b'[', b'{', ..]);
        if begins_like_json && matches!(content, Some(BodyContent::Form(_))) {
            return Err(UnreadableBody::BrokenJson);
        }
        content.map(BodyContent::into_json).transpose()
    }

    /// Reads a decompressed body as JSON or as a form. None if it is empty.
    ///
    /// # Errors
    /// The body has another format, or is broken.
    pub fn read(&self, body: &Bytes) -> Result<Option<BodyContent>, UnreadableBody> {
        if self.is_multipart() {
            let fields = self.multipart(body).ok_or(UnreadableBody::BrokenForm)?;
            return Ok(Some(BodyContent::Form(fields)));
        }

        let media_type = self.media_type();
        let text = self.text(body);
        if body.trim_ascii().is_empty() {
            return Ok(None);
        }

        if is_json_lines(&media_type) {
            let lines = serde_json::Deserializer::from_slice(&text).into_iter::<&RawValue>();
            let items = lines.collect::<Result<Vec<_>, _>>().ok();
            return items
                .and_then(|items| to_json(&items))
                .map(|json| Some(BodyContent::Json(json)))
                .ok_or(UnreadableBody::BrokenJson);
        }

        // Try JSON first, because curl labels a JSON body as a form unless it is told otherwise.
        let first_byte = text.trim_ascii_start().first();
        let claims_json = media_type.contains("json") || matches!(first_byte, Some(b'{' | b'['));
        if claims_json && let Ok(json) = Json::parse(text.clone()) {
            return Ok(Some(BodyContent::Json(json)));
        }

        if media_type == URL_ENCODED_FORM {
            let fields = self.form(&text).ok_or(UnreadableBody::BrokenForm)?;
            return Ok(Some(BodyContent::Form(fields)));
        }

        if claims_json {
            return Err(UnreadableBody::BrokenJson);
        }
        Err(UnreadableBody::OtherType)
    }

    /// Parses a URL-encoded form. None if it has too many fields.
    fn form(&self, text: &[u8]) -> Option<Vec<(String, String)>> {
        let pairs = text
            .split(|byte| *byte == b'&')
            .filter(|pair| !pair.is_empty());

        let mut fields = Vec::new();
        for (number, pair) in pairs.enumerate() {
            if number == MAX_FIELDS {
                return None;
            }

            let mut parts = pair.splitn(2, |byte| *byte == b'=');
            let name = self.decode_form_text(parts.next().unwrap_or_default());
            let value = self.decode_form_text(parts.next().unwrap_or_default());
            fields.push((name, value));
        }
        Some(fields)
    }

    /// Parses a multipart form. For a file, the field's value is the file's name.
    fn multipart(&self, body: &Bytes) -> Option<Vec<(String, String)>> {
        let boundary = multer::parse_boundary(&self.content_type).ok()?;
        let mut parts =
            multer::Multipart::new(stream::iter([Ok::<_, Infallible>(body.clone())]), boundary);

        let read = async {
            let mut fields = Vec::new();
            for _ in 0..=MAX_FIELDS {
                let Some(part) = parts.next_field().await.ok()? else {
                    return Some(fields);
                };

                let name = part.name().unwrap_or_default().to_owned();
                let value = match part.file_name() {
                    Some(file) => file.to_owned(),
                    None => part.text().await.ok()?,
                };
                fields.push((name, value));
            }
            None
        };

        // The body is in memory, so the future completes without waiting.
        read.now_or_never()?
    }

    /// Decodes a name or a value of a URL-encoded form. Tries UTF-8 before the declared charset.
    fn decode_form_text(&self, encoded: &[u8]) -> String {
        let with_spaces: Vec<u8> = encoded
            .iter()
            .map(|byte| if *byte == b'+' { b' ' } else { *byte })
            .collect();
        let bytes = percent_encoding::percent_decode(&with_spaces).collect();

        String::from_utf8(bytes).unwrap_or_else(|error| {
            let (text, _had_errors) = self.charset().decode_without_bom_handling(error.as_bytes());
            text.into_owned()
        })
    }
}

/// The trimmed values of all headers with this name.
fn header_values<'h>(
    headers: &'h [(Vec<u8>, Vec<u8>)],
    name: &'static str,
) -> impl Iterator<Item = Cow<'h, str>> {
    headers
        .iter()
        .filter(move |(header, _)| header.eq_ignore_ascii_case(name.as_bytes()))
        .map(|(_, value)| String::from_utf8_lossy(value.trim_ascii()))
}

/// Whether the media type stands for one JSON value per line.
fn is_json_lines(media_type: &str) -> bool {
    ["ndjson", "jsonl", "jsonlines"]
        .iter()
        .any(|name| media_type.ends_with(name))
}

fn decompress(encoding: &str, body: &[u8], max_bytes: usize) -> Result<Bytes, UnreadableBody> {
    let read_all = |decoder: &mut dyn Read| read_up_to(decoder, max_bytes);

    match encoding {
        "gzip" | "x-gzip" => read_all(&mut flate2::read::MultiGzDecoder::new(body)),
        // HTTP's `deflate` means the zlib format, but some senders omit the zlib header.
        "deflate" => match read_all(&mut flate2::read::ZlibDecoder::new(body)) {
            Err(UnreadableBody::BrokenEncoding) => {
                read_all(&mut flate2::read::DeflateDecoder::new(body))
            }
            result => result,
        },
        "br" => read_all(&mut brotli_decompressor::Decompressor::new(
            body,
            BROTLI_BUFFER_BYTES,
        )),
        "zstd" => read_zstd_frames(body, max_bytes),
        _ => Err(UnreadableBody::OtherEncoding),
    }
}

/// Decompresses all frames of a Zstandard body. The decoder itself stops after one.
fn read_zstd_frames(mut rest: &[u8], max_bytes: usize) -> Result<Bytes, UnreadableBody> {
    let mut body = Vec::new();
    while !rest.is_empty() {
        match StreamingDecoder::new(&mut rest) {
            Ok(frame) => body.extend_from_slice(&read_up_to(frame, max_bytes - body.len())?),
            // A skippable frame holds only metadata.
            Err(FrameDecoderError::ReadFrameHeaderError(ReadFrameHeaderError::SkipFrame {
                length,
                ..
            })) => {
                let after_frame = rest.get(length as usize..);
                rest = after_frame.ok_or(UnreadableBody::BrokenEncoding)?;
            }
            Err(_) => return Err(UnreadableBody::BrokenEncoding),
        }
    }
    Ok(body.into())
}

/// Reads a decoder to its end, but not beyond `max_bytes`.
fn read_up_to(decoder: impl Read, max_bytes: usize) -> Result<Bytes, UnreadableBody> {
    let mut body = Vec::new();
    let length = decoder
        .take(max_bytes as u64 + 1)
        .read_to_end(&mut body)
        .map_err(|_| UnreadableBody::BrokenEncoding)?;

    if length > max_bytes {
        return Err(UnreadableBody::TooLarge);
    }
    Ok(body.into())
}

/// Values by name. A name that occurs several times has a list of values.
pub(crate) type Fields<'a> = BTreeMap<Cow<'a, str>, FieldValue<'a>>;

/// The value of a form field, a header or a query parameter.
#[derive(Debug, Serialize)]
#[serde(untagged)]
pub(crate) enum FieldValue<'a> {
    Text(Cow<'a, str>),
    Json(Box<RawValue>),
    Several(Vec<FieldValue<'a>>),
}

/// Adds a value. If the name already has one, its values become a list.
pub(crate) fn add<'a>(fields: &mut Fields<'a>, name: Cow<'a, str>, value: FieldValue<'a>) {
    match fields.get_mut(&name) {
        None => drop(fields.insert(name, value)),
        Some(FieldValue::Several(values)) => values.push(value),
        Some(first) => {
            let earlier = std::mem::replace(first, FieldValue::Several(Vec::new()));
            *first = FieldValue::Several(vec![earlier, value]);
        }
    }
}

/// Adds a field of a form. The value of [`JSON_FIELD`] is added as JSON if it parses.
fn add_form_field(fields: &mut Fields<'_>, name: String, value: String) {
    let may_be_json = name == JSON_FIELD && value.trim_start().starts_with(['{', '[']);
    let value = if may_be_json && let Ok(json) = serde_json::from_str(&value) {
        FieldValue::Json(json)
    } else {
        FieldValue::Text(value.into())
    };

    add(fields, name.into(), value);
}

/// Serializes a value and indexes the result, so that filters can read it.
pub(crate) fn to_json(value: &impl Serialize) -> Option<Json> {
    let text = serde_json::to_vec(value).ok()?;
    Json::parse(text.into()).ok()
}
