//! What a service reports about itself: health, metrics, logs and traces.

pub mod gauge;
pub mod log_limit;
pub mod logging;
pub mod metrics;
pub mod readiness;

#[cfg(feature = "spans")]
pub mod spans;
