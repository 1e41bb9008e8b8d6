//! Stores the results of attempts, tracks the health of receivers, and reports failures.

pub mod batching;
pub mod health;
pub mod recorder;
pub mod totals;
pub mod watchdog;
