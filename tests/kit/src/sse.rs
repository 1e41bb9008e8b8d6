//! An SSE client that exposes frames, comments and chunk boundaries.

use std::collections::VecDeque;
use std::io;
use std::net::SocketAddr;
use std::time::{Duration, Instant};

use tokio::time::timeout_at;

use crate::TIMEOUT;
use crate::http::{Head, RawConnection, RawResponse, request};

/// One message of a stream.
#[derive(Debug, Clone, PartialEq)]
pub struct Message {
    /// The value of the `id:` line.
    pub id: Option<String>,
    /// The value of the `event:` line.
    pub event: Option<String>,
    /// The values of the `data:` lines, joined by line feeds.
    pub data: String,
    /// The frame as sent, including the empty line.
    pub raw: Vec<u8>,
    /// True if one HTTP chunk contained exactly this frame.
    pub alone_in_chunk: bool,
}

impl Message {
    /// Parses the data as JSON; panics if it is not JSON.
    pub fn json(&self) -> serde_json::Value {
        serde_json::from_str(&self.data).unwrap_or_else(|error| panic!("{error} in: {}", self.data))
    }

    /// Parses the id as a sequence number; panics if it is not a number.
    pub fn sequence(&self) -> i64 {
        self.id
            .as_deref()
            .and_then(|id| id.parse().ok())
            .unwrap_or_else(|| panic!("no numeric id: {self:?}"))
    }
}

/// One part of a stream.
#[derive(Debug, Clone, PartialEq)]
pub enum SseItem {
    /// A frame with data.
    Message(Message),
    /// The text of a comment line, without the colon and the space after it.
    Comment(String),
}

/// How a stream ended.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum StreamEnd {
    /// The server sent the last chunk. An EventSource reconnects after it; the original client
    /// exits with 0.
    Clean,
    /// The connection ended in the middle of the body.
    Cut,
}

/// The result of [`Stream::try_next`].
#[derive(Debug, Clone, PartialEq)]
pub enum ReadOutcome {
    /// The next item.
    Item(SseItem),
    /// The end of the stream. Later calls return it again.
    End(StreamEnd),
    /// Nothing arrived before the deadline. A later call can still return an item.
    Nothing,
}

/// An open event stream. It reads from the socket only while a method waits, so a test can play a
/// stuck reader by calling none.
#[derive(Debug)]
pub struct Stream {
    connection: RawConnection,
    /// The status line and headers.
    head: Head,
    /// The bytes after the last complete item.
    partial: Vec<u8>,
    /// Complete items that the test has not read yet.
    ready: VecDeque<SseItem>,
    end: Option<StreamEnd>,
}

impl Stream {
    /// Opens the stream at `path` with `Authorization: Bearer <token>`; panics with the response if
    /// it is not 200.
    pub async fn open(address: SocketAddr, path: &str, token: &str) -> Self {
        let bearer = format!("Bearer {token}");
        let result = Self::connect(address, path, &[("Authorization", &bearer)]).await;
        result.unwrap_or_else(|response| {
            panic!(
                "no stream at {path}: {} {}",
                response.status,
                response.text()
            )
        })
    }

    /// Opens the stream at `path` with `headers`.
    ///
    /// # Errors
    /// Returns the response if its status is not 200.
    pub async fn connect(
        address: SocketAddr,
        path: &str,
        headers: &[(&str, &str)],
    ) -> Result<Self, RawResponse> {
        let get = request("GET", path, headers, b"");
        let mut connection = RawConnection::connect(address).await;
        connection
            .send(&get)
            .await
            .unwrap_or_else(|error| panic!("ask for {path}: {error}"));

        let head = connection
            .recv_head(TIMEOUT)
            .await
            .unwrap_or_else(|error| panic!("get {path}: {error}"));
        if head.word(1) != "200" {
            return Err(connection.recv_body(head, TIMEOUT).await);
        }
        assert!(
            head.is_chunked(),
            "an event stream comes in chunks, this one does not: {head:?}"
        );

        Ok(Self {
            connection,
            head,
            partial: Vec::new(),
            ready: VecDeque::new(),
            end: None,
        })
    }

    /// The head of the response.
    pub fn head(&self) -> &Head {
        &self.head
    }

    /// The next item; panics at the deadline or the end.
    pub async fn next(&mut self, deadline: Duration) -> SseItem {
        match self.try_next(deadline).await {
            ReadOutcome::Item(item) => item,
            other => {
                panic!(
                    "waited {deadline:?} for the stream's next item, got {other:?}; {}",
                    self.describe_partial_frame()
                )
            }
        }
    }

    /// The next message, skipping comments; panics at the deadline or the end.
    pub async fn next_message(&mut self, deadline: Duration) -> Message {
        let mut messages = self.collect_until(1, deadline).await;
        messages.pop().expect("one message was waited for")
    }

    /// The next `n` messages, skipping comments; panics at the deadline or the end.
    pub async fn collect_until(&mut self, n: usize, deadline: Duration) -> Vec<Message> {
        let time_limit = Instant::now() + deadline;
        let mut messages = Vec::new();

        while messages.len() < n {
            let time_left = time_limit.saturating_duration_since(Instant::now());
            match self.try_next(time_left).await {
                ReadOutcome::Item(SseItem::Message(message)) => messages.push(message),
                ReadOutcome::Item(SseItem::Comment(_)) => {}
                other => {
                    let ids: Vec<_> = messages
                        .iter()
                        .map(|message| message.id.as_deref())
                        .collect();
                    panic!(
                        "waited {deadline:?} for {n} messages, got {ids:?}, then {other:?}; {}",
                        self.describe_partial_frame()
                    )
                }
            }
        }
        messages
    }

    /// Everything up to and including the first comment that contains `text`; panics at the
    /// deadline or the end.
    pub async fn collect_until_comment(&mut self, text: &str, deadline: Duration) -> Vec<SseItem> {
        let time_limit = Instant::now() + deadline;
        let mut items = Vec::new();

        loop {
            let time_left = time_limit.saturating_duration_since(Instant::now());
            match self.try_next(time_left).await {
                ReadOutcome::Item(item) => {
                    let is_match =
                        matches!(&item, SseItem::Comment(comment) if comment.contains(text));
                    items.push(item);
                    if is_match {
                        return items;
                    }
                }
                other => panic!(
                    "waited {deadline:?} for a comment {text:?}, got {items:?}, then {other:?}"
                ),
            }
        }
    }

    /// Reads to the end of the stream and returns the items before it. Panics at the deadline.
    pub async fn to_end(&mut self, deadline: Duration) -> (Vec<SseItem>, StreamEnd) {
        let time_limit = Instant::now() + deadline;
        let mut items = Vec::new();

        loop {
            let time_left = time_limit.saturating_duration_since(Instant::now());
            match self.try_next(time_left).await {
                ReadOutcome::Item(item) => items.push(item),
                ReadOutcome::End(end) => return (items, end),
                ReadOutcome::Nothing => {
                    panic!("waited {deadline:?} for the end of the stream, got {items:?}")
                }
            }
        }
    }

    /// The next item, the end, or nothing within `deadline`.
    pub async fn try_next(&mut self, deadline: Duration) -> ReadOutcome {
        let time_limit = tokio::time::Instant::now() + deadline;
        loop {
            if let Some(item) = self.ready.pop_front() {
                return ReadOutcome::Item(item);
            }
            if let Some(end) = self.end {
                return ReadOutcome::End(end);
            }

            match timeout_at(time_limit, self.connection.recv_chunk()).await {
                Err(_) => return ReadOutcome::Nothing,
                Ok(Ok(chunk)) if chunk.is_empty() => self.end = Some(StreamEnd::Clean),
                Ok(Ok(chunk)) => self.feed(&chunk),
                Ok(Err(error)) if error.kind() == io::ErrorKind::InvalidData => panic!("{error}"),
                Ok(Err(_)) => self.end = Some(StreamEnd::Cut),
            }
        }
    }

    /// Appends a chunk to the buffer and moves all complete frames to `ready`.
    fn feed(&mut self, chunk: &[u8]) {
        let starts_frame = self.partial.is_empty();
        self.partial.extend_from_slice(chunk);

        while let Some(length) = first_item_length(&self.partial) {
            let rest = self.partial.split_off(length);
            let raw = std::mem::replace(&mut self.partial, rest);
            let alone_in_chunk = starts_frame && raw.len() == chunk.len();
            self.ready.push_back(parse(raw, alone_in_chunk));
        }
    }

    fn describe_partial_frame(&self) -> String {
        format!(
            "unfinished frame: {:?}",
            String::from_utf8_lossy(&self.partial)
        )
    }
}

/// The length of the first complete item. A comment is one line; a message ends with an empty line.
/// Panics at an empty line anywhere else, because some clients read it as an empty message.
fn first_item_length(bytes: &[u8]) -> Option<usize> {
    assert!(
        !bytes.starts_with(b"\n"),
        "an empty line ends no message: {:?}",
        String::from_utf8_lossy(bytes)
    );

    let end: &[u8] = if bytes.starts_with(b":") {
        b"\n"
    } else {
        b"\n\n"
    };
    bytes
        .windows(end.len())
        .position(|part| part == end)
        .map(|at| at + end.len())
}

/// Parses one item by the rules of the EventSource standard.
fn parse(raw: Vec<u8>, alone_in_chunk: bool) -> SseItem {
    let text = String::from_utf8_lossy(&raw).into_owned();
    if let Some(comment) = text.strip_prefix(':') {
        let comment = comment.trim_end_matches('\n');
        return SseItem::Comment(comment.strip_prefix(' ').unwrap_or(comment).to_owned());
    }

    let mut id = None;
    let mut event = None;
    let mut data = Vec::new();
    for line in text.lines().filter(|line| !line.is_empty()) {
        let (field, value) = line.split_once(':').unwrap_or((line, ""));
        let value = value.strip_prefix(' ').unwrap_or(value);
        match field {
            "id" => id = Some(value.to_owned()),
            "event" => event = Some(value.to_owned()),
            "data" => data.push(value),
            _ => {}
        }
    }

    SseItem::Message(Message {
        id,
        event,
        data: data.join("\n"),
        raw,
        alone_in_chunk,
    })
}
