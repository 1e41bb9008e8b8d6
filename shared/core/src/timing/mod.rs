//! Clocks, days and timestamps.

pub mod clock;
pub mod day;
pub mod timestamp;
