//! What a service reports about itself: health, metrics, logs and traces. Also the supervision of
//! its tasks, on which its health depends.

pub mod gauge;
pub mod log_limit;
pub mod logging;
pub mod metrics;
pub mod readiness;
pub mod span_export;
pub mod tasks;
