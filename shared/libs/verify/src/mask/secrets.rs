//! Masks known secrets in a text, such as a response that repeats the credentials of its request.

use super::MASK;
use hooks_decode::escapes::Traced;
use memchr::memmem::{self, Finder};
use std::collections::BTreeSet;
use std::ops::Range;
use url::Url;

/// The minimum length of a masked value, in bytes. Shorter values appear by chance, as the `1` of
/// `X-Version: 1` does.
const MIN_LENGTH: usize = 4;
/// The minimum length of a masked part of a URL, in bytes. Shorter parts, such as `hooks` or `v1`,
/// are not credentials and appear in messages by chance.
const MIN_URL_SECRET_LENGTH: usize = 6;

/// The maximum length of one byte after encoding, as in `\u002f` with each character
/// percent-encoded. This limits how far beyond its visible part a text is searched.
const MAX_ENCODED_LENGTH: usize = 18;

/// The texts to mask. They are found in any mix of percent, form and JSON encoding, also in HTML.
#[derive(Default, derive_more::Debug)]
pub struct Secrets(#[debug(skip)] BTreeSet<Vec<u8>>);

impl Secrets {
    /// Adds a secret, unless it is too short to be told from ordinary text.
    pub fn add(&mut self, secret: &str) {
        // Some servers drop the padding of Base64, and some decode a value before they repeat it.
        Traced::each_decoding(secret.as_bytes(), &mut |decoded_text| {
            let padded = decoded_text.bytes.as_slice();
            let padding = padded
                .iter()
                .rev()
                .take_while(|byte| **byte == b'=')
                .count();

            for text in [padded, &padded[..padded.len() - padding]] {
                if text.len() >= MIN_LENGTH {
                    self.0.insert(text.to_vec());
                }
            }
        });
    }

    /// Adds all secrets of another set.
    pub fn add_all(&mut self, other: &Self) {
        self.0.extend(other.0.iter().cloned());
    }

    /// Adds a header's value, with and without a word such as `Bearer` before it.
    pub fn add_header(&mut self, value: &str) {
        self.add(value.trim());
        if let Some((_, credential)) = value.trim().split_once(' ') {
            self.add(credential.trim());
        }
    }

    /// Adds the values in the query of a URL, encoded and decoded.
    pub fn add_query(&mut self, url: &str) {
        let Ok(url) = Url::parse(url) else { return };

        let pairs = url.query().unwrap_or_default().split('&');
        let encoded =
            pairs.map(|pair| pair.split_once('=').map_or(pair, |(_, value)| value).into());
        let decoded = url.query_pairs().map(|(_, value)| value);

        for value in decoded.chain(encoded) {
            if value.len() >= MIN_URL_SECRET_LENGTH {
                self.add(&value);
            }
        }
    }

    /// Adds the parts of a path and query one by one, because servers repeat them in any encoding.
    pub fn add_target(&mut self, target: &str) {
        for part in target.split(['/', '?', '&', '=']) {
            if part.len() >= MIN_URL_SECRET_LENGTH {
                self.add(part);
            }
        }
    }

    /// Whether the text contains one of the secrets.
    pub(super) fn are_in(&self, text: &str) -> bool {
        if self.0.is_empty() {
            return false;
        }

        let mut is_found = false;
        Traced::each_decoding(text.as_bytes(), &mut |decoded_text| {
            is_found |= self
                .0
                .iter()
                .any(|secret| memmem::find(&decoded_text.bytes, secret).is_some());
        });
        is_found
    }

    /// Returns the whole text with the secrets masked.
    pub fn mask(&self, text: &str) -> String {
        String::from_utf8_lossy(&masked(text.as_bytes(), text.len(), [self].into_iter()))
            .into_owned()
    }

    /// As [`masked`], but leaves a partial secret at the end of the text unmasked. Otherwise
    /// whoever controls the end of a text could guess a secret byte by byte, by watching for the
    /// mask.
    pub(super) fn mask_whole(&self, text: &[u8], limit: usize) -> Vec<u8> {
        let secrets: Vec<_> = self.0.iter().collect();
        replace(text, limit, &secrets, TruncatedSecret::Keep)
    }
}

/// Returns the first `limit` bytes of `body` with the secrets masked, including a secret that
/// begins within the limit and ends beyond it. If `body` itself ends with the beginning of a
/// secret, that is masked too, because the body may have been truncated.
pub fn masked<'a>(
    body: &[u8],
    limit: usize,
    secrets: impl Iterator<Item = &'a Secrets>,
) -> Vec<u8> {
    let secrets: Vec<_> = secrets.flat_map(|secrets| &secrets.0).collect();
    replace(body, limit, &secrets, TruncatedSecret::Mask)
}

/// What to do if a text ends with the beginning of a secret.
#[derive(Clone, Copy, PartialEq, Eq)]
enum TruncatedSecret {
    Mask,
    Keep,
}

/// Returns the first `limit` bytes of the text with the secrets masked.
fn replace(text: &[u8], limit: usize, secrets: &[&Vec<u8>], truncated: TruncatedSecret) -> Vec<u8> {
    let visible = &text[..text.len().min(limit)];
    let Some(longest) = secrets.iter().map(|secret| secret.len()).max() else {
        return visible.to_vec();
    };

    // A secret that begins within the limit can end beyond it.
    let search_end = text.len().min(visible.len() + longest * MAX_ENCODED_LENGTH);

    // For each visible byte, where the longest secret that begins there ends.
    let mut secret_ends = vec![0; visible.len()];
    Traced::each_decoding(&text[..search_end], &mut |decoded_text| {
        for secret in secrets {
            let mut ranges = occurrences(decoded_text, secret);
            if truncated == TruncatedSecret::Mask
                && let Some(start) = truncated_secret_start(decoded_text, secret)
            {
                ranges.push(start..search_end);
            }

            for range in ranges {
                if let Some(end) = secret_ends.get_mut(range.start) {
                    *end = range.end.max(*end);
                }
            }
        }
    });

    let mut output = write_masks(visible, &secret_ends);
    output.truncate(limit);
    output
}

/// Copies the text with one mask in place of each secret, or of several that overlap.
fn write_masks(text: &[u8], secret_ends: &[usize]) -> Vec<u8> {
    let mut output = Vec::new();
    let mut hidden_until = 0;

    for (at, &end) in secret_ends.iter().enumerate() {
        if at >= hidden_until {
            let secret_begins_here = end > at;
            if secret_begins_here {
                output.extend_from_slice(MASK.as_bytes());
            } else {
                output.push(text[at]);
            }
        }
        hidden_until = hidden_until.max(end);
    }
    output
}

/// The range of each occurrence of the secret in the original text, including overlapping ones.
fn occurrences(decoded_text: &Traced, secret: &[u8]) -> Vec<Range<usize>> {
    let finder = Finder::new(secret);
    let mut ranges = Vec::new();

    let mut search_from = 0;
    while let Some(distance) = finder.find(&decoded_text.bytes[search_from..]) {
        let start = search_from + distance;
        ranges.push(decoded_text.offsets[start]..decoded_text.offsets[start + secret.len()]);
        search_from = start + 1;
    }
    ranges
}

/// Where the secret begins in the encoded text, if the text ends inside it.
fn truncated_secret_start(decoded_text: &Traced, secret: &[u8]) -> Option<usize> {
    let length = (MIN_LENGTH..secret.len())
        .rfind(|length| decoded_text.bytes.ends_with(&secret[..*length]))?;
    Some(decoded_text.offsets[decoded_text.bytes.len() - length])
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn no_part_of_an_echoed_secret_remains() {
        let mut secrets = Secrets::default();
        for value in ["Bearer ab/cd+ef==", "1", "key-one", "one-more"] {
            secrets.add_header(value);
        }

        for (body, limit, expected) in [
            ("got Bearer ab/cd+ef==, 1 time", 99, "got ***, 1 time"),
            (r#"{"t":"ab\/cd+ef\u003d"}"#, 99, r#"{"t":"***\u003d"}"#),
            ("?t=ab%2Fcd%2Bef%3D%3D&", 99, "?t=***&"),
            ("overlap key-one-more.", 99, "overlap ***."),
            ("limit key-one", 8, "limit **"),
            ("cut off key-o", 99, "cut off ***"),
        ] {
            let shown = masked(body.as_bytes(), limit, [&secrets].into_iter());
            assert_eq!(String::from_utf8_lossy(&shown), expected);
        }
    }

    #[test]
    fn secret_is_masked_in_any_mix_of_encodings() {
        for (secret, echo) in [
            ("SEKRET/a+b=c", "SEKRET/a%2Bb%3Dc"),
            ("SEKRET/a+b=c", "%53EKRET%2fa+b%3dc"),
            ("SEKRET/a+b=c", "SEKRET/a b=c"),
            ("SEKRET/a+b=c", r"SEKRET\/a\u002Bb%3Dc"),
            ("SEKRET/a+b=c", "SEKRET%5C%2Fa%2Bb%5Cu003dc"),
            ("SEKRET/a+b=c", "SEKRET%252Fa%252Bb%253Dc"),
            ("SEKRET/a+b=c", r"SEKRET\\\/a+b\\u003dc"),
            ("open sesame", "open+sesame"),
            ("100%41\\n\"x", r#"100%2541\\n\"x"#),
            ("pass%2Fword", "pass/word"),
            ("clé-😀-key", r"cl\u00e9-\ud83d\ude00-key"),
            ("clé-😀", "cl%C3%A9-%F0%9F%98%80"),
            ("abab", "ababab"),
        ] {
            let mut secrets = Secrets::default();
            secrets.add(secret);

            assert_eq!(
                secrets.mask(&format!("a%20b <{echo}> 5%")),
                "a%20b <***> 5%",
                "{echo}"
            );
        }
    }

    #[test]
    fn text_that_ends_inside_an_escape_reveals_no_beginning() {
        let mut secrets = Secrets::default();
        secrets.add("SEKRET/a+b=c");

        for text in [
            "got SEKRET%2Fa%2",
            r"got SEKRET\/a\u00",
            "got SEKRET%252Fa%25",
        ] {
            assert_eq!(secrets.mask(text), "got ***");
            assert_eq!(secrets.mask_whole(text.as_bytes(), 99), text.as_bytes());
        }
    }
}
