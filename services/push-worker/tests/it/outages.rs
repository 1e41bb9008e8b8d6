//! What the end of a receiver's outage does to waiting retries. The model checks it with keys and
//! `debounce`.

use crate::support::outages::{DELIVERIES, end_outage_after};
use crate::support::window::wait_for;

#[tokio::test]
async fn short_outage_gives_its_own_failures_one_extra_try() {
    let rig = end_outage_after("3 minutes").await;

    let states: String = rig.db.query_one(DELIVERIES, &[]).await.get(0);
    assert!(
        states.starts_with("pending 1 1, delivered 2 1, pending 1 "),
        "{states}"
    );

    let respects_retry_after = "select next_attempt_at > now() + interval '10 minutes'
        from deliveries where sequence = 3";
    rig.db.wait_for(respects_retry_after, "true").await;
    // The clock for the lag does not start again.
    wait_for(&rig, "outage_ended_at is null").await;
}
