//! Builds the bytes of a request.

use crate::hop::{Header, can_be_mistaken_for};
use bytes::Bytes;
use std::io::{Error, Result};
use url::Url;

/// A request without its destination.
#[derive(Debug, Clone)]
pub struct Request {
    /// The HTTP method, in the spelling to send.
    pub method: String,
    /// Path and query for the request line, or the whole URL for plain HTTP through a proxy.
    pub target: String,
    /// The headers, which are sent in this order and spelling, duplicates included. They must not
    /// contain `Host` or `Content-Length`.
    pub headers: Vec<Header>,
    /// The body, which is sent unchanged with a `Content-Length`.
    pub body: Bytes,
}

impl Request {
    /// Appends a header, even if there is one of this name.
    pub fn add(&mut self, name: &str, value: &str) {
        self.headers
            .push((name.as_bytes().to_vec(), value.as_bytes().to_vec()));
    }

    /// Replaces all headers of this name.
    pub fn set(&mut self, name: &str, value: &str) {
        self.remove(name);
        self.add(name, value);
    }

    /// Removes all headers of this name, including spellings that an application could mistake for
    /// it, such as `X_Tenant` for `X-Tenant`.
    pub fn remove(&mut self, name: &str) {
        self.headers
            .retain(|(existing, _)| !can_be_mistaken_for(existing, name.as_bytes()));
    }

    /// Whether there is a header of this name, ignoring case.
    pub fn has(&self, name: &str) -> bool {
        self.headers
            .iter()
            .any(|(existing, _)| existing.eq_ignore_ascii_case(name.as_bytes()))
    }

    /// The request line and all headers, including `Host` and `Content-Length`.
    pub fn head(&self, authority: &str) -> Vec<u8> {
        let start = format!(
            "{} {} HTTP/1.1\r\nHost: {authority}\r\n",
            self.method, self.target
        );
        let mut head = start.into_bytes();

        for (name, value) in &self.headers {
            head.extend_from_slice(name);
            head.extend_from_slice(b": ");
            head.extend_from_slice(value);
            head.extend_from_slice(b"\r\n");
        }

        head.extend_from_slice(format!("Content-Length: {}\r\n\r\n", self.body.len()).as_bytes());
        head
    }

    /// Rejects characters that HTTP does not allow in the head (RFC 9110, sections 5.5 and 9.1).
    /// Otherwise a value could smuggle in another header or request. The error never contains a
    /// header's value.
    ///
    /// # Errors
    /// When the method, the target or a header has such a character.
    pub fn check(&self) -> Result<()> {
        if !is_token(self.method.as_bytes()) {
            return Err(Error::other(format!(
                "{:?} is not an HTTP method",
                self.method
            )));
        }

        if self.target.is_empty() || !self.target.bytes().all(|byte| byte.is_ascii_graphic()) {
            return Err(Error::other(
                "the path or query has characters that HTTP does not allow",
            ));
        }

        for (name, value) in &self.headers {
            if !is_token(name) || !is_header_value(value) {
                return Err(Error::other(format!(
                    "the header {:?} has characters that HTTP does not allow",
                    String::from_utf8_lossy(name)
                )));
            }
        }
        Ok(())
    }
}

/// Whether the text can be a method or a header's name (RFC 9110, section 5.6.2).
pub fn is_token(text: &[u8]) -> bool {
    const PUNCTUATION: &[u8] = b"!#$%&'*+-.^_`|~";

    !text.is_empty()
        && text
            .iter()
            .all(|byte| byte.is_ascii_alphanumeric() || PUNCTUATION.contains(byte))
}

fn is_header_value(text: &[u8]) -> bool {
    text.iter()
        .all(|byte| !byte.is_ascii_control() || *byte == b'\t')
}

/// Path and query of a URL, for the request line.
pub fn request_target(url: &Url) -> String {
    match url.query() {
        Some(query) => format!("{}?{query}", url.path()),
        None => url.path().to_owned(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn request(headers: &[(&[u8], &[u8])]) -> Request {
        Request {
            method: "POST".to_owned(),
            target: "/hook?x=1".to_owned(),
            headers: headers
                .iter()
                .map(|(name, value)| (name.to_vec(), value.to_vec()))
                .collect(),
            body: Bytes::from_static(b"{}"),
        }
    }

    #[test]
    fn head_keeps_order_spelling_duplicates_and_bytes() {
        let mut request = request(&[(b"x-a", b"1"), (b"X-A", b"\xff "), (b"X-Empty", b"")]);
        request.add("X-Hooks-Sequence", "7");

        assert_eq!(
            request.head("localhost:3000"),
            b"POST /hook?x=1 HTTP/1.1\r\nHost: localhost:3000\r\n\
              x-a: 1\r\nX-A: \xff \r\nX-Empty: \r\n\
              X-Hooks-Sequence: 7\r\nContent-Length: 2\r\n\r\n"
        );
        assert!(request.check().is_ok());
    }

    #[test]
    fn set_replaces_every_header_that_looks_the_same() {
        let mut request = request(&[
            (b"Webhook_Id", b"forged"),
            (b"webhook-id", b"old"),
            (b"Webhook-Ids", b"kept"),
        ]);

        request.set("Webhook-Id", "new");

        let names: Vec<_> = request
            .headers
            .iter()
            .map(|(name, _)| name.as_slice())
            .collect();
        assert_eq!(names, [&b"Webhook-Ids"[..], b"Webhook-Id"]);
    }

    #[test]
    fn values_that_could_smuggle_a_request_are_rejected() {
        for (name, value) in [
            (&b"X-A"[..], &b"1\r\nX-B: 2"[..]),
            (b"X A", b"1"),
            (b"", b"1"),
            (b"X:A", b"1"),
            (b"X-A", b"\x01"),
        ] {
            assert!(request(&[(name, value)]).check().is_err());
        }

        let with_invalid_method = Request {
            method: "GET / HTTP/1.1\r\n".to_owned(),
            ..request(&[])
        };
        assert!(with_invalid_method.check().is_err());
    }
}
