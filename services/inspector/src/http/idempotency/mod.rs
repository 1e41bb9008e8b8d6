//! Makes a request that arrives twice act once, and gives both the same response
//! (docs/design/console.md#forms-act-once).
//!
//! A client of the API names its request with the header `Idempotency-Key`, and a page names each
//! of its forms with a hidden field.

mod claim;
pub(super) mod form;
pub(super) mod header;
mod store;

pub use store::STATEMENTS;
