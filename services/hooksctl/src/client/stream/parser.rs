//! Parses the event stream format: bytes in, frames out.

use std::collections::VecDeque;

/// The maximum length of a line. The server sends large events by reference, far below this limit.
const MAX_LINE_BYTES: usize = 16 << 20;

/// One part of a stream.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Frame {
    Message {
        id: Option<i64>,
        event: String,
        data: String,
    },
    /// The text after the colon and one space.
    Comment(String),
}

/// A line exceeds [`MAX_LINE_BYTES`], so the response can't be an event stream.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("a line of the stream is longer than {MAX_LINE_BYTES} bytes")]
pub struct LineTooLong;

/// An incremental parser for server-sent events.
#[derive(Debug, Default)]
pub struct Parser {
    /// The bytes since the last line break.
    line: Vec<u8>,
    // The fields of the message that is not complete yet.
    id: Option<i64>,
    event: String,
    data: Option<String>,
    /// Complete frames that the caller has not taken yet.
    ready: VecDeque<Frame>,
    last_id: Option<String>,
}

impl Parser {
    /// Accepts bytes as they arrive. They can be cut anywhere.
    pub fn feed(&mut self, mut bytes: &[u8]) -> Result<(), LineTooLong> {
        while let Some(end) = bytes.iter().position(|byte| *byte == b'\n') {
            self.line.extend_from_slice(&bytes[..end]);
            bytes = &bytes[end + 1..];
            let line = std::mem::take(&mut self.line);
            self.parse_line(line.strip_suffix(b"\r").unwrap_or(&line));
        }

        self.line.extend_from_slice(bytes);
        if self.line.len() > MAX_LINE_BYTES {
            Err(LineTooLong)
        } else {
            Ok(())
        }
    }

    /// The next complete frame.
    pub fn next_frame(&mut self) -> Option<Frame> {
        self.ready.pop_front()
    }

    /// The newest `id`, even if no message followed it. It is text, because the ids in the
    /// inspector's stream are not numbers.
    pub fn last_id(&self) -> Option<&str> {
        self.last_id.as_deref()
    }

    fn parse_line(&mut self, line: &[u8]) {
        if line.is_empty() {
            return self.dispatch();
        }

        let text = String::from_utf8_lossy(line);
        let (field, value) = text.split_once(':').unwrap_or((&text, ""));
        let value = value.strip_prefix(' ').unwrap_or(value);

        match field {
            // A comment can come in the middle of a message. It is returned immediately, not after
            // the message.
            "" => self.ready.push_back(Frame::Comment(value.to_owned())),
            "id" => {
                self.id = value.parse().ok();
                self.last_id = Some(value.to_owned());
            }
            "event" => value.clone_into(&mut self.event),
            "data" => match &mut self.data {
                None => self.data = Some(value.to_owned()),
                Some(data) => {
                    data.push('\n');
                    data.push_str(value);
                }
            },
            _ => {}
        }
    }

    /// Ends the current message. A message without data is dropped.
    fn dispatch(&mut self) {
        let id = self.id.take();
        let event = std::mem::take(&mut self.event);
        if let Some(data) = self.data.take() {
            self.ready.push_back(Frame::Message { id, event, data });
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn frames(pieces: &[&[u8]]) -> Vec<Frame> {
        let mut parser = Parser::default();
        for piece in pieces {
            parser.feed(piece).expect("short lines");
        }
        std::iter::from_fn(|| parser.next_frame()).collect()
    }

    fn message(id: Option<i64>, data: &str) -> Frame {
        Frame::Message {
            id,
            event: "a".to_owned(),
            data: data.to_owned(),
        }
    }

    #[test]
    fn frames_are_complete_wherever_the_bytes_are_cut() {
        // The format allows an empty line after a comment.
        let stream =
            b"id:7\nevent:a\ndata:{\"x\":1}\n\n: old\n\n: new\nevent: a\r\ndata: y\r\n\r\n";
        let comment = |text: &str| Frame::Comment(text.to_owned());
        let expected = vec![
            message(Some(7), "{\"x\":1}"),
            comment("old"),
            comment("new"),
            message(None, "y"),
        ];

        assert_eq!(frames(&[stream]), expected);
        for cut in 0..stream.len() {
            assert_eq!(
                frames(&[&stream[..cut], &stream[cut..]]),
                expected,
                "cut at {cut}"
            );
        }
    }

    #[test]
    fn id_without_data_is_dropped() {
        assert_eq!(
            frames(&[b"id:9\n\nevent:a\ndata:x\n\n"]),
            vec![message(None, "x")]
        );
        assert_eq!(frames(&[b"id:9"]), vec![]);
    }

    #[test]
    fn endless_line_is_an_error() {
        let mut parser = Parser::default();
        let megabyte = vec![b'x'; 1 << 20];

        let outcome = (0..20).try_for_each(|_| parser.feed(&megabyte));

        assert_eq!(outcome, Err(LineTooLong));
    }
}
