//! Reads the event stream of the subscribe service: messages and comments, in order.

mod connection;
mod instant;
mod message;
mod parser;
mod reader;

pub use connection::{Connected, ConnectionEnd, StreamConnection, StreamItem};
pub use hooks_subscribe_api::{Comment, MissedEvents};
pub use instant::SleepAwareInstant;
pub use message::{Message, MessageBody};
// Only `dev` parses a stream by itself.
#[cfg(unix)]
pub use parser::{Frame, Parser};
pub use reader::{CatchUp, ReaderOptions, StreamQueue, reconnect_delay};
