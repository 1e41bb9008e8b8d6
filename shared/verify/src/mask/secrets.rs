//! Masks known secrets in a text, such as a response that repeats the credentials of its request.

use super::{MASK, spellings};
use url::Url;

/// Shorter values appear by chance, as the `1` of `X-Version: 1` does. In bytes.
const MIN_LENGTH: usize = 4;
/// Shorter parts of a URL, such as `hooks` or `v1`, are not credentials and appear in messages by chance. In bytes.
const MIN_URL_SECRET_LENGTH: usize = 6;

/// The texts to mask, in each of their spellings.
#[derive(Default, derive_more::Debug)]
pub struct Secrets(#[debug(skip)] Vec<Vec<u8>>);

impl Secrets {
    /// Adds a secret, unless it is too short to be told from ordinary text.
    pub fn add(&mut self, secret: &str) {
        // Some encoders escape the padding of Base64, and PHP escapes slashes in JSON.
        let unpadded = secret.trim_end_matches('=');
        for text in [secret, unpadded].into_iter().filter(|text| text.len() >= MIN_LENGTH) {
            self.0.extend(spellings(text));
            self.0.push(text.replace('/', "\\/").into_bytes());
        }
        self.0.sort();
        self.0.dedup();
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
        let encoded = pairs.map(|pair| pair.split_once('=').map_or(pair, |(_, value)| value).into());
        let values = url.query_pairs().map(|(_, value)| value).chain(encoded);
        values.filter(|value| value.len() >= MIN_URL_SECRET_LENGTH).for_each(|value| self.add(&value));
    }

    /// Adds the parts of a path and query one by one, because servers repeat them in any encoding.
    pub fn add_target(&mut self, target: &str) {
        let parts = target.split(['/', '?', '&', '=']);
        parts.filter(|part| part.len() >= MIN_URL_SECRET_LENGTH).for_each(|part| self.add(part));
    }

    /// The whole text without the secrets.
    pub fn mask(&self, text: &str) -> String {
        String::from_utf8_lossy(&masked(text.as_bytes(), text.len(), [self].into_iter())).into_owned()
    }
}

/// The first `limit` bytes of `body` without the secrets, including one that only begins within the limit.
pub fn masked<'a>(body: &[u8], limit: usize, secrets: impl Iterator<Item = &'a Secrets>) -> Vec<u8> {
    let start = &body[..body.len().min(limit)];
    let texts: Vec<&Vec<u8>> = secrets.flat_map(|secrets| &secrets.0).collect();
    if texts.is_empty() {
        return start.to_vec();
    }
    let (mut shown, mut hidden_until) = (Vec::new(), 0);
    for (at, byte) in start.iter().enumerate() {
        let longest = texts.iter().filter_map(|text| match_length(&body[at..], text)).max();
        if at >= hidden_until {
            shown.extend_from_slice(longest.map_or(std::slice::from_ref(byte), |_| MASK.as_bytes()));
        }
        hidden_until = hidden_until.max(at + longest.unwrap_or(0));
    }
    shown.truncate(limit);
    shown
}

/// How many bytes at the start of `rest` are the secret. A body that was cut off can end inside one.
fn match_length(rest: &[u8], secret: &[u8]) -> Option<usize> {
    let length = rest.len().min(secret.len());
    (length >= MIN_LENGTH && rest[0] == secret[0] && rest[..length] == secret[..length]).then_some(length)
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
}
