//! Reads the event stream of the subscribe service: messages and comments, in order.

mod instant;
mod link;
mod message;
mod parser;
mod reader;

pub use hooks_subscribe_api::{Comment, MissedEvents};
pub use instant::SleepAwareInstant;
pub use link::{ConnectionEnd, StreamConnection, StreamPart};
pub use message::{Message, MessageBody};
// Only `dev` parses a stream by itself.
#[cfg(unix)]
pub use parser::{Frame, Parser};
pub use reader::{Connected, ReaderOptions, StreamItem, StreamQueue, reconnect_delay};
