//! Parses PostgreSQL's protocol while the proxy forwards it.
//!
//! It finds only what the cuts need: which statement a client executes, where its messages begin and end in a piece of
//! data, and which response belongs to which request (one ReadyForQuery per simple query and per Sync). Traffic of
//! another protocol looks like one endless message.

use std::collections::HashMap;

/// How many bytes of a message are kept for parsing. Statements are shorter; long parameters are truncated.
const MAX_BODY: usize = 64 * 1024;

/// Splits a stream into messages. Each has a type byte, a length and a body.
#[derive(Debug)]
struct Splitter {
    header: Vec<u8>,
    /// False for a client's first messages, which have no type byte.
    typed: bool,
    body: Vec<u8>,
    missing: usize,
}

/// One message that ended in the current piece of data.
struct Frame {
    kind: u8,
    body: Vec<u8>,
    /// The offset of its beginning in the piece, or 0 if it began in an earlier piece.
    start: usize,
    end: usize,
}

impl Splitter {
    fn new(typed: bool) -> Self {
        Self {
            header: Vec::new(),
            typed,
            body: Vec::new(),
            missing: 0,
        }
    }

    fn header_length(&self) -> usize {
        if self.typed { 5 } else { 4 }
    }

    fn feed(&mut self, piece: &[u8]) -> Vec<Frame> {
        let mut frames = Vec::new();
        let (mut at, mut start) = (0, 0);
        while at < piece.len() {
            if self.header.len() < self.header_length() {
                if self.header.is_empty() {
                    start = at;
                }
                self.header.push(piece[at]);
                at += 1;
                if self.header.len() == self.header_length() {
                    let length = &self.header[self.header.len() - 4..];
                    let length = length
                        .iter()
                        .fold(0, |sum, &byte| sum << 8 | usize::from(byte));
                    self.missing = length.saturating_sub(4);
                }
            }
            if self.header.len() == self.header_length() {
                let taken = self.missing.min(piece.len() - at);
                let kept = taken.min(MAX_BODY.saturating_sub(self.body.len()));
                self.body.extend_from_slice(&piece[at..at + kept]);
                at += taken;
                self.missing -= taken;
                if self.missing == 0 {
                    frames.push(self.finish(start, at));
                    start = at;
                }
            }
        }
        frames
    }

    fn finish(&mut self, start: usize, end: usize) -> Frame {
        let kind = if self.typed { self.header[0] } else { 0 };
        let body = std::mem::take(&mut self.body);
        // The startup message begins with protocol version 3. Before it come only requests for encryption.
        self.typed |= body.starts_with(&[0, 3]);
        self.header.clear();
        Frame {
            kind,
            body,
            start,
            end,
        }
    }
}

/// A statement that a client executes.
#[derive(Debug, PartialEq, Eq)]
pub(super) struct Statement {
    pub sql: String,
    /// The number of its response: how many ReadyForQuery the client has received when the response is complete.
    pub response: u64,
    /// The offset at which the execution begins. The server has not seen it if it gets only the data before.
    pub before: usize,
    /// The offset at which the server has everything that it needs to execute the statement. `None` if that is in a
    /// later piece: see [`ClientSide::feed`].
    pub after: Option<usize>,
}

/// Parses the data from the client.
#[derive(Debug)]
pub(super) struct ClientSide {
    splitter: Splitter,
    prepared: HashMap<Vec<u8>, String>,
    portals: HashMap<Vec<u8>, String>,
    /// Simple queries and Syncs so far.
    requests: u64,
}

impl ClientSide {
    pub fn new() -> Self {
        let (prepared, portals) = (HashMap::new(), HashMap::new());
        Self {
            splitter: Splitter::new(false),
            prepared,
            portals,
            requests: 0,
        }
    }

    /// Returns the statements whose execution begins in `piece`, and the end of the first Sync in it. That Sync
    /// completes the statements that earlier pieces left open.
    pub fn feed(&mut self, piece: &[u8]) -> (Vec<Statement>, Option<usize>) {
        let mut statements: Vec<Statement> = Vec::new();
        let mut first_sync = None;
        for frame in self.splitter.feed(piece) {
            let mut words = frame.body.split(|&byte| byte == 0);
            let mut word = || words.next().unwrap_or_default().to_vec();
            let text = |bytes: Vec<u8>| String::from_utf8_lossy(&bytes).into_owned();
            match frame.kind {
                b'Q' => {
                    self.requests += 1;
                    let (sql, after) = (text(word()), Some(frame.end));
                    statements.push(Statement {
                        sql,
                        response: self.requests,
                        before: frame.start,
                        after,
                    });
                }
                b'P' => {
                    let name = word();
                    self.prepared.insert(name, text(word()));
                }
                b'B' => {
                    let portal = word();
                    let sql = self.prepared.get(&word()).cloned().unwrap_or_default();
                    self.portals.insert(portal, sql);
                }
                b'E' => {
                    let sql = self.portals.get(&word()).cloned().unwrap_or_default();
                    let response = self.requests + 1;
                    statements.push(Statement {
                        sql,
                        response,
                        before: frame.start,
                        after: None,
                    });
                }
                b'S' => {
                    self.requests += 1;
                    first_sync = first_sync.or(Some(frame.end));
                    let open = statements
                        .iter_mut()
                        .filter(|statement| statement.after.is_none());
                    open.for_each(|statement| statement.after = Some(frame.end));
                }
                _ => {}
            }
        }
        (statements, first_sync)
    }
}

/// Parses the data from the server.
#[derive(Debug)]
pub(super) struct ServerSide {
    splitter: Splitter,
    ready: u64,
}

impl ServerSide {
    pub fn new() -> Self {
        Self {
            splitter: Splitter::new(true),
            ready: 0,
        }
    }

    /// Returns the number and end offset of each response that ends in `piece`. The login has number 0.
    pub fn feed(&mut self, piece: &[u8]) -> Vec<(u64, usize)> {
        let mut ends = Vec::new();
        for frame in self
            .splitter
            .feed(piece)
            .iter()
            .filter(|frame| frame.kind == b'Z')
        {
            ends.push((self.ready, frame.end));
            self.ready += 1;
        }
        ends
    }

    /// Skips the response to a request for encryption. It is a single byte, not a message.
    pub fn skip(&mut self) {
        self.splitter = Splitter::new(true);
    }

    /// How many responses have arrived, not counting the login.
    pub fn responses(&self) -> u64 {
        self.ready.saturating_sub(1)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn message(kind: u8, body: &[u8]) -> Vec<u8> {
        let length = u32::try_from(body.len() + 4).expect("short");
        [&[kind][..], &length.to_be_bytes(), body].concat()
    }

    fn startup() -> Vec<u8> {
        message(0, b"\x00\x03\x00\x00user\x00x\x00\x00")[1..].to_vec()
    }

    /// A prepared COMMIT is found when it is executed, however the stream is split into pieces.
    #[test]
    fn statements_are_found_in_pieces_of_any_size() {
        let prepare = [message(b'P', b"s1\0commit\0\0\0"), message(b'S', b"")].concat();
        let execute = [
            message(b'B', b"\0s1\0\0\0"),
            message(b'E', b"\0\0\0\0\0"),
            message(b'S', b""),
        ]
        .concat();
        let simple = message(b'Q', b"select 1\0");
        let all = [startup(), prepare, simple, execute].concat();
        for size in 1..all.len() {
            let mut client = ClientSide::new();
            let found: Vec<_> = all
                .chunks(size)
                .flat_map(|piece| client.feed(piece).0)
                .collect();
            let found: Vec<_> = found
                .iter()
                .map(|statement| (statement.sql.as_str(), statement.response))
                .collect();
            assert_eq!(
                found,
                [("select 1", 2), ("commit", 3)],
                "in pieces of {size}"
            );
        }
        let mut client = ClientSide::new();
        let (found, _) = client.feed(&all);
        assert_eq!(found[1].after, Some(all.len()));
        assert_eq!(found[1].before, all.len() - 5 - 10);
    }

    #[test]
    fn other_protocols_contain_no_statements() {
        let mut client = ClientSide::new();
        let (found, _) = client.feed(b"POST / HTTP/1.1\r\nContent-Length: 3\r\n\r\nQQQ");
        assert_eq!(found, []);
    }
}
