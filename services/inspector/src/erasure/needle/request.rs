//! A stored request, divided into the texts that an erasure searches.

use bytes::Bytes;
use hooks_decode::fields::Field;
use hooks_decode::{mail, utf8_or_latin1};
use hooks_filter::{BodyContent, BodyFormat};
use hooks_verify::mask::MASK;
use hooks_verify::{Header, Locations};

/// How many characters of a header's name are shown.
const MAX_NAME_CHARS: usize = 40;

/// The parts of a stored request that are searched.
pub struct Request {
    target: Vec<u8>,
    headers: Vec<Header>,
    /// Decompressed and converted to UTF-8, as far as that is possible.
    body: Bytes,
    /// The names and values of the form's fields whose text the body doesn't show.
    fields: Vec<(String, String)>,
    /// False if the body is binary or cannot be decoded, so that it may hide the text.
    pub(super) is_readable: bool,
}

/// A part of a [`Request`]. The numbers are positions in its fields or headers.
#[derive(Clone, Copy)]
pub(super) enum Place {
    Body,
    Field(usize),
    Target,
    HeaderName(usize),
    HeaderValue(usize),
}

impl Request {
    pub fn new(target: Vec<u8>, headers: Vec<Header>, body: Bytes) -> Self {
        let format = BodyFormat::from_headers(&headers);
        let plain = format.decompress_undeclared(&body).ok();
        let text = plain.as_ref().and_then(|plain| format.text(plain));

        // curl labels JSON as a form.
        let is_json = |plain| matches!(format.read(plain), Ok(Some(BodyContent::Json(_))));
        let form =
            (plain.as_ref()).and_then(|plain| format.fields(plain).filter(|_| !is_json(plain)));
        let is_readable = match &form {
            Some(fields) => (fields.iter()).all(|field| field.name().and(field.text()).is_some()),
            None => text.is_some(),
        };
        let fields = form
            .into_iter()
            .flatten()
            .filter_map(|field| hidden_text(&field))
            .collect();

        Self {
            target,
            headers,
            body: text.or(plain).unwrap_or(body),
            fields,
            is_readable,
        }
    }

    pub(super) fn places(&self) -> impl Iterator<Item = Place> {
        let in_headers = (0..self.headers.len())
            .flat_map(|index| [Place::HeaderValue(index), Place::HeaderName(index)]);
        let fields = (0..self.fields.len()).map(Place::Field);
        fields.chain([Place::Body, Place::Target]).chain(in_headers)
    }

    pub(super) fn part(&self, place: Place) -> &[u8] {
        match place {
            Place::Body => &self.body,
            Place::Field(index) => self.fields[index].1.as_bytes(),
            Place::Target => &self.target,
            Place::HeaderName(index) => &self.headers[index].0,
            Place::HeaderValue(index) => &self.headers[index].1,
        }
    }

    /// A part as the console shows it, and also without copies of the request's credentials.
    pub(super) fn masked_part(&self, place: Place, locations: &Locations) -> String {
        let masked = match place {
            Place::Body => locations.masked_body(&self.headers, &self.body),
            Place::Field(index) if locations.is_credential_form_field(&self.fields[index].0) => {
                Some(MASK.into())
            }
            Place::Field(_) => locations.masked_body(&[], self.part(place)),
            Place::Target => Some(locations.masked_target(&self.target).into_bytes()),
            Place::HeaderName(_) => None,
            Place::HeaderValue(index) => {
                let headers = locations.masked_headers(&self.target, &self.headers);
                let value = headers.into_iter().nth(index).map(|(_, value)| value);
                Some(value.unwrap_or_default())
            }
        };

        let secrets = locations.secrets_in(&utf8_or_latin1(&self.target), &self.headers);
        let text = utf8_or_latin1(masked.as_deref().unwrap_or(self.part(place)));
        // Without the line break, an end that resembles the start of a secret would be masked too.
        secrets.mask(&format!("{text}\n"))
    }

    pub(super) fn describe(&self, place: Place) -> String {
        match place {
            Place::Body | Place::Field(_) => "body".to_owned(),
            Place::Target => "path".to_owned(),
            Place::HeaderName(index) | Place::HeaderValue(index) => {
                let name = utf8_or_latin1(&self.headers[index].0);
                let name: String = name.chars().take(MAX_NAME_CHARS).collect();
                format!("header {name}")
            }
        }
    }
}

/// The name and the value of a field that isn't in UTF-8, or that holds an email, in which a space
/// must not be a plus.
fn hidden_text(field: &Field<'_>) -> Option<(String, String)> {
    let text = field.text()?;
    if *text.as_bytes() == *field.bytes && mail::decode(&text).is_empty() {
        return None;
    }
    Some((field.name()?.into_owned(), text.into_owned()))
}
