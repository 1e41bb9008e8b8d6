//! Clocks, days, durations and timestamps.

pub mod backoff;
pub mod clock;
pub mod day;
pub mod duration;
pub mod period;
pub mod timestamp;
