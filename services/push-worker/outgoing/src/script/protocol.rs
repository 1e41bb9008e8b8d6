//! The messages between the parent process and a child process that runs scripts. The parent sends
//! a [`ScriptJob`]. The child replies with [`Reply::Started`] and then [`Reply::Done`].
//!
//! Each message is sent as a *frame* of two parts: the message as JSON, and a body. Each part is
//! preceded by its length, a big-endian `u32`.

use super::ScriptError;
use super::error::printable;
use hooks_verify::Header;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::io;

/// The command-line argument that makes the program run as a child.
pub const CHILD_ARGUMENT: &str = "--run-scripts";
/// The maximum size of a [`HandlerResult`] as JSON. It must have room for all headers of an event.
pub const MAX_RETURNED_BYTES: usize = 256 << 10;
/// The maximum number of lines of `console.log` output, which is about two screens.
const MAX_LOG_LINES: usize = 100;
/// The maximum length of a log line. It leaves room for a small payload.
const MAX_LOG_CHARS: usize = 2_000;
/// The maximum size of each part of a reply. It leaves room for the largest body, or for all log
/// lines and a [`HandlerResult`].
pub const MAX_PART_BYTES: usize = 2 << 20;

/// A request to run a script. The frame's body is the event's body, as stored.
#[derive(Debug, Serialize, Deserialize)]
pub struct ScriptJob {
    pub script: String,
    /// The event to run the script on. Without an event, the child only checks the script.
    pub event: Option<JobEvent>,
}

/// What a child needs to know about an event besides its body.
#[derive(Debug, Serialize, Deserialize)]
pub struct JobEvent {
    /// The JSON that `prelude.js` turns into the handler's argument.
    pub webhook: String,
    /// The headers `Content-Type` and `Content-Encoding`, which say how to decode the body.
    pub format: Vec<Header>,
}

/// A message from a child to its parent.
#[derive(Debug, Serialize, Deserialize)]
pub enum Reply {
    /// The child is in its sandbox and has read the job. Any later failure is blamed on the script.
    Started,
    /// The child cannot run scripts, for this reason.
    Unavailable(String),
    /// The script has ended. The frame's body is the new body, if there is one.
    Done {
        logs: Logs,
        result: Result<HandlerResult, ScriptError>,
    },
}

/// A [`Reply::Done`] together with the body of its frame.
#[derive(Debug)]
pub struct JobOutput {
    pub logs: Logs,
    pub result: Result<HandlerResult, ScriptError>,
    pub body: Vec<u8>,
}

/// What the handler returned. A field is `None` if that part of the request is unchanged.
#[derive(Debug, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct HandlerResult {
    pub cancel: bool,
    pub method: Option<String>,
    pub url: Option<String>,
    /// All headers that the script wants, in its order and spelling. A header without a value is
    /// removed.
    pub headers: Option<Vec<(String, Option<String>)>>,
    /// The path that a Hookdeck-style script returned. It is appended to the subscription's URL.
    pub path: Option<String>,
    /// The query that a Hookdeck-style script returned, without `?`.
    pub query: Option<String>,
    pub body: Option<BodyKind>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum BodyKind {
    Text,
    Json,
}

/// Headers by their lower-case names.
pub type HeaderMap = BTreeMap<String, String>;

/// Lines from `console.log`, limited in number and length. Deserializing applies the limits again,
/// because the parent doesn't trust the child.
#[derive(Debug, Default, Serialize, Deserialize)]
#[serde(from = "Vec<String>")]
pub struct Logs(pub Vec<String>);

impl Logs {
    pub fn push(&mut self, line: &str) {
        if self.0.len() < MAX_LOG_LINES {
            self.0.push(printable(line, MAX_LOG_CHARS));
        } else if self.0.len() == MAX_LOG_LINES {
            self.0
                .push(format!("(output after {MAX_LOG_LINES} lines is omitted)"));
        }
    }
}

impl From<Vec<String>> for Logs {
    fn from(lines: Vec<String>) -> Self {
        let mut logs = Self::default();
        for line in &lines {
            logs.push(line);
        }
        logs
    }
}

/// Encodes a message and its body.
pub fn frame(message: &impl Serialize, body: &[u8]) -> io::Result<Vec<u8>> {
    let json = serde_json::to_vec(message)?;

    let mut frame = Vec::with_capacity(json.len() + body.len() + 2 * size_of::<u32>());
    for part in [&json, body] {
        let length = u32::try_from(part.len()).map_err(io::Error::other)?;
        frame.extend(length.to_be_bytes());
        frame.extend_from_slice(part);
    }
    Ok(frame)
}
