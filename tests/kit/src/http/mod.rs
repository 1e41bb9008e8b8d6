//! HTTP/1.1 as raw bytes. A client library would normalize what a test wants to check.

mod form;
mod head;
mod raw;
mod wire;

pub use form::{csrf_token, post_form};
pub use head::Head;
pub(crate) use head::{allows_body, has_header};
pub use raw::{Body, RawConnection, RawResponse, exchange, get, request};
pub(crate) use wire::{Wire, dechunk};
