#![doc = include_str!("../README.md")]

mod destination;
mod draft;
mod forwarded;
pub mod handler_error;
mod overrides;
mod plan;
pub mod probe;
pub mod script;
mod signing;
mod sub_path;

pub use destination::explain_destination;
pub use draft::{Draft, FinishError, Script, USER_AGENT};
pub use forwarded::forwarded_headers;
pub use plan::{OutgoingEvent, RequestPlan, SendReason};
pub use signing::{Signing, apply_signature, hooks_signature};
pub use sub_path::UnsafePath;
