//! Reads a worker's readiness.

use super::rig::Worker;
use hooks_testkit::{TIMEOUT, until};

pub const QUARANTINED: &str =
    "select count(*) from subscription_cursors where quarantine_error is not null";
pub const DELIVERED: &str = "select count(*) from deliveries where state = 'delivered'";

pub fn is_ready(worker: &Worker) -> bool {
    worker.0.runtime.readiness.is_ready()
}

pub async fn until_ready(worker: &Worker) {
    until(TIMEOUT, "a ready worker", async || is_ready(worker)).await;
}
