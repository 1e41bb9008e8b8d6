//! Subscriptions whose receiver has an outage.

use super::rig::{LONG_WAIT, Rig, claim_up_to, record, success};
use super::window::wait_for;
use hooks_testkit::receiver::{Receiver, Script};

pub const DELIVERIES: &str = "select string_agg(
        concat_ws(' ', state, attempts, cycle_attempts), ', ' order by sequence)
    from deliveries";

/// Lets one more event fail once with this response.
async fn fail_event(rig: &Rig, receiver: &Receiver, response: Script, attempts: i32) {
    receiver.respond("/", response);
    rig.events(1).await;
    let recorded = "select count(*) from attempts";
    rig.db.wait_for(recorded, &attempts.to_string()).await;
    wait_for(rig, &format!("consecutive_failures = {attempts}")).await;
}

/// Three events fail: the first long ago, and the third with `Retry-After`. After an outage of
/// this length, a fourth succeeds. Returns when the worker has handled that.
pub async fn end_outage_after(length: &str) -> Rig {
    let rig = Rig::new().await;
    let receiver = Receiver::start().await;
    rig.subscribe("one", &receiver.url("/")).await;
    let worker = rig.worker(LONG_WAIT).await;

    fail_event(&rig, &receiver, Script::status(500), 1).await;
    rig.run("update attempts set started_at = now() - interval '1 hour'")
        .await;
    fail_event(&rig, &receiver, Script::status(502), 2).await;
    let busy = Script::status(503).header("Retry-After", "900");
    fail_event(&rig, &receiver, busy, 3).await;

    let age =
        format!("update subscription_cursors set failing_since = now() - interval '{length}'");
    rig.run(&age).await;
    receiver.respond("/", Script::status(200));
    rig.events(1).await;
    wait_for(&rig, "failing_since is null").await;

    // A worker that stops has written all it knows. The next one sends what is due.
    worker.stop().await;
    let connection = rig.connection().await;
    for claim in claim_up_to(&connection, 10).await {
        record(&connection, success(&claim)).await;
    }
    rig
}
