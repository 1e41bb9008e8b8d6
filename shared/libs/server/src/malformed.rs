//! Tells a client why actix has rejected the head of its request (the request line and headers).
//!
//! No handler sees such a request, and actix's own response has no body. We send a response with an
//! explanation, because it is often the only clue that the sender's operator gets.

use super::MAX_HEADERS;
use hooks_telemetry::log_limit::LogLimit;
use hooks_telemetry::logging::printable;
use log::Level;

/// How much of a `User-Agent` is logged.
const MAX_AGENT_CHARACTERS: usize = 100;

/// What is wrong with a request head.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum HeadError {
    /// The head has too many headers, or too many bytes.
    TooLarge,
    /// The head has more than one `Content-Type` header.
    RepeatedContentType,
    /// The head is not valid HTTP/1.1 for another reason.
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
        if header_values(&request, "content-type").count() < 2 {
            return Self::Other;
        }

        // Log this case, because a genuine sender can make this mistake and lose all its webhooks.
        let agent = header_values(&request, "user-agent")
            .next()
            .unwrap_or_default();
        let user_agent = printable(&String::from_utf8_lossy(agent), MAX_AGENT_CHARACTERS);
        static LINES: LogLimit = LogLimit::new("requests with two content types", Level::Warn);
        log::log!(LINES.level(), user_agent;
            "rejected a request that has more than one Content-Type header");
        Self::RepeatedContentType
    }

    /// The response that replaces actix's own. It always has `connection: close`. actix closes the
    /// connection too, but announces that only in the first response of a connection.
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

fn header_values<'a>(
    request: &'a httparse::Request,
    name: &'a str,
) -> impl Iterator<Item = &'a [u8]> {
    let headers = request.headers.iter();
    headers
        .filter(move |header| header.name.eq_ignore_ascii_case(name))
        .map(|header| header.value)
}
