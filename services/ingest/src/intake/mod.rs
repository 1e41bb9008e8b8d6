//! Code shared by all four ways in which events enter the log: webhooks, publishing, outboxes and
//! recovery.

mod malformed;
pub mod request;
pub mod response;
pub mod span;
pub mod state;
