//! Makes a probe due, and reads what the receiver got.

use super::rig::Rig;
use super::window::wait_for;
use hooks_testkit::receiver::Receiver;

pub async fn set(rig: &Rig, change: &str) {
    rig.db
        .execute(&format!("update subscription_cursors set {change}"), &[])
        .await;
}

/// Lets a worker probe now, and waits for the result. In so old an outage, the next probe is later
/// than any lease.
pub async fn probe(rig: &Rig) {
    set(
        rig,
        "probe_at = now(), failing_since = now() - interval '1 day'",
    )
    .await;
    wait_for(rig, "probe_at > now() + interval '5 minutes'").await;
}

pub fn methods(receiver: &Receiver) -> String {
    receiver
        .requests()
        .iter()
        .map(|request| request.method())
        .collect::<Vec<_>>()
        .join(" ")
}
