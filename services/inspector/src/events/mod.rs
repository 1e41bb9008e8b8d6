//! Stored events: selecting, searching, following and replaying them.

pub mod api;
pub mod bulk_replay;
pub mod feed;
pub mod listeners;
pub mod search;
pub mod selection;
pub mod store;
pub mod undelivered;

pub use selection::{EventFilter, EventPage, SCAN_LIMIT};
pub(crate) use selection::{list, neighbour};
