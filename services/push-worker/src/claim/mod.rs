//! Finds due deliveries, claims them under a lease, and starts their attempts. Begin with
//! `claimer.rs`.

pub mod batch;
pub mod cache;
pub mod claimer;
pub mod filtering;
pub mod isolation;
pub mod plan;
pub mod scan;
pub mod sessions;
pub mod start;
pub mod status;
