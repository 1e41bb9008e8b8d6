//! Clocks, days, periods and timestamps.

pub mod clock;
pub mod day;
pub mod period;
pub mod timestamp;
