//! Reads a body as its headers declare it: content encoding, character set and media type.

use crate::json::Json;
use bytes::Bytes;
use encoding_rs::Encoding;
use futures_util::{FutureExt as _, stream};
use serde::Serialize;
use serde_json::value::RawValue;
use std::borrow::Cow;
use std::collections::BTreeMap;
use std::convert::Infallible;
use std::io::Read;

/// Bounds the memory for a compressed body, which can grow a thousandfold and more.
const MAX_DECOMPRESSED_BYTES: u64 = 32 << 20;
/// Senders compress once. Each further layer costs as much again.
const MAX_ENCODINGS: usize = 2;
/// Bounds the memory for a form, which needs much more per field than the text.
const MAX_FIELDS: usize = 10_000;
/// GitHub and Slack send JSON in this field of a form.
const JSON_FIELD: &str = "payload";

/// Why filters cannot see a body.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum Unreadable {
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

/// What the headers of a request say about its body.
#[derive(Debug, Clone)]
pub struct BodyFormat {
    content_type: String,
    /// In the order in which they were applied.
    encodings: Vec<String>,
}

impl BodyFormat {
    /// Reads `Content-Type` and `Content-Encoding`.
    pub fn from_headers(headers: &[(Vec<u8>, Vec<u8>)]) -> Self {
        let values = |wanted: &'static str| {
            let lines = headers
                .iter()
                .filter(move |(name, _)| name.eq_ignore_ascii_case(wanted.as_bytes()));
            lines.map(|(_, value)| String::from_utf8_lossy(value.trim_ascii()))
        };
        let mut encodings = Vec::new();
        for line in values("content-encoding") {
            encodings.extend(line.split(',').map(|name| name.trim().to_ascii_lowercase()));
        }
        encodings.retain(|name| !matches!(name.as_str(), "" | "identity"));
        Self {
            content_type: values("content-type")
                .next()
                .unwrap_or_default()
                .into_owned(),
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
    pub fn decompress(&self, body: &Bytes) -> Result<Bytes, Unreadable> {
        if self.encodings.len() > MAX_ENCODINGS {
            return Err(Unreadable::OtherEncoding);
        }
        let decompressed = self
            .encodings
            .iter()
            .rev()
            .try_fold(body.clone(), |body, name| decompress(name, &body));
        match decompressed {
            // Some proxies decompress and keep the header, and some senders name their character set in it.
            Err(Unreadable::BrokenEncoding | Unreadable::OtherEncoding)
                if std::str::from_utf8(body).is_ok() =>
            {
                Ok(body.clone())
            }
            other => other,
        }
    }

    /// A decompressed body in UTF-8.
    pub fn text(&self, body: &Bytes) -> Bytes {
        // A byte order mark overrides the header. Some .NET programs start with one.
        let (charset, mark) = Encoding::for_bom(body).unwrap_or((self.charset(), 0));
        let body = body.slice(mark..);
        // Java's clients declare ISO-8859-1 whatever they send.
        if charset.is_ascii_compatible() && std::str::from_utf8(&body).is_ok()
            || charset == encoding_rs::UTF_8
        {
            return body;
        }
        charset
            .decode_without_bom_handling(&body)
            .0
            .into_owned()
            .into()
    }

    fn charset(&self) -> &'static Encoding {
        let mut parameters = self
            .content_type
            .split(';')
            .filter_map(|parameter| parameter.split_once('='));
        let label = parameters.find(|(name, _)| name.trim().eq_ignore_ascii_case("charset"));
        let known = label
            .and_then(|(_, label)| Encoding::for_label(label.trim().trim_matches('"').as_bytes()));
        known.unwrap_or(encoding_rs::UTF_8)
    }

    fn media_type(&self) -> String {
        self.content_type
            .split(';')
            .next()
            .unwrap_or_default()
            .trim()
            .to_ascii_lowercase()
    }

    /// Whether a decompressed body can be a list. Cheap.
    pub(crate) fn may_be_list(&self, body: &[u8]) -> bool {
        body.trim_ascii_start().first() != Some(&b'{') || has_lines(&self.media_type())
    }

    /// A decompressed body as the JSON that filters see. None if it is empty or they cannot read it.
    pub fn json(&self, body: &Bytes) -> Option<Bytes> {
        self.parse(body).ok()?.map(Json::into_text)
    }

    /// Parses a decompressed body. None if it is empty.
    pub(crate) fn parse(&self, body: &Bytes) -> Result<Option<Json>, Unreadable> {
        let media_type = self.media_type();
        if media_type == "multipart/form-data" {
            return self
                .multipart(body)
                .and_then(|fields| to_json(&fields))
                .map(Some)
                .ok_or(Unreadable::BrokenForm);
        }
        let text = self.text(body);
        if body.trim_ascii().is_empty() {
            return Ok(None);
        }
        let first = text.trim_ascii_start().first();
        if has_lines(&media_type) {
            let lines = serde_json::Deserializer::from_slice(&text).into_iter::<&RawValue>();
            let items = lines.collect::<Result<Vec<_>, _>>().ok();
            return items
                .and_then(|items| to_json(&items))
                .map(Some)
                .ok_or(Unreadable::BrokenJson);
        }
        // JSON first: curl declares it as a form unless told otherwise.
        let claims_json = media_type.contains("json") || matches!(first, Some(b'{' | b'['));
        if claims_json && let Ok(json) = Json::parse(text.clone()) {
            return Ok(Some(json));
        }
        if media_type == "application/x-www-form-urlencoded" {
            return self
                .form(&text)
                .and_then(|fields| to_json(&fields))
                .map(Some)
                .ok_or(Unreadable::BrokenForm);
        }
        Err(if claims_json {
            Unreadable::BrokenJson
        } else {
            Unreadable::OtherType
        })
    }

    fn form(&self, text: &[u8]) -> Option<Fields<'static>> {
        let decode = |part: &[u8]| {
            let spaced: Vec<u8> = part
                .iter()
                .map(|byte| if *byte == b'+' { b' ' } else { *byte })
                .collect();
            self.field_text(percent_encoding::percent_decode(&spaced).collect())
        };
        let mut fields = Fields::new();
        for (number, pair) in text
            .split(|byte| *byte == b'&')
            .filter(|pair| !pair.is_empty())
            .enumerate()
        {
            if number == MAX_FIELDS {
                return None;
            }
            let mut parts = pair.splitn(2, |byte| *byte == b'=').map(decode);
            add_field(
                &mut fields,
                parts.next().unwrap_or_default(),
                parts.next().unwrap_or_default(),
            );
        }
        Some(fields)
    }

    /// The value of a file is its name.
    fn multipart(&self, body: &Bytes) -> Option<Fields<'static>> {
        let boundary = multer::parse_boundary(&self.content_type).ok()?;
        let mut parts =
            multer::Multipart::new(stream::iter([Ok::<_, Infallible>(body.clone())]), boundary);
        let read = async {
            let mut fields = Fields::new();
            for _ in 0..=MAX_FIELDS {
                let Some(part) = parts.next_field().await.ok()? else {
                    return Some(fields);
                };
                let name = part.name().unwrap_or_default().to_owned();
                let value = match part.file_name() {
                    Some(file) => file.to_owned(),
                    None => part.text().await.ok()?,
                };
                add_field(&mut fields, name, value);
            }
            None
        };
        // The body is in memory, so nothing waits.
        read.now_or_never()?
    }

    fn field_text(&self, bytes: Vec<u8>) -> String {
        String::from_utf8(bytes).unwrap_or_else(|other| {
            self.charset()
                .decode_without_bom_handling(other.as_bytes())
                .0
                .into_owned()
        })
    }
}

/// Whether the media type stands for one JSON value per line.
fn has_lines(media_type: &str) -> bool {
    ["ndjson", "jsonl", "jsonlines"]
        .iter()
        .any(|name| media_type.ends_with(name))
}

fn decompress(encoding: &str, body: &[u8]) -> Result<Bytes, Unreadable> {
    match encoding {
        "gzip" | "x-gzip" => read_all(flate2::read::MultiGzDecoder::new(body)),
        // The standard means zlib, but some senders omit its header.
        "deflate" => match read_all(flate2::read::ZlibDecoder::new(body)) {
            Err(Unreadable::BrokenEncoding) => read_all(flate2::read::DeflateDecoder::new(body)),
            done => done,
        },
        "br" => read_all(brotli_decompressor::Decompressor::new(body, 4096)),
        "zstd" => read_all(
            ruzstd::decoding::StreamingDecoder::new(body)
                .map_err(|_| Unreadable::BrokenEncoding)?,
        ),
        _ => Err(Unreadable::OtherEncoding),
    }
}

fn read_all(reader: impl Read) -> Result<Bytes, Unreadable> {
    let mut out = Vec::new();
    match reader
        .take(MAX_DECOMPRESSED_BYTES + 1)
        .read_to_end(&mut out)
    {
        Ok(length) if length as u64 > MAX_DECOMPRESSED_BYTES => Err(Unreadable::TooLarge),
        Ok(_) => Ok(out.into()),
        Err(_) => Err(Unreadable::BrokenEncoding),
    }
}

/// Values by name. A name that occurs several times has a list.
pub(crate) type Fields<'a> = BTreeMap<Cow<'a, str>, Field<'a>>;

#[derive(Debug, Serialize)]
#[serde(untagged)]
pub(crate) enum Field<'a> {
    Text(Cow<'a, str>),
    Json(Box<RawValue>),
    Several(Vec<Field<'a>>),
}

pub(crate) fn add<'a>(fields: &mut Fields<'a>, name: Cow<'a, str>, value: Field<'a>) {
    match fields.get_mut(&name) {
        None => drop(fields.insert(name, value)),
        Some(Field::Several(values)) => values.push(value),
        Some(first) => {
            let earlier = std::mem::replace(first, Field::Several(Vec::new()));
            *first = Field::Several(vec![earlier, value]);
        }
    }
}

fn add_field(fields: &mut Fields<'_>, name: String, value: String) {
    let may_be_json = name == JSON_FIELD && value.trim_start().starts_with(['{', '[']);
    let json = may_be_json
        .then(|| serde_json::from_str::<Box<RawValue>>(&value).ok())
        .flatten();
    add(
        fields,
        name.into(),
        json.map_or(Field::Text(value.into()), Field::Json),
    );
}

pub(crate) fn to_json(value: &impl Serialize) -> Option<Json> {
    Json::parse(serde_json::to_vec(value).ok()?.into()).ok()
}
