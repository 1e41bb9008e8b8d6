//! Limits how much a worker claims and sends at the same time.

pub mod script_queue;
pub mod slots;
pub mod window;
