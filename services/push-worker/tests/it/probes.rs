//! Probes of receivers that are down. The tests move the time of the next probe instead of waiting.

use crate::support::probes::{methods, probe, set};
use crate::support::rig::{LONG_WAIT, Rig, Worker};
use crate::support::window::wait_for;
use hooks_testkit::receiver::{Receiver, Script};

#[tokio::test]
async fn one_of_three_workers_probes_and_notices_the_repair() {
    let rig = Rig::new().await;
    let receiver = Receiver::start().await;
    receiver.respond("/in", Script::close());
    let id = rig.subscribe("one", &receiver.url("/in?a=1")).await;
    rig.events(1).await;
    let workers = futures_util::future::join_all((0..3).map(|_| rig.worker(LONG_WAIT))).await;
    wait_for(&rig, "probe_at is not null").await;

    receiver.respond_in_turn("/in", [502, 405, 200].map(Script::status));
    probe(&rig).await;
    set(&rig, "probe_at = now()").await;
    assert_eq!(
        rig.settled(&id, "delivered", 2).await.1.counts(),
        ("delivered", 2, 1)
    );

    wait_for(
        &rig,
        "probe_at is null and not probe_failed and failing_since is null",
    )
    .await;
    futures_util::future::join_all(workers.into_iter().map(Worker::stop)).await;

    assert_eq!(methods(&receiver), "POST OPTIONS OPTIONS POST");
    let sent = &receiver.requests()[1];
    assert_eq!(sent.target(), "/in?a=1");
    assert_eq!(sent.body.len(), 0);
    assert_eq!(sent.header("x-hooks-signature"), None);
}
