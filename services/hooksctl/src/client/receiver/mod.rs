//! Sends requests byte for byte to one receiver, the target of `--to`.

mod address;
mod client;
mod trust;

pub use address::TargetUrl;
pub use client::{TargetClient, TargetError, TargetResponse};
pub use trust::Trust;
