//! Sends requests byte for byte to one receiver, the target of `--to`.

mod address;
mod client;
mod trust;

pub use address::Target;
pub use client::{Client, TargetError, TargetResponse};
pub use trust::Trust;
