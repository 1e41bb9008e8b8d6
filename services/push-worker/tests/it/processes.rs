//! Conformance: several workers, and workers that die, stop or stall
//! (services/push-worker/README.md, "Conformance").

use crate::support::processes::{faulty, real_worker};
use crate::support::rig::{Rig, SOURCE};
use hooks_push_api::settings::NewSubscription;
use hooks_testkit::config::ConfigFile;
use hooks_testkit::gate::Gate;
use hooks_testkit::process::Signal;
use hooks_testkit::receiver::{Receiver, Script};
use hooks_testkit::{TIMEOUT, until};
use std::collections::BTreeSet;

#[tokio::test]
async fn event_is_sent_again_if_the_worker_dies_before_recording() {
    let rig = Rig::new().await;
    let receiver = Receiver::start().await;
    let gate = Gate::closed();
    receiver.respond_in_turn(
        "/",
        [Script::status(200).after(gate.clone()), Script::status(200)],
    );
    let subscription = rig.subscribe("one", &receiver.url("/")).await;
    rig.events(1).await;

    let file = ConfigFile::write(&rig.yaml(""));
    let first = real_worker(&file).start_ready(TIMEOUT).await;
    until(TIMEOUT, "the request to be open", async || {
        gate.waiting() == 1
    })
    .await;

    first.signal(Signal::Kill);
    first.wait_exit(TIMEOUT).await;
    let id = rig.delivery_for(&subscription).await.expect("a delivery");
    assert_eq!(rig.delivery(&id).await.counts(), ("processing", 0, 0));

    rig.advance(61.0).await;
    let second = real_worker(&file).start_ready(TIMEOUT).await;
    let (_, row) = rig.settled(&subscription, "delivered", 1).await;
    assert_eq!(row.counts(), ("delivered", 1, 1));
    assert_eq!(rig.numbers(&id).await, vec![1]);

    let ids: Vec<_> = receiver
        .requests()
        .iter()
        .map(|r| r.header("X-Hooks-Event-Id").map(str::to_owned))
        .collect();
    assert_eq!(ids.len(), 2);
    assert!(ids[0].is_some() && ids[0] == ids[1], "{ids:?}");
    second.signal(Signal::Term);
    assert!(second.wait_exit(TIMEOUT).await.success());
}

/// The frozen worker gets a 410, which would fail the delivery.
#[tokio::test]
async fn frozen_worker_is_replaced_and_cannot_overwrite_the_result() {
    let rig = Rig::new().await;
    let receiver = Receiver::start().await;
    let gate = Gate::closed();
    receiver.respond_in_turn(
        "/",
        [Script::status(410).after(gate.clone()), Script::status(200)],
    );
    let subscription = rig.subscribe("one", &receiver.url("/")).await;
    rig.events(1).await;

    let file = ConfigFile::write(&rig.yaml(""));
    let frozen = real_worker(&file).start_ready(TIMEOUT).await;
    until(TIMEOUT, "the request to be open", async || {
        gate.waiting() == 1
    })
    .await;
    frozen.signal(Signal::Stop);

    rig.advance(61.0).await;
    let _successor = real_worker(&file).start_ready(TIMEOUT).await;
    let (id, _) = rig.settled(&subscription, "delivered", 1).await;

    gate.open();
    frozen.signal(Signal::Cont);
    let late_attempts = "select count(*) from attempts where late";
    rig.db.wait_for(late_attempts, "1").await;

    assert_eq!(rig.delivery(&id).await.counts(), ("delivered", 2, 1));
    let state = "select state from subscription_cursors";
    rig.db.wait_for(state, "active").await;
}

#[tokio::test]
async fn sigterm_finishes_open_requests_and_returns_unsent_claims() {
    let rig = Rig::new().await;
    let receiver = Receiver::start().await;
    let gate = Gate::closed();
    receiver.respond("/", Script::status(200).after(gate.clone()));
    for n in 0..5 {
        rig.subscribe(&format!("fast {n}"), &receiver.url("/"))
            .await;
    }
    for n in 0..20 {
        rig.subscribe(&format!("slow {n}"), &format!("http://{n}.slow/"))
            .await;
    }
    rig.events(1).await;

    let file = ConfigFile::write(&rig.yaml("concurrency: 100"));
    let worker = faulty(&file, "unsent").start_ready(TIMEOUT).await;
    until(TIMEOUT, "5 open requests and 20 more claims", async || {
        gate.waiting() == 5 && rig.count("processing").await == 25
    })
    .await;

    worker.signal(Signal::Term);
    until(TIMEOUT, "20 claims to be returned", async || {
        rig.count("pending").await == 20
    })
    .await;
    assert_eq!(rig.count("processing").await, 5);
    gate.open();
    assert!(worker.wait_exit(TIMEOUT).await.success());
    assert_eq!(rig.count("delivered").await, 5);
    assert_eq!(rig.count("pending").await, 20);

    let attempts: i64 = rig
        .db
        .query_one("select count(*) from attempts", &[])
        .await
        .get(0);
    assert_eq!(attempts, 5);
    assert_eq!(receiver.requests().len(), 5);
}

#[tokio::test]
async fn ordered_subscription_receives_events_in_order_from_four_workers() {
    let rig = Rig::new().await;
    let receiver = Receiver::start().await;
    receiver.respond_with("/", |request| {
        let sequence: u64 = request
            .header("X-Hooks-Sequence")
            .and_then(|s| s.parse().ok())
            .unwrap_or(0);
        let attempt: u64 = request
            .header("X-Hooks-Attempt")
            .and_then(|a| a.parse().ok())
            .unwrap_or(0);

        // Every third event fails once, and event 20 fails for good.
        let fails = (sequence.is_multiple_of(3) && attempt == 1) || sequence == 20;
        Script::status(if fails { 500 } else { 200 })
    });

    let mut new = NewSubscription::new("one", SOURCE, &receiver.url("/"));
    new.settings.ordered = true;
    new.settings.retry = Some(serde_json::json!({"schedule": ["10ms", "10ms"]}));
    rig.subscribe_with(new).await;
    rig.many_events(40).await;

    let mut workers = Vec::new();
    for _ in 0..4 {
        workers.push(rig.worker("").await);
    }
    until(TIMEOUT, "39 delivered and one given up", async || {
        let seen = (rig.count("delivered").await, rig.count("failed").await);
        if seen == (39, 1) { Ok(()) } else { Err(seen) }
    })
    .await;
    for worker in workers {
        worker.stop().await;
    }

    assert_eq!(receiver.peak_in_flight(), 1);

    let sequences: Vec<u64> = receiver
        .requests()
        .iter()
        .map(|r| {
            r.header("X-Hooks-Sequence")
                .and_then(|s| s.parse().ok())
                .expect("a sequence")
        })
        .collect();
    assert!(sequences.is_sorted(), "{sequences:?}");
    assert_eq!(sequences.iter().collect::<BTreeSet<_>>().len(), 40);
    assert_eq!(
        sequences.iter().filter(|s| **s == 20).count(),
        3,
        "all attempts before the next event"
    );
}
