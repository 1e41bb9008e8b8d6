//! Reads a body as its headers declare it: content encoding, character set and media type.

use crate::json::Json;
use bytes::Bytes;
use hooks_decode::fields::{self, Field};
use hooks_decode::form::MAX_FIELDS;
use hooks_decode::{Charset, compression};
use serde::Serialize;
use serde_json::value::RawValue;
use std::borrow::Cow;
use std::collections::BTreeMap;

/// The maximum size of a body after decompression. A compressed body can grow a thousandfold and
/// more.
const MAX_DECOMPRESSED_BYTES: usize = 32 << 20;
/// The maximum number of content encodings on one body. Real senders compress only once, and each
/// further layer costs another pass over the body.
const MAX_ENCODINGS: usize = 2;
const URL_ENCODED_FORM: &str = "application/x-www-form-urlencoded";
/// The field of a form in which GitHub and Slack send JSON.
const JSON_FIELD: &str = "payload";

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
    /// The text, or a field of a form, has bytes that its character set doesn't allow.
    #[error("it is not valid in its declared character set, or in UTF-8 if it declares none")]
    BrokenText,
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

impl From<compression::Error> for UnreadableBody {
    fn from(error: compression::Error) -> Self {
        match error {
            compression::Error::Unknown => Self::OtherEncoding,
            compression::Error::Broken => Self::BrokenEncoding,
            compression::Error::TooLarge => Self::TooLarge,
        }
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

    /// Like [`Self::decompress`], but also removes gzip that no header names, as some senders need.
    ///
    /// # Errors
    /// As [`Self::decompress`].
    pub fn decompress_undeclared(&self, body: &Bytes) -> Result<Bytes, UnreadableBody> {
        let body = self.decompress(body)?;
        if !body.starts_with(&compression::GZIP_MAGIC) {
            return Ok(body);
        }
        Ok(compression::decompress("gzip", &body, MAX_DECOMPRESSED_BYTES)?.into())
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

        let decompressed: Result<Bytes, UnreadableBody> = self
            .encodings
            .iter()
            .rev()
            .try_fold(body.clone(), |body, name| {
                Ok(compression::decompress(name, &body, max_bytes)?.into())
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

    /// Converts a decompressed body to UTF-8. None if it is not valid in its character set.
    pub fn text(&self, body: &Bytes) -> Option<Bytes> {
        let declared =
            Charset::of_content_type(&self.content_type).or_else(|| Charset::of_xml(body));

        Some(match declared.unwrap_or(Charset::UTF_8).decode(body)? {
            Cow::Borrowed(text) => body.slice_ref(text.as_bytes()),
            Cow::Owned(text) => text.into(),
        })
    }

    /// The fields of a decompressed form. None for another content type, or a broken form.
    pub fn fields<'b>(&self, body: &'b Bytes) -> Option<Vec<Field<'b>>> {
        if self.is_multipart() {
            return fields::multipart(&self.content_type, body);
        }
        if !self.is_form() {
            return None;
        }

        // The form may declare a character set itself, so only one whose syntax is no ASCII, as in
        // UTF-16, is converted first.
        let needs_conversion = body.contains(&0) || body.starts_with("\u{feff}".as_bytes());
        let converted = needs_conversion.then(|| self.text(body)).flatten();
        fields::url_encoded(&self.content_type, converted.as_ref().unwrap_or(body))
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
            return self.form(body).map(Some);
        }
        if body.trim_ascii().is_empty() {
            return Ok(None);
        }

        let media_type = self.media_type();
        let text = self.text(body).ok_or(UnreadableBody::BrokenText);
        if is_json_lines(&media_type) {
            let text = text?;
            let lines = serde_json::Deserializer::from_slice(&text).into_iter::<&RawValue>();
            let items = lines.collect::<Result<Vec<_>, _>>().ok();
            return items
                .and_then(|items| to_json(&items))
                .map(|json| Some(BodyContent::Json(json)))
                .ok_or(UnreadableBody::BrokenJson);
        }

        // Try JSON first, because curl labels a JSON body as a form unless it is told otherwise.
        let first_byte = text.as_ref().unwrap_or(body).trim_ascii_start().first();
        let claims_json = media_type.contains("json") || matches!(first_byte, Some(b'{' | b'['));
        let json = if claims_json {
            text.and_then(|text| Json::parse(text).map_err(|_| UnreadableBody::BrokenJson))
        } else {
            Err(UnreadableBody::OtherType)
        };

        if json.is_err() && media_type == URL_ENCODED_FORM {
            return self.form(body).map(Some);
        }
        Ok(Some(BodyContent::Json(json?)))
    }

    /// Reads a form. For a file, the field's value is the file's name.
    fn form(&self, body: &Bytes) -> Result<BodyContent, UnreadableBody> {
        let fields = self.fields(body).ok_or(UnreadableBody::BrokenForm)?;
        let pairs = fields.iter().map(|field| {
            let value = match &field.file_name {
                Some(name) => name.clone(),
                None => field.text()?.into_owned(),
            };
            Some((field.name()?.into_owned(), value))
        });

        let pairs: Option<Vec<_>> = pairs.collect();
        pairs
            .map(BodyContent::Form)
            .ok_or(UnreadableBody::BrokenText)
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
