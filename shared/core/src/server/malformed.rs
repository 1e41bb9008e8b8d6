//! Tells a client why actix has rejected the head of its request.
//!
//! No handler sees such a request. The response is often all that the sender's operator has to go
//! on, and actix's own has no body.

use super::MAX_HEADERS;
use crate::telemetry::log_limit::LogLimit;
use crate::telemetry::logging::printable;
use log::Level;

/// How much of a `User-Agent` is logged.
const MAX_AGENT_CHARACTERS: usize = 100;

/// What is wrong with a head.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum HeadError {
    /// It has too many headers, or too many bytes.
    TooLarge,
    /// It has more than one `Content-Type` header.
    RepeatedContentType,
    /// It is not valid HTTP/1.1 for another reason.
    Other,
}

impl HeadError {
    /// Finds the cause from actix's response, and from as much of the head as has arrived.
    pub(super) fn diagnose(response: &[u8], head: &[u8]) -> Self {
        let status = response.split(|byte| *byte == b' ').nth(1);
        if status == Some(b"431") {
            return Self::TooLarge;
        }

        let mut headers = [httparse::EMPTY_HEADER; MAX_HEADERS];
        let mut request = httparse::Request::new(&mut headers);
        if request.parse(head).is_err() {
            return Self::Other;
        }
        if values(&request, "content-type").count() < 2 {
            return Self::Other;
        }

        // A genuine sender can make this mistake, and then loses all its webhooks.
        let agent = values(&request, "user-agent").next().unwrap_or_default();
        let user_agent = printable(&String::from_utf8_lossy(agent), MAX_AGENT_CHARACTERS);
        static LINES: LogLimit = LogLimit::new("requests with two content types", Level::Warn);
        log::log!(LINES.level(), user_agent;
            "rejected a request that has more than one Content-Type header");
        Self::RepeatedContentType
    }

    /// The response that replaces actix's own. actix closes the connection afterwards, but says so
    /// only in the first response of a connection.
    pub(super) fn response(self) -> String {
        let status = match self {
            Self::TooLarge => "431 Request Header Fields Too Large",
            Self::RepeatedContentType | Self::Other => "400 Bad Request",
        };
        let text = match self {
            Self::TooLarge => "the request has too many headers, or they are too long\n",
            Self::RepeatedContentType => {
                "the request has more than one Content-Type header; send only one\n"
            }
            Self::Other => {
                "the request is not valid HTTP/1.1; check its URL and its headers, above all \
                 Host, Content-Length and Transfer-Encoding\n"
            }
        };

        let length = text.len();
        format!("HTTP/1.1 {status}\r\nconnection: close\r\ncontent-length: {length}\r\n\r\n{text}")
    }
}

fn values<'a>(request: &'a httparse::Request, name: &'a str) -> impl Iterator<Item = &'a [u8]> {
    let headers = request.headers.iter();
    headers
        .filter(move |header| header.name.eq_ignore_ascii_case(name))
        .map(|header| header.value)
}
