//! Watches the raw bytes of one request on their way to actix, to keep a copy of its *head* (the
//! request line and headers) and to find where the request ends.
//!
//! The tap accepts all framing that actix accepts. After invalid framing it takes no more bytes, so
//! actix responds with 400 or the request times out.

/// The maximum size of a head that is copied. It is above actix's own limit of 128 KiB.
const MAX_HEAD_BYTES: usize = 160 * 1024;
/// Room for an ordinary head, so that it is not copied as it grows.
const TYPICAL_HEAD_BYTES: usize = 1024;
/// The maximum number of headers in a request. actix rejects more with 431.
pub const MAX_HEADERS: usize = 96;

#[derive(Debug)]
enum TapState {
    /// Inside a head. Contains the bytes received so far.
    Head(Vec<u8>),
    /// Inside a body of known length. Contains the number of bytes left.
    Body(u64),
    Chunked(ChunkPosition),
    Complete,
    /// The head is too long to find its end. Contains its beginning.
    Overlong(Vec<u8>),
    /// The framing is invalid, so the request has no end.
    Invalid,
}

/// The position within a chunked body (RFC 9112, section 7.1).
#[derive(Debug)]
enum ChunkPosition {
    /// The line with the chunk size. `is_past_digits` is true after the last digit.
    Size {
        value: u64,
        has_digit: bool,
        is_past_digits: bool,
    },
    /// A chunk's data. Contains the number of bytes left.
    Data(u64),
    /// The line break after a chunk's data.
    DataEnd,
    /// The trailer lines. `is_line_empty` is true until the current line has a character.
    Trailer { is_line_empty: bool },
}

/// Watches the bytes of one request on their way to actix.
#[derive(Debug)]
pub(super) struct HeadTap {
    state: TapState,
    head: Option<Vec<u8>>,
    /// How many bytes of the head have arrived.
    pub(super) head_bytes: usize,
    /// Whether the head announces a chunked body.
    pub(super) is_chunked: bool,
    /// How many chunks of the body have arrived.
    pub(super) chunks: usize,
}

impl Default for HeadTap {
    fn default() -> Self {
        Self {
            state: TapState::Head(Vec::new()),
            head: None,
            head_bytes: 0,
            is_chunked: false,
            chunks: 0,
        }
    }
}

impl HeadTap {
    /// Processes the next bytes of the connection. Returns how many of them belong to the request.
    pub(super) fn feed(&mut self, bytes: &[u8]) -> usize {
        let mut rest = bytes;
        while !rest.is_empty() {
            let consumed = match &mut self.state {
                TapState::Head(_) => {
                    let consumed = self.feed_head(rest);
                    self.head_bytes += consumed;
                    consumed
                }
                TapState::Body(remaining) => {
                    let consumed = (*remaining).min(rest.len() as u64) as usize;
                    *remaining -= consumed as u64;
                    if *remaining == 0 {
                        self.state = TapState::Complete;
                    }
                    consumed
                }
                TapState::Chunked(_) => self.feed_chunked(rest),
                TapState::Complete | TapState::Overlong(_) | TapState::Invalid => break,
            };
            rest = &rest[consumed..];
        }
        bytes.len() - rest.len()
    }

    /// Takes the head, once it is complete.
    pub(super) fn take(&mut self) -> Option<Vec<u8>> {
        self.head.take()
    }

    /// As much of the head as has arrived. actix can reject a head before its end.
    pub(super) fn head_so_far(&self) -> &[u8] {
        match &self.state {
            TapState::Head(head) | TapState::Overlong(head) => head,
            _ => self.head.as_deref().unwrap_or_default(),
        }
    }

    pub(super) fn is_complete(&self) -> bool {
        matches!(self.state, TapState::Complete)
    }

    pub(super) fn is_in_body(&self) -> bool {
        matches!(self.state, TapState::Body(_) | TapState::Chunked(_))
    }

    /// Whether the framing is invalid, so that the end of the request cannot be found.
    pub(super) fn is_invalid(&self) -> bool {
        matches!(self.state, TapState::Overlong(_) | TapState::Invalid)
    }

    /// Collects bytes up to the end of the head. Returns how many it has consumed.
    fn feed_head(&mut self, bytes: &[u8]) -> usize {
        let TapState::Head(head) = &mut self.state else {
            return 0;
        };

        let mut consumed = 0;
        if head.is_empty() {
            // Skip empty lines before the request line.
            consumed = bytes
                .iter()
                .take_while(|byte| matches!(byte, b'\r' | b'\n'))
                .count();
        }

        head.reserve(bytes.len().min(TYPICAL_HEAD_BYTES));
        for line in bytes[consumed..].split_inclusive(|byte| *byte == b'\n') {
            consumed += line.len();
            if head.len() + line.len() > MAX_HEAD_BYTES {
                self.state = TapState::Overlong(std::mem::take(head));
                return consumed;
            }

            head.extend_from_slice(line);
            if head.ends_with(b"\n\r\n") || head.ends_with(b"\n\n") {
                let head = std::mem::take(head);
                self.state = state_after_head(&head).unwrap_or(TapState::Invalid);
                self.is_chunked = matches!(self.state, TapState::Chunked(_));
                self.head = Some(head);
                return consumed;
            }
        }
        consumed
    }

    /// Skips a chunk's data, or one byte of framing. Returns how many bytes it has consumed.
    fn feed_chunked(&mut self, bytes: &[u8]) -> usize {
        let TapState::Chunked(chunk) = &mut self.state else {
            return 0;
        };

        if let ChunkPosition::Data(remaining) = chunk {
            let consumed = (*remaining).min(bytes.len() as u64) as usize;
            *remaining -= consumed as u64;
            if *remaining == 0 {
                *chunk = ChunkPosition::DataEnd;
                self.chunks += 1;
            }
            return consumed;
        }

        match chunk.advance(bytes[0]) {
            ChunkTransition::Stay => {}
            ChunkTransition::Next(next) => *chunk = next,
            ChunkTransition::End => self.state = TapState::Complete,
            ChunkTransition::Invalid => self.state = TapState::Invalid,
        }
        1
    }
}

/// What one byte of framing does to the position in a chunked body.
enum ChunkTransition {
    Stay,
    Next(ChunkPosition),
    End,
    Invalid,
}

impl ChunkPosition {
    const START: ChunkPosition = ChunkPosition::Size {
        value: 0,
        has_digit: false,
        is_past_digits: false,
    };

    fn advance(&mut self, byte: u8) -> ChunkTransition {
        match self {
            ChunkPosition::Size {
                value,
                has_digit,
                is_past_digits,
            } => match byte {
                b'\n' if !*has_digit => ChunkTransition::Invalid,
                b'\n' if *value == 0 => ChunkTransition::Next(ChunkPosition::Trailer {
                    is_line_empty: true,
                }),
                b'\n' => ChunkTransition::Next(ChunkPosition::Data(*value)),
                _ if *is_past_digits => ChunkTransition::Stay,
                b';' | b'\r' | b' ' | b'\t' => {
                    *is_past_digits = true;
                    ChunkTransition::Stay
                }
                _ => match (byte as char).to_digit(16) {
                    Some(digit) if *value <= u64::MAX / 16 => {
                        *value = *value * 16 + u64::from(digit);
                        *has_digit = true;
                        ChunkTransition::Stay
                    }
                    _ => ChunkTransition::Invalid,
                },
            },
            ChunkPosition::DataEnd => match byte {
                b'\r' => ChunkTransition::Stay,
                b'\n' => ChunkTransition::Next(ChunkPosition::START),
                _ => ChunkTransition::Invalid,
            },
            ChunkPosition::Trailer { is_line_empty } => match byte {
                b'\n' if *is_line_empty => ChunkTransition::End,
                b'\n' => ChunkTransition::Next(ChunkPosition::Trailer {
                    is_line_empty: true,
                }),
                b'\r' => ChunkTransition::Stay,
                _ => {
                    *is_line_empty = false;
                    ChunkTransition::Stay
                }
            },
            ChunkPosition::Data(_) => ChunkTransition::Invalid,
        }
    }
}

/// The state after a complete head. `None` if the framing is ambiguous or unsupported.
fn state_after_head(head: &[u8]) -> Option<TapState> {
    let mut headers = [httparse::EMPTY_HEADER; MAX_HEADERS];
    let mut request = httparse::Request::new(&mut headers);
    if !request.parse(head).ok()?.is_complete() {
        return None;
    }

    let mut length: Option<u64> = None;
    let mut is_chunked = false;
    for header in request.headers.iter() {
        if header.name.eq_ignore_ascii_case("content-length") {
            let text = std::str::from_utf8(header.value).ok()?.trim();
            let value: u64 = text.parse().ok()?;
            if length.is_some_and(|earlier| earlier != value) {
                return None;
            }
            length = Some(value);
        } else if header.name.eq_ignore_ascii_case("transfer-encoding") {
            let coding = header.value.trim_ascii();
            is_chunked = coding.eq_ignore_ascii_case(b"chunked");
            let is_supported = is_chunked || coding.eq_ignore_ascii_case(b"identity");
            // HTTP/1.0 has no chunks.
            if request.version != Some(1) || !is_supported {
                return None;
            }
        }
    }

    if is_chunked && length.is_some() {
        return None;
    }
    if is_chunked {
        return Some(TapState::Chunked(ChunkPosition::START));
    }

    if let Some(length) = length
        && length > 0
    {
        return Some(TapState::Body(length));
    }
    if request.method == Some("CONNECT") {
        // actix treats all that follows as the body.
        return Some(TapState::Body(u64::MAX));
    }
    Some(TapState::Complete)
}

#[cfg(test)]
mod tests {
    use super::*;

    const GET: &[u8] = b"GET /a HTTP/1.1\r\nHost: x\r\n\r\n";
    const POST: &[u8] = b"POST /b HTTP/1.1\r\nContent-Length: 5\r\n\r\n";
    const CHUNKED: &[u8] = b"POST /c HTTP/1.1\r\ntransfer-encoding: Chunked\r\n\r\n";
    const CHUNKS: &[u8] = b"00000000000000000005;ext=\"1\"\r\nhello\r\n\
        0A\r\n0123456789\r\n\
        0\r\nTrailer: GET / HTTP/1.1\r\n\r\n";

    /// Feeds the parts to taps, `step` bytes at a time, and returns the heads that they find.
    fn extract_heads(parts: &[&[u8]], step: usize) -> Vec<Vec<u8>> {
        let mut tap = HeadTap::default();
        let mut heads = Vec::new();

        for mut piece in parts.concat().chunks(step) {
            while !piece.is_empty() && !tap.is_invalid() {
                piece = &piece[tap.feed(piece)..];
                heads.extend(tap.take());
                if tap.is_complete() {
                    tap = HeadTap::default();
                }
            }
        }
        heads
    }

    #[test]
    fn heads_are_extracted_however_the_bytes_are_split() {
        for step in [1, 2, 3, 7, 64, 10_000] {
            let heads = extract_heads(
                &[GET, POST, b"GET /", GET, CHUNKED, CHUNKS, b"\r\n", GET],
                step,
            );
            assert_eq!(
                heads,
                [GET, POST, GET, CHUNKED, GET].map(<[u8]>::to_vec),
                "step {step}"
            );
        }
    }

    #[test]
    fn body_that_looks_like_a_request_is_skipped() {
        let fake = b"POST /d HTTP/1.1\r\nContent-Length: 28\r\n\r\n";
        assert_eq!(
            extract_heads(&[fake, GET, POST, b"abcde"], 4),
            [&fake[..], POST].map(<[u8]>::to_vec)
        );
    }

    #[test]
    fn ambiguous_framing_stops_the_tap() {
        for bad in [
            &b"POST / HTTP/1.1\r\nContent-Length: 5\r\nContent-Length: 6\r\n\r\n"[..],
            b"POST / HTTP/1.1\r\nContent-Length: 5\r\nTransfer-Encoding: chunked\r\n\r\n",
            b"POST / HTTP/1.1\r\nTransfer-Encoding: gzip, chunked\r\n\r\n",
            b"GET / HTTP/1.0\r\nTransfer-Encoding: chunked\r\n\r\n",
            b"CONNECT a:1 HTTP/1.1\r\n\r\n",
        ] {
            assert_eq!(extract_heads(&[bad, GET], 5), [bad.to_vec()]);
        }
        assert_eq!(
            extract_heads(&[CHUNKED, b"xyz\r\n", GET], 5),
            [CHUNKED.to_vec()]
        );
    }

    #[test]
    fn endless_head_stops_the_tap() {
        let mut tap = HeadTap::default();
        tap.feed(b"GET / HTTP/1.1\r\nX: ");
        for _ in 0..100 {
            tap.feed(&[b'a'; 4096]);
        }

        assert!(tap.is_invalid());
    }
}
