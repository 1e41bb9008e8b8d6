//! A request to sign, and the changes that signing makes to it.

use crate::SignError;
use crate::request::selector::Selector;
use crate::request::{Header, Request, RequestView, edit, media_type, public_url};
use hooks_decode::form;
use time::OffsetDateTime;

const URL_ENCODED: &str = "application/x-www-form-urlencoded";

/// A request to sign.
#[derive(Debug, Clone, Copy)]
pub struct Message<'a> {
    /// The HTTP method, for schemes that sign it.
    pub method: &'a str,
    /// The absolute URL that the receiver expects, for schemes that sign it.
    pub url: &'a str,
    /// The headers that the request already has. If they include a signature, the new signature
    /// uses the same headers and format.
    pub headers: &'a [Header],
    /// The body to send. Some schemes replace it; see [`SigningChanges::body`].
    pub body: &'a [u8],
    /// The id of this delivery, for schemes that send one.
    pub id: &'a str,
    /// The event's type, for schemes that send it in a header.
    pub event_type: Option<&'a str>,
    /// The time to put into the signature.
    pub now: OffsetDateTime,
}

impl<'a> Message<'a> {
    /// The request before it is signed.
    pub(super) fn view(&self) -> RequestView<'a> {
        RequestView::new(Request {
            method: self.method,
            target: public_url::path_and_query(self.url),
            headers: self.headers,
            body: self.body,
            remote_addr: None,
        })
    }

    /// Whether the body is a form. A body that looks URL-encoded counts, whatever its content type.
    pub(super) fn has_form(&self) -> bool {
        let is_url_encoded = self.body.first().is_some_and(u8::is_ascii_alphanumeric)
            && self.body.contains(&b'=')
            && self.body.trim_ascii().iter().all(u8::is_ascii_graphic);
        is_url_encoded || form::delimiter(self.content_type()).is_some()
    }

    fn content_type(&self) -> &'a [u8] {
        let value = self.view().header_lines("content-type").next();
        value.unwrap_or_default()
    }
}

/// The changes that signing makes to a request.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct SigningChanges {
    /// Headers to set. They replace headers of the same name.
    pub headers: Vec<(String, String)>,
    /// Headers to add if the request does not have them: an id, an event type, a content type.
    pub defaults: Vec<(String, String)>,
    /// Query parameters to set.
    pub query: Vec<(String, String)>,
    /// The new body, for schemes that put the signature into it.
    pub body: Option<Vec<u8>>,
    /// The headers to remove because they belong to an earlier signature. Includes the names in
    /// `headers`.
    pub replaces: Vec<String>,
}

impl SigningChanges {
    /// Sets a header, in place of any earlier value or default.
    pub(super) fn set_header(&mut self, name: &str, value: impl Into<String>) {
        self.headers
            .retain(|(existing_name, _)| !existing_name.eq_ignore_ascii_case(name));
        self.defaults
            .retain(|(existing_name, _)| !existing_name.eq_ignore_ascii_case(name));

        self.headers.push((name.to_owned(), value.into()));
        self.remove_header(name);
    }

    /// Marks an earlier header of this name for removal.
    pub(super) fn remove_header(&mut self, name: &str) {
        let is_listed = self
            .replaces
            .iter()
            .any(|existing_name| existing_name.eq_ignore_ascii_case(name));
        if !is_listed {
            self.replaces.push(name.to_owned());
        }
    }

    /// Adds a default value for the first header among the selectors, if there is one.
    pub(super) fn add_default(&mut self, selectors: &[Selector], value: &str) {
        if let Some(name) = selectors.iter().find_map(Selector::header) {
            let name = x_prefixed_header(name, selectors).unwrap_or(name);
            self.defaults.push((name.to_owned(), value.to_owned()));
        }
    }

    /// Puts a value where a scheme expects it.
    pub(super) fn put(
        &mut self,
        selector: &Selector,
        value: &str,
        message: &Message<'_>,
    ) -> Result<(), SignError> {
        let body = self.body.as_deref().unwrap_or(message.body);

        match selector {
            Selector::Header(name) => self.set_header(name, value),
            Selector::HeaderFamily(stem) => self.set_header(&format!("{stem}1"), value),
            Selector::Query(name) => {
                self.query
                    .retain(|(existing_name, _)| existing_name != name);
                self.query.push((name.clone(), value.to_owned()));
            }
            Selector::Json(pointer) => self.body = Some(pointer.set_in(body, value)?),
            Selector::Form(name) => self.set_form_field(name, value, message)?,
            Selector::Claim(_) => {
                return Err(SignError::UnsupportedScheme(
                    "a claim cannot be set by itself",
                ));
            }
        }
        Ok(())
    }

    /// Writes a value to each of the selectors' locations that the request already uses. If it uses
    /// none of them, writes to the [`default_locations`].
    pub(super) fn put_all(
        &mut self,
        selectors: &[Selector],
        value: &str,
        message: &Message<'_>,
    ) -> Result<(), SignError> {
        let view = message.view();
        let mut targets: Vec<&Selector> = selectors
            .iter()
            .filter(|selector| selector.is_in(&view))
            .collect();
        if targets.is_empty() {
            targets = default_locations(selectors);
        }

        targets
            .into_iter()
            .try_for_each(|selector| self.put(selector, value, message))
    }

    /// The headers of a message after these changes.
    pub(super) fn resulting_headers(&self, message: &Message<'_>) -> Vec<Header> {
        let mut headers = message.headers.to_vec();
        for name in &self.replaces {
            headers.retain(|(other, _)| !other.eq_ignore_ascii_case(name.as_bytes()));
        }

        for (name, value) in self.headers.iter().chain(&self.defaults) {
            let name = name.as_bytes();
            if !headers
                .iter()
                .any(|(other, _)| other.eq_ignore_ascii_case(name))
            {
                headers.push((name.to_vec(), value.as_bytes().to_vec()));
            }
        }
        headers
    }

    /// Sets a field, and keeps the rest of the form. Any other body becomes a URL-encoded form.
    pub(super) fn set_form_field(
        &mut self,
        name: &str,
        value: &str,
        message: &Message<'_>,
    ) -> Result<(), SignError> {
        let body = self.body.as_deref().unwrap_or(message.body);
        let content_type = message.content_type();

        if form::delimiter(content_type).is_some() {
            let edited = edit::set_multipart(content_type, body, name, value).ok_or(
                SignError::UnsupportedBody("the body is not a valid multipart form"),
            )?;
            self.body = Some(edited);
            return Ok(());
        }

        let edited = edit::set_url_encoded(body, name, value);
        if media_type(content_type).eq_ignore_ascii_case(URL_ENCODED.as_bytes()) {
            self.body = Some(edited);
        } else {
            self.set_form(&form::pairs(&edited));
        }
        Ok(())
    }

    /// Replaces the body with a URL-encoded form. Also sets the content type, because a receiver
    /// reads no fields without it.
    pub(super) fn set_form(&mut self, pairs: &[form::FormPair]) {
        let pieces: Vec<String> = pairs
            .iter()
            .map(|(name, value)| form::encode_pair(name, value))
            .collect();

        self.body = Some(pieces.join("&").into_bytes());
        self.set_header("content-type", URL_ENCODED);
    }
}

/// Where to write a value that the request doesn't have yet: to every listed header, because a
/// receiver may read any of them. If both `Name` and `X-Name` are listed, only `X-Name` is used. If
/// no header is listed, the first selector is used.
fn default_locations(selectors: &[Selector]) -> Vec<&Selector> {
    let mut locations = Vec::new();
    for selector in selectors {
        if let Some(name) = selector.header()
            && x_prefixed_header(name, selectors).is_none()
        {
            locations.push(selector);
        }
    }

    if locations.is_empty() {
        locations.extend(selectors.first());
    }
    locations
}

/// The header `X-<name>`, if the selectors include it.
///
/// Signing prefers that spelling, because the two spellings belong to different generations of a
/// provider's events. If Shopify's library finds a signature without the prefix, it requires all
/// other headers of the newer generation.
fn x_prefixed_header<'s>(name: &str, selectors: &'s [Selector]) -> Option<&'s str> {
    let prefixed = format!("x-{name}");
    selectors
        .iter()
        .filter_map(Selector::header)
        .find(|other| other.eq_ignore_ascii_case(&prefixed))
}

/// Returns the key to sign with, which is the first one.
pub(super) fn signing_key<K>(keys: &[K]) -> Result<&K, SignError> {
    keys.first().ok_or(SignError::NoSecret)
}
