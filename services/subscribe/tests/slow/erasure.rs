//! Streams, lists and fetches pass over erased events, also those that are in memory. No test here
//! has LISTEN.

use crate::support::erasure::{LARGE_RING, RING_BYTES, erase, slow_listener};
use crate::support::{Setup, sequences};
use hooks_testkit::TIMEOUT;
use hooks_testkit::db::TestDb;
use hooks_testkit::proxy::Proxy;
use hooks_testkit::sse::{ReadOutcome, SseItem};
use std::time::Duration;

#[tokio::test(flavor = "multi_thread")]
async fn nothing_is_sent_from_memory_while_erasures_cannot_be_checked() {
    let db = TestDb::create().await;
    let proxy = Proxy::to_database(&db.url_for("subscribe")).await;
    let url = proxy.url(&db.url_for("subscribe"));
    let relay = Setup {
        settings: LARGE_RING,
        ..Setup::default()
    }
    .start_via(db, &url)
    .await;
    let mut stream = slow_listener(&relay).await;

    proxy.refuse().await;
    proxy.cut().await;
    erase(&relay, 31..=59).await;
    // An erasure must take effect within five seconds. No signal shows when they have passed.
    tokio::time::sleep(Duration::from_secs(5)).await;

    let mut seen = Vec::new();
    while let ReadOutcome::Item(item) = stream.try_next(Duration::from_secs(1)).await {
        if let SseItem::Message(message) = item {
            seen.push(message.sequence());
        }
    }
    assert!(seen.len() < 30, "{seen:?}");

    proxy.pass().await;
    seen.extend(sequences(&mut stream, 31 - seen.len()).await);
    assert_eq!(seen, (1..=30).chain([60]).collect::<Vec<_>>());
}

#[tokio::test(flavor = "multi_thread")]
async fn erasure_removes_only_its_own_events_from_the_waiting_replays() {
    let relay = Setup {
        settings: LARGE_RING,
        ..Setup::default()
    }
    .start()
    .await;
    let mut stream = slow_listener(&relay).await;

    // The socket may still have room for a few replays, so the last two wait behind 30 others.
    for sequence in (1..=31).chain([60]) {
        crate::support::replays::request_replay(&relay, "render", sequence).await;
    }
    relay
        .wait_metric(
            "hooks_subscribe_replays_total{source=\"render\"}",
            |replays| replays == 32.0,
        )
        .await;

    erase(&relay, 31..=59).await;
    relay.wait_metric(RING_BYTES, |bytes| bytes < 5e6).await;

    let messages = stream.collect_until(62, TIMEOUT).await;
    let replayed: Vec<_> = messages
        .iter()
        .map(|message| message.json())
        .filter(|json| json["replay"] == true)
        .map(|json| json["sequence"].clone())
        .collect();
    assert_eq!(replayed, (1..=30).chain([60]).collect::<Vec<_>>());
}
