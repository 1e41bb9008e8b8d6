//! Streams, lists and fetches pass over erased events, also those that are in memory. No test here
//! has LISTEN.

use crate::support::erasure::{LARGE_RING, RING_BYTES, erase, slow_listener};
use crate::support::{Setup, fresh_event, now, sequences, sequences_until, signed_event};
use hooks_testkit::TIMEOUT;

const POLLING: &str = "listen_database_url: \"off\"\nsubscribe: {keepalive: 300ms}\n";

#[tokio::test(flavor = "multi_thread")]
async fn slow_listener_gets_no_erased_event_from_the_ring() {
    let relay = Setup {
        settings: LARGE_RING,
        ..Setup::default()
    }
    .start()
    .await;
    let mut stream = slow_listener(&relay).await;

    erase(&relay, 31..=59).await;
    relay.wait_metric(RING_BYTES, |bytes| bytes < 5e6).await;

    assert_eq!(
        sequences(&mut stream, 31).await,
        (1..=30).chain([60]).collect::<Vec<_>>()
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn erased_events_are_neither_expired_nor_skipped_nor_listed() {
    let relay = Setup {
        settings: POLLING,
        ..Setup::default()
    }
    .start()
    .await;

    let fresh = fresh_event();
    let stale = signed_event(Some(now() - time::Duration::HOUR));
    for event in [&fresh, &fresh, &stale, &fresh] {
        relay.writer.append_quietly(event).await;
    }

    let mut earlier = relay.listen("/subscribe/render").await;
    assert_eq!(
        sequences_until(&mut earlier, "skipped 1 stale").await,
        [1, 2, 4]
    );
    erase(&relay, 2..=3).await;

    let mut stream = relay.listen("/subscribe/render?since=1&notices=1").await;
    assert_eq!(stream.next_message(TIMEOUT).await.json()["reason"], "start");
    assert_eq!(stream.next_message(TIMEOUT).await.json()["sequence"], 4);
    relay.writer.append_quietly(&fresh).await;
    assert_eq!(stream.next_message(TIMEOUT).await.json()["sequence"], 5);

    for query in ["", "&where=method%3DPOST"] {
        let page = relay
            .get(&format!("/subscribe/render/events?order=asc{query}"))
            .await
            .json();
        let listed: Vec<_> = page["items"]
            .as_array()
            .expect("items")
            .iter()
            .map(|e| &e["sequence"])
            .collect();
        assert_eq!(listed, [1, 4, 5]);
    }

    assert_eq!(
        relay.get("/subscribe/render/count?since=1").await.json()["count"],
        2
    );

    for (path, status) in [
        ("2", 410),
        ("2/body", 410),
        ("9", 404),
        ("9/body", 404),
        ("4/body", 200),
    ] {
        let response = relay.get(&format!("/subscribe/render/events/{path}")).await;
        assert_eq!(response.status, status, "{path}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn replay_of_an_erased_event_is_not_sent() {
    let relay = Setup {
        settings: POLLING,
        ..Setup::default()
    }
    .start()
    .await;
    for _ in 0..2 {
        relay.writer.append_quietly(&fresh_event()).await;
    }
    erase(&relay, 1..=1).await;

    let mut stream = relay.listen("/subscribe/render?since=latest").await;
    for sequence in [1, 2] {
        crate::support::replays::request_replay(&relay, "render", sequence).await;
    }

    assert_eq!(stream.next_message(TIMEOUT).await.json()["sequence"], 2);
}
