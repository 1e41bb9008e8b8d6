//! Runs a JavaScript function that changes a request, in a child process that cannot open files or
//! sockets.

// Parts of `error` and `protocol` are used only with a child process, and Windows never starts one.
#![cfg_attr(windows, allow(dead_code))]

#[cfg(unix)]
mod child;
#[cfg(unix)]
mod engine;
mod error;
#[cfg(unix)]
mod payload;
#[cfg_attr(windows, path = "no_process.rs")]
mod process;
mod protocol;
mod result;
mod runner;
#[cfg(unix)]
mod sandbox;
mod webhook;

#[cfg(unix)]
pub use child::run_if_child;
pub use error::{Error, ErrorKind, ScriptError};
#[cfg(unix)]
pub use process::use_executable;
pub use result::{ChangedParts, Outcome, TransformedRequest};
pub use runner::{MAX_CHILDREN, Runner, ScriptRun};
pub use webhook::ScriptInput;

use std::time::Duration;

/// The maximum size of a script, which is compiled anew for every event.
pub const MAX_SCRIPT_BYTES: usize = 64 << 10;
/// The maximum size of a body that a script receives (after decompression) or returns.
pub const MAX_BODY_BYTES: usize = 1 << 20;
/// The processor time that a script may use for one event. Waiting for the processor doesn't count.
pub const TIME_LIMIT: Duration = Duration::from_secs(1);
/// The memory that a script may use for one event. Parsed JSON needs up to about 30 times the size
/// of its text.
const MAX_MEMORY_BYTES: usize = 64 << 20;
