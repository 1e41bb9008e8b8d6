//! Replays: events that are sent again to all current listeners.

use crate::support::replays::{insert_request, request_replay};
use crate::support::{Setup, TestApp, fresh_event, sequences, signed_event};
use hooks_core::service::RunningService as _;
use hooks_testkit::db::TestDb;
use hooks_testkit::events::NewEvent;
use hooks_testkit::gate::Gate;
use hooks_testkit::proxy::{At, Proxy};
use hooks_testkit::sse::SseItem;
use hooks_testkit::{TIMEOUT, until};

#[tokio::test(flavor = "multi_thread")]
async fn replay_reaches_every_listener_and_moves_no_cursor() {
    let relay = TestApp::start().await;
    for _ in 0..3 {
        relay.writer.append_quietly(&fresh_event()).await;
    }
    let mut started = relay.listen("/subscribe/render?since=0").await;
    let mut latest = relay.listen("/subscribe/render?since=latest").await;
    assert_eq!(sequences(&mut started, 3).await, [1, 2, 3]);

    request_replay(&relay, "render", 2).await;
    for stream in [&mut started, &mut latest] {
        let message = stream.next_message(TIMEOUT).await;
        assert_eq!(message.id, None);
        assert_eq!(message.event.as_deref(), Some("render"));
        let json = message.json();
        assert_eq!(json["replay"], true);
        assert_eq!(json["sequence"], 2);
        assert!(message.alone_in_chunk);
    }

    relay.writer.append(&fresh_event()).await;
    assert_eq!(sequences(&mut started, 1).await, [4]);
    assert_eq!(sequences(&mut latest, 1).await, [4]);

    // Later listeners do not get the replay.
    let mut late = relay.listen("/subscribe/render?since=3").await;
    assert_eq!(sequences(&mut late, 1).await, [4]);
    relay.writer.append(&fresh_event()).await;
    assert_eq!(sequences(&mut late, 1).await, [5]);
}

#[tokio::test(flavor = "multi_thread")]
async fn replays_arrive_in_the_order_of_their_requests() {
    let relay = TestApp::start().await;
    for _ in 0..150 {
        relay.writer.append_quietly(&fresh_event()).await;
    }
    let mut stream = relay.listen("/subscribe/render?since=latest").await;

    // No notification: polling finds the requests.
    for sequence in (1..=150).rev() {
        insert_request(&relay, "render", sequence).await;
    }
    insert_request(&relay, "nowhere", 1).await;
    insert_request(&relay, "render", 999).await;
    insert_request(&relay, "render", 7).await;

    let messages = stream.collect_until(151, TIMEOUT).await;
    let order: Vec<i64> = messages
        .iter()
        .filter_map(|message| message.json()["sequence"].as_i64())
        .collect();
    let expected: Vec<i64> = (1..=150).rev().chain([7]).collect();
    assert_eq!(order, expected);
}

#[tokio::test(flavor = "multi_thread")]
async fn replays_requested_before_startup_are_ignored() {
    let relay = TestApp::start().await;
    relay.writer.append_quietly(&fresh_event()).await;
    let TestApp {
        db,
        running,
        writer,
        ..
    } = relay;
    running.stop().await;

    db.execute("update replay_head set last_number = 1", &[])
        .await;
    db.execute(
        "insert into replay_requests (number, source, sequence, received_at)
             select 1, source, sequence, received_at from events",
        &[],
    )
    .await;
    drop(writer);

    let relay = Setup::default().start_on(db).await;
    let mut stream = relay.listen("/subscribe/render?since=latest").await;
    request_replay(&relay, "render", 1).await;

    let message = stream.next_message(TIMEOUT).await;
    assert_eq!(message.json()["replay"], true);
    until(TIMEOUT, "one replay", async || {
        relay
            .metric("hooks_subscribe_replays_total{source=\"render\"}")
            .await
            == 1.0
    })
    .await;
}

#[tokio::test(flavor = "multi_thread")]
async fn replay_waits_for_the_end_of_an_initial_backfill() {
    let db = TestDb::create().await;
    let url = db.url_for("subscribe");
    let proxy = Proxy::to_database(&url).await;
    let settings = "subscribe: {keepalive: 300ms, stall_timeout: 2s, ring_bytes: 5KiB}\n";
    let relay = Setup {
        settings,
        ..Setup::default()
    }
    .start_via(db, &proxy.url(&url))
    .await;
    for signed_hours_ago in [0, 0, 2, 0, 0] {
        let signed = crate::support::now() - time::Duration::hours(signed_hours_ago);
        let event = NewEvent {
            body: vec![b'x'; 2_000],
            ..signed_event(Some(signed))
        };
        relay.writer.append_quietly(&event).await;
    }

    let gate = Gate::closed();
    // The first events are older than the ring, so the listener looks up their day in the log.
    let held = proxy.pause_when(At::statement("event_days::DAY_AFTER"), gate.clone());
    let mut stream = relay.listen("/subscribe/render?since=0").await;
    held.wait(TIMEOUT).await;
    for _ in 0..2 {
        assert_eq!(
            stream.next(TIMEOUT).await,
            SseItem::Comment("keepalive".to_owned())
        );
    }

    request_replay(&relay, "render", 3).await;
    relay
        .wait_metric(
            "hooks_subscribe_replays_total{source=\"render\"}",
            |replays| replays == 1.0,
        )
        .await;
    gate.open();

    let mut order = Vec::new();
    while order.len() < 6 {
        match stream.next(TIMEOUT).await {
            SseItem::Message(message) => {
                order.push(message.id.unwrap_or_else(|| "replay".to_owned()))
            }
            SseItem::Comment(comment) if comment == "keepalive" => {}
            SseItem::Comment(comment) => order.push(comment),
        }
    }
    assert_eq!(
        order,
        ["1", "2", "4", "5", "skipped 1 stale events 3..3", "replay"]
    );
}
