//! What a service reports about itself: health, metrics, logs and traces.

pub mod admin;
pub mod gauge;
pub mod log_limit;
pub mod logging;

#[cfg(feature = "spans")]
pub mod spans;
