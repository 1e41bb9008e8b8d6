#![doc = include_str!("../README.md")]

mod draft;
pub mod handler_error;
mod overrides;
mod plan;
pub mod probe;
pub mod script;
mod signing;
mod sub_path;

pub use draft::{Draft, FinishError, Script, USER_AGENT};
pub use plan::{OutgoingEvent, RequestPlan, SendReason};
pub use signing::{Signing, hooks_signature};
pub use sub_path::UnsafePath;
