//! The status of the whole relay: its API, and the task that samples the numbers for its plots.

pub mod api;
pub mod sampler;
pub mod store;
