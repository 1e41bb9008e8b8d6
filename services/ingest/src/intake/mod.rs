//! Code shared by all three ways in which events enter the log: webhooks, publishing and recovery.

mod malformed;
pub mod request;
pub mod response;
pub mod span;
pub mod state;
