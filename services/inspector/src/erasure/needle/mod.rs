//! Looks for a text, such as an email address, in a stored request.
//!
//! A match is *whole* if the fully decoded request has the text, and no longer address, id or word
//! continues it there. Every other match is *partial*. It may be about somebody else, so it is
//! reported, but not erased unless the administrator includes it.

mod boundary;
mod decoding;
mod excerpt;
mod spelling;
#[cfg(test)]
mod tests;

use crate::event_log::encoded::{decode_base64, decode_claims};
use crate::http::error::Error;
use bytes::Bytes;
use decoding::{as_text, body_text, decoded, decoded_as_form, decodings, values};
use excerpt::Hit;
use hooks_filter::Folding;
use hooks_inspector_api::erasure::TextMatch;
use hooks_verify::mask::MASK;
use hooks_verify::{Header, Locations};
use std::borrow::Cow;
use std::ops::RangeInclusive;

/// The allowed length of the text, in characters. A shorter text would match nearly every event.
const LENGTH: RangeInclusive<usize> = 3..=1000;
/// The maximum depth to which nested tokens are decoded. For example, Apple's notification is a
/// token that contains another token for its transaction.
const TOKEN_LEVELS: usize = 2;
/// How many characters of a header's name are shown.
const MAX_NAME_CHARS: usize = 40;

/// The text to look for. It is personal data, so it has no `Debug`.
#[derive(Clone)]
pub struct Needle {
    /// The text's spellings, with [`Folding::Strict`].
    strict: Vec<String>,
    /// The text's spellings, with [`Folding::Loose`].
    loose: Vec<String>,
    /// The number of characters in the shortest of these.
    min_length: usize,
}

/// The parts of a stored request that are searched.
pub struct Request {
    target: Vec<u8>,
    headers: Vec<Header>,
    /// Decompressed and converted to UTF-8, as far as that is possible.
    body: Bytes,
    /// False if the body is binary or cannot be decompressed, so that it may hide the text.
    pub is_readable: bool,
}

/// A part of a [`Request`]. The numbers are positions in its headers.
#[derive(Clone, Copy)]
enum Place {
    Body,
    Target,
    HeaderName(usize),
    HeaderValue(usize),
}

/// The best match in a request. Its surroundings are not masked, so only [`Needle::show`] reads
/// them.
pub struct Found {
    place: Place,
    hit: Hit,
}

impl Found {
    pub fn is_whole(&self) -> bool {
        self.hit.is_whole
    }
}

impl Request {
    pub fn new(target: Vec<u8>, headers: Vec<Header>, body: Bytes) -> Self {
        let text = body_text(&headers, &body);
        let is_readable = text
            .as_ref()
            .is_some_and(|text| std::str::from_utf8(text).is_ok());

        Self {
            target,
            headers,
            body: text.unwrap_or(body),
            is_readable,
        }
    }

    fn places(&self) -> impl Iterator<Item = Place> {
        let in_headers = (0..self.headers.len())
            .flat_map(|index| [Place::HeaderValue(index), Place::HeaderName(index)]);
        [Place::Body, Place::Target].into_iter().chain(in_headers)
    }

    fn part(&self, place: Place) -> &[u8] {
        match place {
            Place::Body => &self.body,
            Place::Target => &self.target,
            Place::HeaderName(index) => &self.headers[index].0,
            Place::HeaderValue(index) => &self.headers[index].1,
        }
    }

    /// A part as the console shows it, and also without copies of the request's credentials.
    fn masked_part(&self, place: Place, locations: &Locations) -> String {
        let masked = match place {
            Place::Body => locations.masked_body(&self.headers, &self.body),
            Place::Target => Some(locations.masked_target(&self.target).into_bytes()),
            Place::HeaderName(_) => None,
            Place::HeaderValue(index) => {
                let headers = locations.masked_headers(&self.target, &self.headers);
                let value = headers.into_iter().nth(index).map(|(_, value)| value);
                Some(value.unwrap_or_default())
            }
        };

        let secrets = locations.secrets_in(&as_text(&self.target), &self.headers);
        let text = as_text(masked.as_deref().unwrap_or(self.part(place)));
        // Without the line break, an end that resembles the start of a secret would be masked too.
        secrets.mask(&format!("{text}\n"))
    }

    fn describe(&self, place: Place) -> String {
        match place {
            Place::Body => "body".to_owned(),
            Place::Target => "path".to_owned(),
            Place::HeaderName(index) | Place::HeaderValue(index) => {
                let name = as_text(&self.headers[index].0);
                let name: String = name.chars().take(MAX_NAME_CHARS).collect();
                format!("header {name}")
            }
        }
    }
}

impl Needle {
    /// Checks the length of a text, and prepares it for searching.
    pub fn new(text: &str) -> Result<Self, Error> {
        let invalid = || {
            let min = LENGTH.start();
            let max = LENGTH.end();
            Error::invalid(format!("containing: must have {min} to {max} characters"))
        };
        let text = text.trim();
        if !LENGTH.contains(&text.chars().count()) {
            return Err(invalid());
        }

        // The text may itself be encoded, or only look so.
        let mut spellings = spelling::variants(&decoded(text));
        spellings.push(text.to_owned());
        let strict = spelling::fold_all(Folding::Strict, &spellings);
        let loose = spelling::fold_all(Folding::Loose, &spellings);

        let lengths = loose.iter().map(|spelling| spelling.chars().count());
        let min_length = lengths.min().unwrap_or_default();
        if min_length < *LENGTH.start() {
            return Err(invalid());
        }
        Ok(Self {
            strict,
            loose,
            min_length,
        })
    }

    /// Looks for the text in the body, the path and query, and the headers of a request.
    pub fn find(&self, request: &Request) -> Option<Found> {
        let matches = request.places().filter_map(|place| {
            let hit = self.find_in(&as_text(request.part(place)))?;
            Some(Found { place, hit })
        });
        best(matches, Found::is_whole)
    }

    /// Describes a match for the administrator. It searches the part again with its credentials
    /// masked, because an excerpt can hold a piece of one, which nothing could recognise later.
    pub fn show(&self, found: &Found, request: &Request, locations: &Locations) -> TextMatch {
        let excerpt = match self.find_in(&request.masked_part(found.place, locations)) {
            Some(hit) if hit.is_whole || !found.is_whole() => {
                hit.excerpt(&locations.credential_fields())
            }
            _ => MASK.to_owned(),
        };

        TextMatch {
            whole: found.is_whole(),
            place: request.describe(found.place),
            excerpt,
        }
    }

    /// Searches a text, and the values in it that consist of Base64 or are signed tokens.
    fn find_in(&self, text: &str) -> Option<Hit> {
        let hits = self.runs(text).filter_map(|run| self.find_in_run(run));
        best(hits, |hit| hit.is_whole)
    }

    /// Splits binary data, such as a PDF, into the runs of text that are long enough for a match.
    /// Almost all of it is dropped that way, before the slow steps of decoding and folding.
    fn runs<'a>(&'a self, text: &'a str) -> impl Iterator<Item = &'a str> {
        let is_searched = |character| self.loose.iter().any(|text| text.contains(character));
        text.split(move |c: char| c.is_control() && !c.is_whitespace() && !is_searched(c))
            .filter(|run| run.len() >= self.min_length)
    }

    fn find_in_run(&self, text: &str) -> Option<Hit> {
        let in_values = decodings(text).flat_map(|text| {
            [
                self.find_in_base64(&text),
                self.find_in_tokens(&text, TOKEN_LEVELS),
            ]
        });
        let hits = std::iter::once(self.find_in_text(text)).chain(in_values);
        best(hits.flatten(), |hit| hit.is_whole)
    }

    /// Searches the claims of each value that is a signed token, and of tokens nested in those
    /// claims.
    fn find_in_tokens(&self, text: &str, levels: usize) -> Option<Hit> {
        if levels == 0 {
            return None;
        }

        let hits = values(text).filter_map(decode_claims).flat_map(|claims| {
            let claims = as_text(&claims);
            [
                self.find_in_text(&claims),
                self.find_in_tokens(&claims, levels - 1),
            ]
        });
        best(hits.flatten(), |hit| hit.is_whole)
    }

    /// Searches each value that consists entirely of Base64. Nested Base64 is not decoded.
    fn find_in_base64(&self, text: &str) -> Option<Hit> {
        let hits = values(text)
            .filter(|value| value.len() >= self.min_length)
            .filter_map(decode_base64)
            .filter_map(|decoded| {
                let text = as_text(&decoded);
                let hits = self.runs(&text).filter_map(|run| self.find_in_text(run));
                best(hits, |hit| hit.is_whole)
            });
        best(hits, |hit| hit.is_whole)
    }

    fn find_in_text(&self, text: &str) -> Option<Hit> {
        // A step can decode what was no escape, such as the `\n` of `CORP\nancy`, so a match in any
        // step is reported. Only the last step shows what the neighbours of a match really are.
        let mut partial = None;
        let mut plain = Cow::Borrowed(text);
        for step in decodings(text) {
            partial = self.find_partial(&step).or(partial);
            plain = step;
        }

        // Every whole match is a partial one too, so most texts need no second look.
        let partial = partial?;
        self.find_whole(&plain)
            .or_else(|| self.find_whole(&decoded_as_form(text)))
            .or(Some(partial))
    }

    fn find_partial(&self, text: &str) -> Option<Hit> {
        let folded = Folding::Loose.fold(text);
        let range = self
            .loose
            .iter()
            .find_map(|spelling| spelling::occurrences(&folded, spelling).next())?;
        Some(Hit::new(text, Folding::Loose.locate(text, range), false))
    }

    fn find_whole(&self, text: &str) -> Option<Hit> {
        let folded = Folding::Strict.fold(text);
        let range = self
            .strict
            .iter()
            .flat_map(|spelling| spelling::occurrences(&folded, spelling))
            .find(|range| boundary::is_whole(&folded, range.clone()))?;
        Some(Hit::new(text, Folding::Strict.locate(text, range), true))
    }
}

/// The first whole match, or else the first partial one.
fn best<T>(matches: impl Iterator<Item = T>, is_whole: impl Fn(&T) -> bool) -> Option<T> {
    let mut first = None;
    for found in matches {
        if is_whole(&found) {
            return Some(found);
        }
        first.get_or_insert(found);
    }
    first
}
