//! What subscribe offers to the inspector and hooksctl: its section of hooks.yaml, and the formats
//! of streams, lists and exports (docs/design/codebase.md#shared-crates).
//! `docs/reference/stream.md` specifies the formats for clients.
//!
//! ```
//! use hooks_subscribe_api::{Comment, ListQuery, Order};
//!
//! let query = ListQuery {
//!     after: Some(41),
//!     order: Some(Order::OldestFirst),
//!     ..ListQuery::default()
//! };
//! assert_eq!(serde_html_form::to_string(&query)?, "after=41&order=asc");
//! assert_eq!(Comment::parse("keepalive"), Some(Comment::Keepalive));
//! # Ok::<(), serde_html_form::ser::Error>(())
//! ```

pub mod config;
mod event;
pub mod export;
pub mod forward;
mod headers;
pub mod json_line;
mod query;
mod stream;

pub use event::{
    Body, EventCount, EventDelivery, EventDetail, EventSummary, SourceList, StreamEvent,
};
pub use headers::{HeaderList, JoinedHeaders};
pub use query::{CountQuery, ListQuery, MultiStreamQuery, Order, StreamQuery};
pub use stream::{Comment, MissedEvents, NOTICE_EVENT, Notice, NoticeReason};
