//! A client that sends exactly the bytes it is given.

use std::io;
use std::net::SocketAddr;
use std::time::Duration;

use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpStream;
use tokio::time::timeout;

use super::{Head, Wire, allows_body, dechunk, has_header};
use crate::TIMEOUT;

/// How long the body of a response may take. A streamed body can be many steps of work, which a
/// busy machine slows down by any factor.
const BODY_TIMEOUT: Duration = TIMEOUT.saturating_mul(5);

/// A response as received.
#[derive(Debug, Clone)]
pub struct RawResponse {
    /// The status code.
    pub status: u16,
    /// Status line and headers.
    pub head: Head,
    /// The body, decoded from its chunks.
    pub body: Vec<u8>,
    /// The chunks of a chunked body, as the server split them.
    pub chunks: Vec<Vec<u8>>,
    /// False if the connection ended before the body was complete. A body without a length ends
    /// with the connection; it is incomplete if the connection was reset.
    pub complete: bool,
}

impl RawResponse {
    fn without_body(head: Head) -> Self {
        let status = head.word(1).parse().unwrap_or(0);
        Self {
            status,
            head,
            body: Vec::new(),
            chunks: Vec::new(),
            complete: true,
        }
    }

    /// The first value of a header.
    pub fn header(&self, name: &str) -> Option<&str> {
        self.head.header(name)
    }

    /// The sequence number that ingest has given the event. Panics if there is none.
    pub fn sequence(&self) -> i64 {
        let Some(text) = self.header("x-hooks-sequence") else {
            panic!(
                "no X-Hooks-Sequence: {} {}",
                self.head.start_line,
                self.text()
            );
        };
        text.parse().expect("a sequence number")
    }

    /// The body as text. Invalid UTF-8 is replaced.
    pub fn text(&self) -> String {
        String::from_utf8_lossy(&self.body).into_owned()
    }

    /// Parses the body as JSON; panics if it is not JSON.
    pub fn json(&self) -> serde_json::Value {
        serde_json::from_slice(&self.body)
            .unwrap_or_else(|error| panic!("{error} in: {}", self.text()))
    }
}

/// Whether a response has a body. The response to a HEAD request has none, but its headers do not
/// show this.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Body {
    /// The headers describe the body.
    Declared,
    /// There is no body, whatever the headers say.
    None,
}

/// A connection that sends raw bytes and reads any number of responses.
#[derive(Debug)]
pub struct RawConnection {
    wire: Wire<TcpStream>,
}

impl RawConnection {
    /// Connects; panics if that fails.
    pub async fn connect(address: SocketAddr) -> Self {
        Self::try_connect(address)
            .await
            .unwrap_or_else(|error| panic!("connect to {address}: {error}"))
    }

    /// Connects without panicking.
    ///
    /// # Errors
    /// If the connection cannot be opened.
    pub async fn try_connect(address: SocketAddr) -> io::Result<Self> {
        let stream = TcpStream::connect(address).await?;
        stream.set_nodelay(true)?;
        Ok(Self {
            wire: Wire::new(stream),
        })
    }

    /// Sends exactly these bytes.
    ///
    /// # Errors
    /// If the peer has closed or reset the connection.
    pub async fn send(&mut self, bytes: &[u8]) -> io::Result<()> {
        self.wire.stream.write_all(bytes).await
    }

    /// Closes the sending side. Responses can still be read.
    ///
    /// # Errors
    /// If the connection is already broken.
    pub async fn finish(&mut self) -> io::Result<()> {
        self.wire.stream.shutdown().await
    }

    /// Reads one response, which can be an interim one (1xx).
    ///
    /// # Errors
    /// As [`Self::recv_within`]. The head has [`TIMEOUT`], and the body several times as long.
    pub async fn recv(&mut self) -> io::Result<RawResponse> {
        let mut response = RawResponse::without_body(self.recv_head(TIMEOUT).await?);
        timeout(BODY_TIMEOUT, self.read_body(&mut response))
            .await
            .map_err(|_| timed_out("complete body", BODY_TIMEOUT))?;
        Ok(response)
    }

    /// Reads one response.
    ///
    /// # Errors
    /// If the connection ends before the head is complete, and with `TimedOut` after `deadline`.
    pub async fn recv_within(&mut self, deadline: Duration, body: Body) -> io::Result<RawResponse> {
        timeout(deadline, self.read_response(body))
            .await
            .map_err(|_| timed_out("complete response", deadline))?
    }

    /// Reads only the head of a response, for streams.
    ///
    /// # Errors
    /// As [`Self::recv_within`].
    pub async fn recv_head(&mut self, deadline: Duration) -> io::Result<Head> {
        timeout(deadline, self.read_head())
            .await
            .map_err(|_| timed_out("head", deadline))?
    }

    /// Reads one chunk of the body after [`Self::recv_head`]. An empty chunk is the end of the
    /// body.
    ///
    /// # Errors
    /// If the connection ends first, and with `InvalidData` if the chunk is malformed.
    pub async fn recv_chunk(&mut self) -> io::Result<Vec<u8>> {
        self.wire.chunk().await
    }

    /// True if the peer closes or resets the connection within `deadline` without sending more
    /// data.
    pub async fn closed_within(&mut self, deadline: Duration) -> bool {
        matches!(
            timeout(deadline, self.wire.fill()).await,
            Ok(Ok(0) | Err(_))
        )
    }

    /// Resets the connection instead of closing it.
    pub fn reset(self) {
        // A close with a linger time of zero sends a reset.
        let _ = socket2::SockRef::from(&self.wire.stream).set_linger(Some(Duration::ZERO));
    }

    /// The local address, which the server sees as the client's.
    pub fn local_addr(&self) -> SocketAddr {
        self.wire
            .stream
            .local_addr()
            .expect("a connected socket has an address")
    }

    async fn read_head(&mut self) -> io::Result<Head> {
        let raw = self.wire.until(b"\r\n\r\n").await?;
        raw.map(Head::parse).ok_or_else(|| {
            io::Error::new(
                io::ErrorKind::ConnectionAborted,
                "closed without a response",
            )
        })
    }

    /// Reads the body after [`Self::recv_head`]. At the deadline, returns the part that has
    /// arrived.
    pub(crate) async fn recv_body(&mut self, head: Head, deadline: Duration) -> RawResponse {
        let mut response = RawResponse::without_body(head);
        let result = timeout(deadline, self.read_body(&mut response)).await;
        if result.is_err() {
            response.complete = false;
        }
        response
    }

    async fn read_response(&mut self, body: Body) -> io::Result<RawResponse> {
        let mut response = RawResponse::without_body(self.read_head().await?);
        if body == Body::Declared {
            self.read_body(&mut response).await;
        }
        Ok(response)
    }

    async fn read_body(&mut self, response: &mut RawResponse) {
        if !allows_body(response.status) {
            return;
        }

        if response.head.is_chunked() {
            response.complete = dechunk(&mut self.wire, &mut response.chunks).await.is_ok();
            response.body = response.chunks.concat();
        } else if let Some(length) = response.head.content_length() {
            match self.wire.exactly(length).await {
                Ok(body) => response.body = body,
                Err(_) => {
                    response.body = self.wire.take_buffered();
                    response.complete = false;
                }
            }
        } else {
            response.body = self.wire.take_buffered();
            let result = self.wire.stream.read_to_end(&mut response.body).await;
            response.complete = result.is_ok();
        }
    }
}

fn timed_out(what: &str, deadline: Duration) -> io::Error {
    io::Error::new(
        io::ErrorKind::TimedOut,
        format!("no {what} within {deadline:?}"),
    )
}

/// Sends `bytes` on a new connection and reads one response; panics if none arrives.
pub async fn exchange(address: SocketAddr, bytes: &[u8]) -> RawResponse {
    let mut connection = RawConnection::connect(address).await;

    // A server may reject a request before it has read all of it. The write then fails, but the
    // response still counts.
    let sent = connection.send(bytes).await;
    connection
        .recv()
        .await
        .unwrap_or_else(|error| panic!("no response from {address}: {error} (sending: {sent:?})"))
}

/// Sends a GET request on a new connection; panics if no response arrives.
pub async fn get(address: SocketAddr, path: &str, headers: &[(&str, &str)]) -> RawResponse {
    exchange(address, &request("GET", path, headers, b"")).await
}

/// Builds the bytes of a request. Adds `Host` if it is missing, and also `Content-Length` if there
/// is a body or the method is POST, PUT or PATCH.
pub fn request(method: &str, path: &str, headers: &[(&str, &str)], body: &[u8]) -> Vec<u8> {
    let mut bytes = format!("{method} {path} HTTP/1.1\r\n").into_bytes();
    if !has_header(headers, "host") {
        bytes.extend_from_slice(b"Host: localhost\r\n");
    }
    for (name, value) in headers {
        bytes.extend_from_slice(format!("{name}: {value}\r\n").as_bytes());
    }

    let has_body = !body.is_empty() || ["POST", "PUT", "PATCH"].contains(&method);
    let has_framing =
        has_header(headers, "content-length") || has_header(headers, "transfer-encoding");
    if has_body && !has_framing {
        bytes.extend_from_slice(format!("Content-Length: {}\r\n", body.len()).as_bytes());
    }

    bytes.extend_from_slice(b"\r\n");
    bytes.extend_from_slice(body);
    bytes
}
