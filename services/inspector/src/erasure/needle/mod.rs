//! Looks for a text, such as an email address, in a stored request.
//!
//! A match is *whole* if the fully decoded request has the text, and no longer address, id or word
//! continues it there. Every other match is *partial*. It may be about somebody else, so it is
//! reported, but not erased unless the administrator includes it.

mod boundary;
mod decoding;
mod excerpt;
mod request;
mod spelling;
#[cfg(test)]
mod tests;

use crate::event_log::encoded::{decode_base64, decode_claims};
use crate::http::error::Error;
use decoding::{decoded, decoded_as_form, decodings, values};
use excerpt::Hit;
use hooks_decode::{mail, utf8_or_latin1};
use hooks_filter::Folding;
use hooks_inspector_api::erasure::TextMatch;
use hooks_verify::Locations;
use hooks_verify::mask::MASK;
use request::Place;
use std::borrow::Cow;
use std::cell::Cell;
use std::ops::RangeInclusive;

pub use request::Request;

/// The allowed length of the text, in characters. A shorter text would match nearly every event.
const LENGTH: RangeInclusive<usize> = 3..=1000;
/// The maximum depth to which nested tokens are decoded. For example, Apple's notification is a
/// token that contains another token for its transaction.
const TOKEN_LEVELS: usize = 2;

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

    /// Looks for the text in the body, the path and query, and the headers of a request. Also says
    /// whether all of it could be read.
    pub fn find(&self, request: &Request) -> (Option<Found>, bool) {
        let reader = self.reader();
        let matches = request.places().filter_map(|place| {
            let hit = reader.find_in(&utf8_or_latin1(request.part(place)))?;
            Some(Found { place, hit })
        });
        let found = best(matches, Found::is_whole);
        (found, request.is_readable && reader.has_read_all.get())
    }

    /// Describes a match for the administrator. It searches the part again with its credentials
    /// masked, because an excerpt can hold a piece of one, which nothing could recognise later.
    pub fn show(&self, found: &Found, request: &Request, locations: &Locations) -> TextMatch {
        let excerpt = match self
            .reader()
            .find_in(&request.masked_part(found.place, locations))
        {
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

    fn reader(&self) -> Reader<'_> {
        Reader {
            needle: self,
            has_read_all: Cell::new(true),
        }
    }
}

/// Searches the texts of one request.
#[derive(derive_more::Deref)]
struct Reader<'a> {
    #[deref]
    needle: &'a Needle,
    /// False once it has met a part of an email that cannot be decoded.
    has_read_all: Cell<bool>,
}

impl Reader<'_> {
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
            let claims = utf8_or_latin1(&claims);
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
                let text = utf8_or_latin1(&decoded);
                let hits = self.runs(&text).filter_map(|run| self.find_in_text(run));
                best(hits, |hit| hit.is_whole)
            });
        best(hits, |hit| hit.is_whole)
    }

    /// Searches a text, and what the emails in it have encoded.
    fn find_in_text(&self, text: &str) -> Option<Hit> {
        let mut encoded = Vec::new();
        let hit = self.find_in_steps(text, |step| encoded.extend(mail::decode(step)));

        // Most steps leave an email as it is.
        encoded.dedup();
        if encoded.iter().any(|part| !part.is_exact) {
            self.has_read_all.set(false);
        }
        let in_mail = (encoded.iter()).filter_map(|part| self.find_in_steps(&part.text, |_| ()));
        best(hit.into_iter().chain(in_mail), |hit| hit.is_whole)
    }

    /// Searches a text before and after each step of removing escapes, and passes these to `visit`.
    fn find_in_steps(&self, text: &str, mut visit: impl FnMut(&str)) -> Option<Hit> {
        // A step can decode what was no escape, such as the `\n` of `CORP\nancy`, so a match in any
        // step is reported. Only the last step shows what the neighbours of a match really are.
        let mut partial = None;
        let mut plain = Cow::Borrowed(text);
        for step in decodings(text) {
            partial = self.find_partial(&step).or(partial);
            visit(&step);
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
