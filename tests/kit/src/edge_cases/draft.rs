//! Builds one request.

use super::EdgeCase;
use crate::sign::Headers;

/// How the request declares the length of its body.
#[derive(Debug, Clone)]
pub(super) enum Framing {
    /// `Content-Length`.
    Length,
    /// Chunks of these sizes in turn. `extension` follows the size in each size line, and `trailer`
    /// follows the last chunk.
    Chunks {
        sizes: &'static [usize],
        extension: &'static str,
        trailer: &'static str,
    },
    /// No header about a body. The request has none.
    NoBody,
}

/// One header line, with the white space before and after the value.
#[derive(Debug, Clone)]
struct HeaderLine {
    name: Vec<u8>,
    before: &'static [u8],
    value: Vec<u8>,
    after: &'static [u8],
}

/// A builder for [`EdgeCase`].
#[derive(Debug, Clone)]
pub(super) struct Draft {
    name: &'static str,
    method: &'static str,
    prefix: &'static str,
    suffix: Vec<u8>,
    version: &'static str,
    line_end: &'static str,
    lines: Vec<HeaderLine>,
    late_lines: Vec<HeaderLine>,
    framing: Framing,
    body: Vec<u8>,
    waits_for_continue: bool,
}

impl Draft {
    /// A POST request with `Host` and `Content-Length`.
    pub fn new(name: &'static str, body: impl Into<Vec<u8>>) -> Self {
        Self {
            lines: vec![line("Host", b" ", b"localhost", b"")],
            ..Self::bare(name, body)
        }
    }

    /// A POST request without `Host`: only the provider's headers and `Content-Length`.
    pub fn bare(name: &'static str, body: impl Into<Vec<u8>>) -> Self {
        Self {
            name,
            method: "POST",
            prefix: "",
            suffix: Vec::new(),
            version: "HTTP/1.1",
            line_end: "\r\n",
            lines: Vec::new(),
            late_lines: Vec::new(),
            framing: Framing::Length,
            body: body.into(),
            waits_for_continue: false,
        }
    }

    pub fn method(mut self, method: &'static str) -> Self {
        self.method = method;
        self
    }

    /// Puts scheme and host before the path.
    pub fn prefix(mut self, prefix: &'static str) -> Self {
        self.prefix = prefix;
        self
    }

    /// Appends to the source's path.
    pub fn suffix(mut self, suffix: impl Into<Vec<u8>>) -> Self {
        self.suffix = suffix.into();
        self
    }

    pub fn http_1_0(mut self) -> Self {
        self.version = "HTTP/1.0";
        self
    }

    pub fn line_end(mut self, line_end: &'static str) -> Self {
        self.line_end = line_end;
        self
    }

    /// Adds a header before the provider's headers.
    pub fn header(self, name: &str, value: impl AsRef<[u8]>) -> Self {
        self.spaced(name, b" ", value, b"")
    }

    /// Adds a header with `before` and `after` as the white space around its value.
    pub fn spaced(
        mut self,
        name: &str,
        before: &'static [u8],
        value: impl AsRef<[u8]>,
        after: &'static [u8],
    ) -> Self {
        self.lines.push(line(name, before, value.as_ref(), after));
        self
    }

    /// Adds a header after all others.
    pub fn last(mut self, name: &str, value: impl AsRef<[u8]>) -> Self {
        self.late_lines.push(line(name, b" ", value.as_ref(), b""));
        self
    }

    pub fn framing(mut self, framing: Framing) -> Self {
        self.framing = framing;
        self
    }

    pub fn chunks(self, sizes: &'static [usize]) -> Self {
        self.framing(Framing::Chunks {
            sizes,
            extension: "",
            trailer: "",
        })
    }

    /// Sends the body only after `100 Continue`.
    pub fn waits_for_continue(mut self) -> Self {
        self.waits_for_continue = true;
        self
    }

    /// Signs the request for the source at `path`, and serializes it.
    pub fn finish(self, path: &str, sign: &impl Fn(&str, &[u8]) -> Headers) -> EdgeCase {
        let target = [self.prefix.as_bytes(), path.as_bytes(), &self.suffix].concat();
        let id = format!("edge case {}", self.name);

        let mut lines = self.lines.clone();
        for (name, value) in sign(&id, &self.body) {
            lines.push(line(&name, b" ", value.as_bytes(), b""));
        }
        lines.extend(self.framing_line());
        lines.extend(self.late_lines.clone());
        let head = self.head(&target, &lines);

        EdgeCase {
            name: self.name,
            method: self.method,
            target,
            headers: lines
                .into_iter()
                .map(|line| (line.name, line.value))
                .collect(),
            framed_body: self.framed_body(),
            body: self.body,
            head,
            waits_for_continue: self.waits_for_continue,
        }
    }

    fn head(&self, target: &[u8], lines: &[HeaderLine]) -> Vec<u8> {
        let line_end = self.line_end.as_bytes();
        let mut head = [self.method.as_bytes(), target, self.version.as_bytes()].join(&b' ');
        head.extend(line_end);

        for line in lines {
            head.extend(&line.name);
            head.push(b':');
            head.extend([line.before, &line.value, line.after, line_end].concat());
        }

        head.extend(line_end);
        head
    }

    fn framing_line(&self) -> Option<HeaderLine> {
        match &self.framing {
            Framing::Length => {
                let length = self.body.len().to_string();
                Some(line("Content-Length", b" ", length.as_bytes(), b""))
            }
            Framing::Chunks { .. } => Some(line("Transfer-Encoding", b" ", b"chunked", b"")),
            Framing::NoBody => None,
        }
    }

    /// Returns the body as it is sent: in chunks, if the framing asks for them.
    fn framed_body(&self) -> Vec<u8> {
        let Framing::Chunks {
            sizes,
            extension,
            trailer,
        } = &self.framing
        else {
            return self.body.clone();
        };

        let mut framed_body = Vec::with_capacity(self.body.len());
        let mut rest = &self.body[..];
        for size in sizes.iter().cycle() {
            if rest.is_empty() {
                break;
            }
            let (chunk, after) = rest.split_at((*size).min(rest.len()));
            framed_body.extend(format!("{:x}{extension}\r\n", chunk.len()).as_bytes());
            framed_body.extend([chunk, b"\r\n"].concat());
            rest = after;
        }

        framed_body.extend(format!("0{extension}\r\n{trailer}\r\n").as_bytes());
        framed_body
    }
}

fn line(name: &str, before: &'static [u8], value: &[u8], after: &'static [u8]) -> HeaderLine {
    HeaderLine {
        name: name.into(),
        before,
        value: value.into(),
        after,
    }
}
