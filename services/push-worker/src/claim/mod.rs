//! Finds due deliveries, claims them under a lease, and starts their attempts.

pub mod batch;
pub mod claimer;
pub mod filtering;
