//! Replaces `process.rs` on Windows, for which there is no sandbox
//! (docs/design/codebase.md#platforms).

use super::ScriptError;
use super::protocol::JobOutput;
use std::io;

/// A stand-in for the child process. It has no values, because `spawn` always fails.
#[derive(Debug)]
pub enum Process {}

impl Process {
    pub fn spawn() -> io::Result<Self> {
        Err(io::Error::new(
            io::ErrorKind::Unsupported,
            "they do not run on Windows; use hooksctl in Docker Compose or in WSL",
        ))
    }

    pub async fn start(self, _job: &[u8]) -> io::Result<Self> {
        match self {}
    }

    pub async fn finish(self) -> Result<(Self, JobOutput), ScriptError> {
        match self {}
    }
}
