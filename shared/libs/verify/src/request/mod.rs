//! A request as received. Its body and query are parsed only when a scheme needs them.

pub(crate) mod edit;
pub(crate) mod json;
pub(crate) mod public_url;
pub(crate) mod recorded;
pub(crate) mod selector;

use hooks_decode::form::{self, FormPair, MultipartField};
use json::Json;

use crate::verdict::Rejection;
use std::borrow::Cow;
use std::cell::{OnceCell, RefCell};
use std::net::IpAddr;

/// The name and the value of a header, as received.
pub type Header = (Vec<u8>, Vec<u8>);

/// The maximum size of a value, or of a whole body, that a scheme decodes. This limits the memory
/// that an unverified request needs in addition to its body. The largest real values are Amazon SNS
/// messages, with 256 KiB before escaping.
pub(crate) const MAX_DECODED_BYTES: usize = 2 << 20;

/// A value is longer than [`MAX_DECODED_BYTES`].
#[derive(Debug)]
pub(crate) struct TooLong;

impl TooLong {
    pub(crate) fn rejection(self, what: impl std::fmt::Display) -> Rejection {
        Rejection::malformed(format!(
            "{what} is longer than {} MiB",
            MAX_DECODED_BYTES >> 20
        ))
    }
}

/// A complete request. Nothing in it has been decoded, trimmed or rewritten.
#[derive(Debug, Clone, Copy)]
pub struct Request<'a> {
    /// The HTTP method as sent.
    pub method: &'a str,
    /// Path and query as sent.
    pub target: &'a str,
    /// The headers in the order received, including duplicates.
    pub headers: &'a [Header],
    /// The bytes that the provider signed, still compressed if they were sent so.
    pub body: &'a [u8],
    /// The sender's IP address, with trusted proxies already skipped.
    pub remote_addr: Option<IpAddr>,
}

/// Parses the body and the query of a request on demand, each at most once.
pub(crate) struct RequestView<'a> {
    pub(crate) request: Request<'a>,
    json: OnceCell<Option<Json<'a>>>,
    /// Caches the value at each JSON pointer, because a scheme reads the same value several times.
    json_lookups: RefCell<Vec<(String, Option<Json<'a>>)>>,
    multipart: OnceCell<Vec<MultipartField<'a>>>,
    query: OnceCell<Vec<FormPair>>,
}

impl<'a> RequestView<'a> {
    pub(crate) fn new(request: Request<'a>) -> Self {
        Self {
            request,
            json: OnceCell::new(),
            json_lookups: RefCell::default(),
            multipart: OnceCell::new(),
            query: OnceCell::new(),
        }
    }

    /// The body as JSON. Ignores the content type, because SNS sends JSON as plain text.
    pub(crate) fn json(&self) -> Option<Json<'a>> {
        *self.json.get_or_init(|| Json::parse(self.request.body))
    }

    /// The value at a pointer in the JSON body. Calls `find` only the first time.
    pub(crate) fn json_at(
        &self,
        pointer: &str,
        find: impl FnOnce(Json<'a>) -> Option<Json<'a>>,
    ) -> Option<Json<'a>> {
        let mut lookups = self.json_lookups.borrow_mut();
        if let Some((_, value)) = lookups.iter().find(|(cached, _)| cached == pointer) {
            return *value;
        }

        let value = self.json().and_then(find);
        lookups.push((pointer.to_owned(), value));
        value
    }

    /// Rejects a body that is too long. Schemes call this before they decode many of its values.
    ///
    /// # Errors
    /// The body is longer than [`MAX_DECODED_BYTES`].
    pub(crate) fn expect_short_body(&self) -> Result<(), Rejection> {
        if self.request.body.len() > MAX_DECODED_BYTES {
            return Err(TooLong.rejection("the body"));
        }
        Ok(())
    }

    /// The body as a URL-encoded form. Empty if the request has another content type.
    pub(crate) fn form(&self) -> &'a [u8] {
        if self.may_be_form() {
            self.request.body
        } else {
            b""
        }
    }

    /// The fields of a multipart form, without its files.
    pub(crate) fn multipart(&self) -> &[MultipartField<'a>] {
        let read = || form::multipart(self.header_lines("content-type").next()?, self.request.body);
        self.multipart.get_or_init(|| read().unwrap_or_default())
    }

    pub(crate) fn query(&self) -> &[FormPair] {
        self.query
            .get_or_init(|| match self.request.target.split_once('?') {
                Some((_, query)) => form::pairs(query.as_bytes()),
                None => Vec::new(),
            })
    }

    /// Whether the event's data is in the query instead of a body.
    pub(crate) fn is_query_only(&self) -> bool {
        self.request.method == "GET" && self.request.body.is_empty()
    }

    /// Whether the content type is that of a URL-encoded form, or is missing.
    fn may_be_form(&self) -> bool {
        const FORM: &[u8] = b"application/x-www-form-urlencoded";
        match self.header_lines("content-type").next() {
            Some(value) => media_type(value).eq_ignore_ascii_case(FORM),
            None => true,
        }
    }

    /// All non-empty values of a header, trimmed, in the order received.
    pub(crate) fn header_lines<'s>(
        &self,
        name: &'s str,
    ) -> impl Iterator<Item = &'a [u8]> + use<'a, 's> {
        self.request
            .headers
            .iter()
            .filter(move |(key, _)| key.eq_ignore_ascii_case(name.as_bytes()))
            .map(|(_, value)| value.trim_ascii())
            .filter(|value| !value.is_empty())
    }

    /// The value of a header. Rejects the request if the header has two different values.
    pub(crate) fn header(&self, name: &str) -> Result<Option<Cow<'a, [u8]>>, Rejection> {
        let value = unambiguous_value(self.header_lines(name), || format!("header {name}"))?;
        Ok(value.map(Cow::Borrowed))
    }

    pub(crate) fn required_header(&self, name: &str) -> Result<Cow<'a, [u8]>, Rejection> {
        self.header(name)?
            .ok_or_else(|| Rejection::missing(format!("header {name}")))
    }

    /// The value of a query parameter. Rejects the request if it has two different values.
    pub(crate) fn query_value(&self, name: &str) -> Result<Option<Cow<'_, [u8]>>, Rejection> {
        let values = self
            .query()
            .iter()
            .filter(|(key, _)| key == name.as_bytes())
            .map(|(_, value)| value.as_slice());

        let value = unambiguous_value(values, || format!("query parameter {name}"))?;
        Ok(value.map(Cow::Borrowed))
    }

    /// The value of a URL-encoded or multipart field. Rejects the request if the field has two
    /// different values, or is too long.
    pub(crate) fn form_value(&self, name: &str) -> Result<Option<Cow<'_, [u8]>>, Rejection> {
        let what = || format!("form field {name}");

        let mut raw_values = self
            .url_encoded_values(name)
            .chain(self.multipart_values(name));
        if raw_values.any(|value| value.len() > MAX_DECODED_BYTES) {
            return Err(TooLong.rejection(what()));
        }

        let values = self
            .url_encoded_values(name)
            .map(|value| Cow::Owned(form::decode(value)))
            .chain(self.multipart_values(name).map(Cow::Borrowed));
        unambiguous_value(values, what)
    }

    /// All values of a field in a URL-encoded form, not yet decoded.
    fn url_encoded_values(&self, name: &str) -> impl Iterator<Item = &[u8]> {
        form::encoded_pairs(self.form())
            .filter(move |(key, _)| form::decodes_to(key, name))
            .map(|(_, value)| value)
    }

    /// All values of a field in a multipart form.
    fn multipart_values(&self, name: &str) -> impl Iterator<Item = &[u8]> {
        self.multipart()
            .iter()
            .filter(move |(key, _)| key == name)
            .map(|(_, value)| *value)
    }
}

/// Returns the first value, and rejects the request if another one differs. `what` names the value.
fn unambiguous_value<T: PartialEq>(
    mut values: impl Iterator<Item = T>,
    what: impl FnOnce() -> String,
) -> Result<Option<T>, Rejection> {
    let Some(first) = values.next() else {
        return Ok(None);
    };

    if values.any(|value| value != first) {
        return Err(Rejection::malformed(format!(
            "{} appears twice with different values",
            what()
        )));
    }
    Ok(Some(first))
}

/// A `Content-Type` without its parameters.
pub(crate) fn media_type(value: &[u8]) -> &[u8] {
    value
        .split(|b| *b == b';')
        .next()
        .unwrap_or_default()
        .trim_ascii()
}
