//! The fields of a form of either kind, each with the character set that the request declares for it.
//!
//! The most specific declaration counts: a part's own `Content-Type`, then SendGrid's field
//! `charsets`, then PayPal's `charset` or a browser's `_charset_`, and last the request's header.

use crate::Charset;
use crate::form::{self, Part};
use std::borrow::Cow;
use std::collections::HashMap;

/// The maximum size of one part's headers, which include the name of a file.
const MAX_PART_HEAD_BYTES: usize = 16 << 10;

/// A field of a form.
#[derive(Debug)]
pub struct Field<'b> {
    name: Vec<u8>,
    /// The value without its percent escapes, or the content of a file.
    pub bytes: Cow<'b, [u8]>,
    /// The name of the file, if the field is one.
    pub file_name: Option<String>,
    /// None if the request declares none.
    charset: Option<Charset>,
}

impl Field<'_> {
    /// The name. None if it is not valid in its character set.
    pub fn name(&self) -> Option<Cow<'_, str>> {
        let charset = self.charset.unwrap_or(Charset::UTF_8);
        charset.for_ascii_syntax().decode(&self.name)
    }

    /// The value, or the content of a file. None if it is not valid in its character set.
    pub fn text(&self) -> Option<Cow<'_, str>> {
        self.charset.unwrap_or(Charset::UTF_8).decode(&self.bytes)
    }
}

/// The fields of a URL-encoded form. None if there are more than [`form::MAX_FIELDS`].
pub fn url_encoded(content_type: &str, body: &[u8]) -> Option<Vec<Field<'static>>> {
    if form::has_too_many_pairs(body) {
        return None;
    }

    let fields = form::pairs(body).into_iter().map(|(name, value)| Field {
        name,
        bytes: value.into(),
        file_name: None,
        charset: None,
    });
    Some(with_charsets(fields.collect(), content_type))
}

/// The fields of a multipart form. None if it is broken, or has more than [`form::MAX_FIELDS`].
pub fn multipart<'b>(content_type: &str, body: &'b [u8]) -> Option<Vec<Field<'b>>> {
    let mut fields = Vec::new();
    for text in form::parts(content_type.as_bytes(), body)? {
        let part = Part::parse(text, MAX_PART_HEAD_BYTES)?;
        fields.push(Field {
            name: part.name.unwrap_or_default().into_bytes(),
            bytes: part.value.into(),
            file_name: part.file_name,
            charset: part.charset,
        });
    }
    Some(with_charsets(fields, content_type))
}

/// Gives each field without a character set of its own the one that the form declares.
fn with_charsets<'b>(mut fields: Vec<Field<'b>>, content_type: &str) -> Vec<Field<'b>> {
    let value = |name: &str| {
        let field = fields.iter().find(|field| field.name == name.as_bytes())?;
        Some(&*field.bytes)
    };
    let by_name: HashMap<String, String> = value("charsets")
        .and_then(|json| serde_json::from_slice(json).ok())
        .unwrap_or_default();
    let for_all = (["charset", "_charset_"].into_iter())
        .find_map(|name| Charset::named(value(name)?))
        .or_else(|| Charset::of_content_type(content_type))
        .map(Charset::for_ascii_syntax);

    for field in fields.iter_mut().filter(|field| field.charset.is_none()) {
        let label = str::from_utf8(&field.name).map_or(None, |name| by_name.get(name));
        let own = label.and_then(|label| Charset::named(label.as_bytes()));
        field.charset = own.or(for_all);
    }
    fields
}
