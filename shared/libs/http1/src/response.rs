//! Sends a request and reads only what the caller needs of the response: its *head* (the status
//! line and headers), the beginning of the body, and whether the connection can be reused.

use crate::stream::Io;
use hooks_net::tls_error::ONLY_HTTP2;
use socket2::SockRef;
use std::io::{Error, ErrorKind, Result};
use std::pin::pin;
use std::sync::LazyLock;
use std::time::Duration;
use tokio::io::{AsyncRead, AsyncReadExt, AsyncWrite, AsyncWriteExt};

/// Bounds the memory for a response's head. Servers send far less.
const MAX_HEAD_BYTES: usize = 64 << 10;
/// If a response has more headers, we keep only its status. For comparison, hyper allows 100.
const MAX_HEADERS: usize = 128;
/// Accepts folded header lines: servers must not send them, but clients must read them (RFC 9112,
/// section 5.2).
static LENIENT_PARSER: LazyLock<httparse::ParserConfig> = LazyLock::new(|| {
    let mut config = httparse::ParserConfig::default();
    config.allow_obsolete_multiline_headers_in_responses(true);
    config
});
/// Requests with a body up to this size go out in a single write, so that head and body arrive
/// together.
const MAX_SINGLE_WRITE_BYTES: usize = 16 << 10;

/// The status and the headers of a response.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ResponseHead {
    /// The final status code. The only possible 1xx is 101.
    pub status: u16,
    /// The headers in the order received. Invalid UTF-8 in values is replaced.
    pub headers: Vec<(String, String)>,
    framing: Framing,
    must_close: bool,
}

/// How to find the end of the body.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Framing {
    NoBody,
    Length(u64),
    Chunked,
    UntilClose,
}

impl ResponseHead {
    /// The header's first value.
    pub fn header(&self, name: &str) -> Option<&str> {
        let (_, value) = self
            .headers
            .iter()
            .find(|(candidate, _)| candidate.eq_ignore_ascii_case(name))?;
        Some(value)
    }

    /// The members of a comma-separated header in lower case, collected from all its lines.
    fn list(&self, name: &str) -> Vec<String> {
        let lines = self
            .headers
            .iter()
            .filter(|(candidate, _)| candidate.eq_ignore_ascii_case(name));
        let members = lines.flat_map(|(_, value)| value.split(','));
        members
            .map(|member| member.trim().to_ascii_lowercase())
            .filter(|member| !member.is_empty())
            .collect()
    }

    /// The head of a response that is unreadable after the status line.
    fn from_status(status: u16) -> Self {
        Self {
            status,
            headers: Vec::new(),
            framing: Framing::NoBody,
            must_close: true,
        }
    }
}

/// A response whose head has been read, with its connection.
#[derive(Debug)]
pub struct Response<S> {
    /// The status and the headers.
    pub head: ResponseHead,
    stream: S,
    /// Bytes received but not yet parsed.
    buffer: Vec<u8>,
    is_request_complete: bool,
}

/// Sends `head` and `body` and returns once the response's head has arrived. Skips interim
/// responses (1xx). If the server responds before it has the whole request, the rest is not sent.
///
/// If the future is dropped or the process ends before the response's head arrives, the connection
/// is reset, so that the kernel doesn't go on sending the request.
///
/// # Errors
/// When no complete head arrives.
pub async fn send<S: Io>(mut stream: S, head: &[u8], body: &[u8]) -> Result<Response<S>> {
    set_close_mode(&stream, CloseMode::Reset);

    let is_head_request = head.starts_with(b"HEAD ");
    let mut buffer = Vec::new();

    // Stays None if the response arrives before the request is written.
    let mut write_result = None;
    let read_result = {
        let (mut reader, mut writer) = tokio::io::split(&mut stream);
        let mut writing = pin!(write(&mut writer, head, body));
        let mut reading = pin!(read_final_head(&mut reader, &mut buffer, is_head_request));
        tokio::select! {
            biased;
            result = &mut writing => {
                write_result = Some(result);
                reading.await
            }
            result = &mut reading => result,
        }
    };

    // If both writing and reading have failed, the failed write is the cause.
    if read_result.is_err()
        && let Some(Err(write_error)) = write_result
    {
        return Err(write_error);
    }

    let head = read_result?;
    set_close_mode(&stream, CloseMode::Graceful);

    Ok(Response {
        head,
        stream,
        buffer,
        is_request_complete: matches!(write_result, Some(Ok(()))),
    })
}

/// What the kernel does with unacknowledged bytes when a socket is closed.
enum CloseMode {
    /// The kernel discards the bytes and resets the connection.
    Reset,
    /// The kernel keeps trying to send the bytes for minutes. That is unsafe until the response has
    /// arrived: after a network outage, a request that we have abandoned could reach the receiver
    /// after its own retry, and after newer events.
    Graceful,
}

fn set_close_mode(stream: &impl Io, mode: CloseMode) {
    let linger = match mode {
        CloseMode::Reset => Some(Duration::ZERO),
        CloseMode::Graceful => None,
    };
    if let Some(socket) = stream.socket() {
        // This fails only if the connection is broken, and then nothing is left to send.
        let _ = SockRef::from(socket).set_linger(linger);
    }
}

async fn write(stream: &mut (impl AsyncWrite + Unpin), head: &[u8], body: &[u8]) -> Result<()> {
    if body.len() <= MAX_SINGLE_WRITE_BYTES {
        stream.write_all(&[head, body].concat()).await?;
    } else {
        stream.write_all(head).await?;
        stream.write_all(body).await?;
    }
    stream.flush().await
}

async fn read_final_head(
    stream: &mut (impl AsyncRead + Unpin),
    buffer: &mut Vec<u8>,
    is_head_request: bool,
) -> Result<ResponseHead> {
    loop {
        let mut head = read_head(stream, buffer).await?;
        if is_interim(head.status) {
            continue;
        }

        if is_head_request {
            head.framing = Framing::NoBody;
        }
        return Ok(head);
    }
}

async fn read_head(
    stream: &mut (impl AsyncRead + Unpin),
    buffer: &mut Vec<u8>,
) -> Result<ResponseHead> {
    let mut scanned = 0;
    loop {
        // The SETTINGS frame with which an HTTP/2 server begins (RFC 9113, section 3.4).
        if let [0, 0, _, 4, 0, 0, 0, 0, 0, ..] = buffer[..] {
            return Err(invalid(ONLY_HTTP2));
        }

        // Parse again only after another line has arrived. Otherwise, a server that sends one byte
        // at a time would cost a parse for every byte.
        let has_new_line = buffer[scanned..].contains(&b'\n');
        let should_parse = has_new_line || buffer.len() >= MAX_HEAD_BYTES;
        if should_parse && let Some(head) = take_head(buffer)? {
            return Ok(head);
        }

        scanned = buffer.len();
        fill(stream, buffer).await?;
    }
}

/// Parses and removes the head at the start of the buffer. Returns None if it needs more bytes.
fn take_head(buffer: &mut Vec<u8>) -> Result<Option<ResponseHead>> {
    let mut headers = [httparse::EMPTY_HEADER; MAX_HEADERS];
    let mut response = httparse::Response::new(&mut headers);

    let problem = match LENIENT_PARSER.parse_response(&mut response, buffer) {
        Ok(httparse::Status::Complete(length)) => {
            let head = parse_head(&response);
            buffer.drain(..length);
            return Ok(Some(head));
        }
        Ok(httparse::Status::Partial) if buffer.len() < MAX_HEAD_BYTES => return Ok(None),
        Ok(httparse::Status::Partial) => "the head of the response is too long",
        Err(_) => "the response is not HTTP/1.1",
    };

    // If a final status was read, it counts even though the headers are broken.
    match response.code {
        Some(status) if !is_interim(status) => Ok(Some(ResponseHead::from_status(status))),
        _ => Err(invalid(problem)),
    }
}

fn is_interim(status: u16) -> bool {
    // 101 is final: another protocol follows it.
    (100..200).contains(&status) && status != 101
}

fn parse_head(response: &httparse::Response<'_, '_>) -> ResponseHead {
    let headers = response.headers.iter().map(|header| {
        let value = String::from_utf8_lossy(header.value).trim().to_owned();
        (header.name.to_owned(), value)
    });
    let mut head = ResponseHead {
        headers: headers.collect(),
        ..ResponseHead::from_status(response.code.unwrap_or(0))
    };

    let connection = head.list("connection");
    let has_option = |name: &str| connection.iter().any(|option| option == name);
    let is_http_1_0 = response.version == Some(0);
    let server_closes = has_option("close") || (is_http_1_0 && !has_option("keep-alive"));
    // After an exception, uvicorn responds with 500 and closes the connection without saying so.
    // Reusing that connection would make the next request fail too.
    let may_close_silently = head.status == 500;

    let body_end = BodyEnd::of(&head);
    head.framing = body_end.framing;
    head.must_close = server_closes || may_close_silently || !body_end.allows_reuse;
    head
}

/// What a head says about the end of its body (RFC 9112, section 6.3).
struct BodyEnd {
    framing: Framing,
    /// Whether the connection can be reused. It can't if it is ambiguous where the next response
    /// would start.
    allows_reuse: bool,
}

impl BodyEnd {
    fn of(head: &ResponseHead) -> Self {
        let codings = head.list("transfer-encoding");
        let lengths = head.list("content-length");
        let length = common_length(&lengths);

        if matches!(head.status, 100..200) {
            Self {
                framing: Framing::NoBody,
                allows_reuse: is_interim(head.status),
            }
        } else if matches!(head.status, 204 | 304) {
            Self {
                framing: Framing::NoBody,
                allows_reuse: codings.is_empty() && (lengths.is_empty() || length == Some(0)),
            }
        } else if codings.last().is_some_and(|coding| coding == "chunked") {
            Self {
                framing: Framing::Chunked,
                allows_reuse: codings.len() == 1 && lengths.is_empty(),
            }
        } else if codings.is_empty()
            && let Some(length) = length
        {
            Self {
                framing: Framing::Length(length),
                allows_reuse: true,
            }
        } else {
            Self {
                framing: Framing::UntilClose,
                allows_reuse: false,
            }
        }
    }
}

/// The length on which all values of `Content-Length` agree.
fn common_length(lengths: &[String]) -> Option<u64> {
    let (first, others) = lengths.split_first()?;
    if others.iter().any(|other| other != first) {
        return None;
    }
    parse_digits(first, 10)
}

/// Parses the line before a chunk: its size in hexadecimal, and optional extensions after `;`.
fn parse_chunk_size(line: &[u8]) -> Option<u64> {
    let digits = line.split(|byte| *byte == b';').next()?;
    let digits = std::str::from_utf8(digits).ok()?;
    parse_digits(digits.trim(), 16)
}

/// Parses an integer that has only digits. `from_str_radix` alone would also accept a sign.
fn parse_digits(text: &str, radix: u32) -> Option<u64> {
    if !text.chars().all(|character| character.is_digit(radix)) {
        return None;
    }
    u64::from_str_radix(text, radix).ok()
}

impl<S: AsyncRead + Unpin> Response<S> {
    /// Reads at most `limit` bytes of the body, and appends them to `excerpt` until that holds
    /// `max_excerpt_bytes`. `excerpt` keeps what was read so far even if the future is dropped.
    /// Returns true if the body was read to its end.
    ///
    /// # Errors
    /// When the body is malformed or the connection fails.
    pub async fn read_body(
        &mut self,
        limit: usize,
        excerpt: &mut Vec<u8>,
        max_excerpt_bytes: usize,
    ) -> Result<bool> {
        let mut body = BodyReader {
            stream: &mut self.stream,
            buffer: &mut self.buffer,
            excerpt,
            max_excerpt_bytes,
            remaining_bytes: limit,
        };

        match self.head.framing {
            Framing::NoBody => Ok(true),
            Framing::Length(length) => body.consume(length).await,
            Framing::Chunked => body.read_chunks().await,
            Framing::UntilClose => {
                // This body ends when the connection closes, so a read error just marks its end.
                let _ = body.consume(u64::MAX).await;
                Ok(false)
            }
        }
    }

    /// The connection after a 2xx response to CONNECT. `None` if the proxy sent anything after the
    /// head.
    pub fn into_tunnel(self) -> Option<S> {
        self.buffer.is_empty().then_some(self.stream)
    }

    /// The connection, if it can be reused. `is_body_complete` is the result of
    /// [`Self::read_body`].
    pub fn into_reusable(self, is_body_complete: bool) -> Option<S> {
        let is_exchange_complete = self.is_request_complete && is_body_complete;
        if !is_exchange_complete || !self.buffer.is_empty() || self.head.must_close {
            return None;
        }
        Some(self.stream)
    }
}

/// Reads a body up to a limit, and copies its beginning to `excerpt`.
struct BodyReader<'a, S> {
    stream: &'a mut S,
    buffer: &'a mut Vec<u8>,
    excerpt: &'a mut Vec<u8>,
    max_excerpt_bytes: usize,
    /// How many more bytes may be read.
    remaining_bytes: usize,
}

impl<S: AsyncRead + Unpin> BodyReader<'_, S> {
    /// Reads `length` bytes. Returns false if the limit is reached first.
    async fn consume(&mut self, mut length: u64) -> Result<bool> {
        while length > 0 {
            if self.remaining_bytes == 0 {
                return Ok(false);
            }
            if self.buffer.is_empty() {
                fill(self.stream, self.buffer).await?;
            }

            let max_bytes = usize::try_from(length)
                .unwrap_or(usize::MAX)
                .min(self.remaining_bytes);
            let count = self.buffer.len().min(max_bytes);
            let excerpt_room = self.max_excerpt_bytes.saturating_sub(self.excerpt.len());
            self.excerpt
                .extend_from_slice(&self.buffer[..count.min(excerpt_room)]);

            self.buffer.drain(..count);
            self.remaining_bytes -= count;
            length -= count as u64;
        }
        Ok(true)
    }

    /// Reads a chunked body. Returns false if the limit is reached first.
    async fn read_chunks(&mut self) -> Result<bool> {
        loop {
            let line = self.read_line().await?;
            let Some(size) = parse_chunk_size(&line) else {
                return Err(invalid("the response has an invalid chunk"));
            };
            if size == 0 {
                // Skip the trailers.
                while !self.read_line().await?.is_empty() {}
                return Ok(true);
            }

            if !self.consume(size).await? {
                return Ok(false);
            }
            if !self.read_line().await?.is_empty() {
                return Err(invalid("the response has an invalid chunk"));
            }
        }
    }

    async fn read_line(&mut self) -> Result<Vec<u8>> {
        loop {
            if let Some(end) = self.buffer.iter().position(|byte| *byte == b'\n') {
                let mut line: Vec<u8> = self.buffer.drain(..=end).collect();
                line.truncate(line.trim_ascii_end().len());
                return Ok(line);
            }

            if self.buffer.len() > MAX_HEAD_BYTES {
                return Err(invalid("a line in the response is too long"));
            }
            fill(self.stream, self.buffer).await?;
        }
    }
}

/// Appends at least one more byte to the buffer.
async fn fill(stream: &mut (impl AsyncRead + Unpin), buffer: &mut Vec<u8>) -> Result<()> {
    match stream.read_buf(buffer).await? {
        0 => Err(Error::new(
            ErrorKind::UnexpectedEof,
            "the connection was closed before the response was complete",
        )),
        _ => Ok(()),
    }
}

fn invalid(message: &str) -> Error {
    Error::new(ErrorKind::InvalidData, message)
}

#[cfg(test)]
mod tests {
    use super::*;
    use tokio::io::duplex;

    /// What the server does with the connection after its response.
    enum Server {
        StaysOpen,
        Closes,
    }

    /// Reads a response with these bytes. Returns its status, the beginning of its body, and
    /// whether the connection is reusable.
    async fn exchange(
        bytes: &[u8],
        limit: usize,
        afterwards: Server,
    ) -> Result<(u16, Vec<u8>, bool)> {
        let (client, mut server) = duplex(1 << 20);
        server.write_all(bytes).await.expect("room");
        if let Server::Closes = afterwards {
            drop(server);
        }

        let mut response = send(client, b"POST / HTTP/1.1\r\n\r\n", b"").await?;
        let mut excerpt = Vec::new();
        let is_complete = response.read_body(limit, &mut excerpt, 8).await?;

        let status = response.head.status;
        let is_reusable = response.into_reusable(is_complete).is_some();
        Ok((status, excerpt, is_reusable))
    }

    #[tokio::test]
    async fn body_ends_where_the_head_says() {
        let cases: [(&[u8], u16, &[u8], bool); 7] = [
            (b"HTTP/1.1 204 No Content\r\n\r\n", 204, b"", true),
            (
                b"HTTP/1.1 200 OK\r\nContent-Length: 2\r\n\r\nok",
                200,
                b"ok",
                true,
            ),
            (
                b"HTTP/1.1 200 OK\r\nConnection: close\r\nContent-Length: 2\r\n\r\nok",
                200,
                b"ok",
                false,
            ),
            (
                b"HTTP/1.1 100 Continue\r\n\r\n\
                  HTTP/1.1 503 No\r\nTransfer-Encoding: chunked\r\n\r\n\
                  2;x=y\r\nno\r\n1\r\n!\r\n0\r\nA: b\r\n\r\n",
                503,
                b"no!",
                true,
            ),
            (
                b"HTTP/1.1 200 OK\r\nContent-Length: 99999999999\r\n\r\n\
                  much more than is looked at",
                200,
                b"much mor",
                false,
            ),
            (
                b"HTTP/1.1 200 OK\r\nContent-Length: 2\r\n\r\nok and more",
                200,
                b"ok",
                false,
            ),
            (b"HTTP/1.1 101 Switching Protocols\r\n\r\n", 101, b"", false),
        ];

        for (bytes, status, beginning, reusable) in cases {
            let outcome = exchange(bytes, 20, Server::StaysOpen)
                .await
                .expect("a response");
            assert_eq!(
                outcome,
                (status, beginning.to_vec(), reusable),
                "{}",
                String::from_utf8_lossy(bytes)
            );
        }

        let old = exchange(b"HTTP/1.0 200 OK\r\n\r\nto the end", 99, Server::Closes)
            .await
            .expect("a response");
        assert_eq!(old, (200, b"to the e".to_vec(), false));
    }

    #[tokio::test]
    async fn incomplete_or_non_http_response_is_an_error() {
        for bytes in [
            &b""[..],
            b"HTTP/1.1 200 OK\r\nConte",
            b"HTTP/1.1 200 OK\r\nContent-Length: 9\r\n\r\nhalf",
            b"HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\nx\r\n",
            b"SSH-2.0-x\r\n",
        ] {
            assert!(
                exchange(bytes, 99, Server::Closes).await.is_err(),
                "{}",
                String::from_utf8_lossy(bytes)
            );
        }
    }

    #[tokio::test]
    async fn status_is_final_even_if_the_headers_are_broken() {
        let many = [
            &b"HTTP/1.1 200 OK\r\n"[..],
            &b"X: y\r\n".repeat(MAX_HEADERS + 1),
            b"\r\n",
        ]
        .concat();
        let endless = [&b"HTTP/1.1 200 OK\r\nX: "[..], &[b'y'; MAX_HEAD_BYTES]].concat();
        let odd = b"HTTP/1.1 200 OK\r\nX y z\r\n\r\n".to_vec();
        for bytes in [many, endless, odd] {
            assert_eq!(
                exchange(&bytes, 99, Server::StaysOpen)
                    .await
                    .expect("a status"),
                (200, Vec::new(), false)
            );
        }

        let folded = b"HTTP/1.1 200 OK\r\nX: a\r\n b\r\nContent-Length: 0\r\n\r\n";
        assert_eq!(
            exchange(folded, 99, Server::StaysOpen)
                .await
                .expect("a response"),
            (200, Vec::new(), true)
        );

        let low = b"HTTP/1.1 099 Odd\r\nContent-Length: 0\r\n\r\n";
        assert_eq!(
            exchange(low, 99, Server::StaysOpen)
                .await
                .expect("a response")
                .0,
            99
        );
    }

    #[tokio::test]
    async fn connection_is_not_reused_after_a_handler_has_crashed() {
        let bytes = b"HTTP/1.1 500 Internal Server Error\r\nContent-Length: 2\r\n\r\nno";

        let result = exchange(bytes, 2, Server::StaysOpen).await;

        assert_eq!(result.expect("a response"), (500, b"no".to_vec(), false));
    }

    #[tokio::test]
    async fn connection_is_not_reused_after_an_ambiguous_body() {
        for head in [
            "200 OK\r\nContent-Length: 2\r\nContent-Length: 7",
            "200 OK\r\nContent-Length: +2",
            "200 OK\r\nContent-Length: 2, 7",
            "200 OK\r\nTransfer-Encoding: gzip\r\nContent-Length: 2",
            "200 OK\r\nContent-Length: 2\r\nConnection: keep-alive\r\nConnection: close",
            "204 No Content\r\nContent-Length: 38",
            "304 Not Modified\r\nTransfer-Encoding: chunked",
        ] {
            let bytes = format!("HTTP/1.1 {head}\r\n\r\nok");
            let (_, _, reusable) = exchange(bytes.as_bytes(), 2, Server::StaysOpen)
                .await
                .expect(head);
            assert!(!reusable, "{head}");
        }

        let chunked = "HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n";
        let both = format!("{chunked}Content-Length: 500\r\n\r\n2\r\nok\r\n0\r\n\r\n");
        assert_eq!(
            exchange(both.as_bytes(), 99, Server::StaysOpen)
                .await
                .expect("a response"),
            (200, b"ok".to_vec(), false)
        );

        for body in ["+2\r\nok\r\n0\r\n\r\n", "2\r\nokGARBAGE\r\n0\r\n\r\n"] {
            assert!(
                exchange(
                    format!("{chunked}\r\n{body}").as_bytes(),
                    99,
                    Server::StaysOpen
                )
                .await
                .is_err(),
                "{body}"
            );
        }

        let twice = "HTTP/1.1 200 OK\r\nContent-Length: 2\r\nContent-Length: 2\r\n\r\nok";
        let (_, _, reusable) = exchange(twice.as_bytes(), 99, Server::StaysOpen)
            .await
            .expect("a response");
        assert!(reusable, "equal repeated lengths are not ambiguous");
    }

    #[tokio::test]
    async fn response_to_head_has_no_body_despite_its_length() {
        let (client, mut server) = duplex(1 << 10);
        server
            .write_all(b"HTTP/1.1 200 OK\r\nContent-Length: 9\r\n\r\n")
            .await
            .expect("room");

        let mut response = send(client, b"HEAD / HTTP/1.1\r\n\r\n", b"")
            .await
            .expect("a response");

        assert!(
            response
                .read_body(99, &mut Vec::new(), 9)
                .await
                .expect("no body")
        );
        assert!(response.into_reusable(true).is_some());
    }

    #[tokio::test]
    async fn early_response_is_read_and_its_connection_not_reused() {
        // The buffer is too small for the head, so that sending blocks.
        let (client, mut server) = duplex(8);
        let server_task = tokio::spawn(async move {
            server
                .write_all(b"HTTP/1.1 413 Too Large\r\nContent-Length: 0\r\n\r\n")
                .await
                .expect("read");
            server
        });

        let mut response = send(client, b"POST / HTTP/1.1\r\n\r\n", &[b'x'; 1 << 20])
            .await
            .expect("a response");
        let whole = response
            .read_body(99, &mut Vec::new(), 9)
            .await
            .expect("no body");

        assert_eq!(response.head.status, 413);
        assert!(response.into_reusable(whole).is_none());
        drop(server_task.await);
    }
}
