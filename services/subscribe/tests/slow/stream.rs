//! The content of streams: exact bytes, order, comments, and the transition from log to ring.

use crate::support::log::lines_about;
use crate::support::{Setup, TestApp, fresh_event, now, sequences, sequences_until, signed_event};
use hooks_subscribe::app::Dependencies;
use hooks_testkit::events::NewEvent;
use hooks_testkit::sse::SseItem;
use hooks_testkit::{TIMEOUT, until};
use std::time::{Duration, Instant};

#[tokio::test(flavor = "multi_thread")]
async fn many_skipped_events_are_reported_in_one_comment() {
    let relay = TestApp::start().await;
    let stale = NewEvent {
        body: vec![b's'; 1_000],
        ..signed_event(Some(now() - time::Duration::hours(1)))
    };
    for _ in 0..1_500 {
        relay.writer.append_quietly(&stale).await;
    }
    relay.writer.append_quietly(&fresh_event()).await;

    let mut stream = relay.listen("/subscribe/render?since=10").await;
    assert_eq!(
        sequences_until(&mut stream, "skipped 1490 stale events 11..1500").await,
        [1501]
    );
    until(TIMEOUT, "the skips to be counted", async || {
        relay
            .metric("hooks_subscribe_skipped_total{source=\"render\"}")
            .await
            == 1490.0
    })
    .await;
}

fn comments_after_first_message(items: &[SseItem]) -> usize {
    let is_comment = |item: &&SseItem| matches!(item, SseItem::Comment(_));
    items
        .iter()
        .skip_while(is_comment)
        .filter(is_comment)
        .count()
}

#[tokio::test(flavor = "multi_thread")]
async fn busy_stream_gets_keepalives() {
    let relay = TestApp::start().await;
    let started = Instant::now();
    let mut stream = relay.listen("/subscribe/render").await;
    assert_eq!(stream.head().header("x-hooks-keepalive"), Some("0.3"));

    let mut order = Vec::new();
    while comments_after_first_message(&order) < 3 {
        // At the default interval, three keepalives would take 45 s.
        assert!(
            started.elapsed().as_secs() < 20,
            "no three keepalives after a message: {order:?}"
        );
        // Append before each read, so that the stream is never idle.
        relay.writer.append(&fresh_event()).await;
        order.push(stream.next(TIMEOUT).await);
    }

    assert!(started.elapsed() >= Duration::from_millis(900), "{order:?}");
}

#[tokio::test(flavor = "multi_thread")]
async fn comments_come_after_the_messages_of_the_initial_backfill() {
    // Longer than a slow read, which would cause a keepalive too.
    let settings = "subscribe: {keepalive: 5s, stall_timeout: 60s}\n";
    let relay = Setup {
        settings,
        ..Setup::default()
    }
    .start()
    .await;
    let stale = signed_event(Some(now() - time::Duration::hours(1)));
    for event in [&stale, &fresh_event(), &stale, &fresh_event(), &stale] {
        relay.writer.append_quietly(event).await;
    }

    let mut stream = relay.listen("/subscribe/render?since=0").await;
    let items = stream.collect_until_comment("keepalive", TIMEOUT).await;

    let shown: Vec<String> = items
        .iter()
        .map(|item| match item {
            SseItem::Message(message) => message.sequence().to_string(),
            SseItem::Comment(text) => text.clone(),
        })
        .collect();
    assert_eq!(
        shown,
        ["2", "4", "skipped 3 stale events 1..5", "keepalive"]
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn ring_is_dropped_after_the_last_listener_and_rebuilt() {
    let dependencies = Dependencies {
        ring_idle: Duration::from_millis(200),
        ..Dependencies::default()
    };
    let relay = Setup {
        dependencies,
        ..Setup::default()
    }
    .start()
    .await;
    relay.writer.append_quietly(&fresh_event()).await;

    let ring = "hooks_subscribe_ring_bytes{source=\"render\"}";
    for expected in 1..=3 {
        let mut stream = relay.listen("/subscribe/render?since=0").await;
        assert_eq!(
            sequences(&mut stream, expected).await,
            (1..=expected as i64).collect::<Vec<_>>()
        );
        relay.wait_metric(ring, |bytes| bytes > 0.0).await;

        drop(stream);
        relay.wait_metric(ring, |bytes| bytes == 0.0).await;
        relay.writer.append(&fresh_event()).await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn polling_delivers_events_without_listen() {
    let setup = Setup {
        settings: "listen_database_url: \"off\"\nsubscribe: {keepalive: 300ms, stall_timeout: 2s}\n",
        ..Setup::default()
    };
    let relay = setup.start().await;
    let mut stream = relay.listen("/subscribe/render").await;

    for expected in 1..=5 {
        relay.writer.append_quietly(&fresh_event()).await;
        assert_eq!(sequences(&mut stream, 1).await, [expected]);
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn streams_continue_after_a_failover_loses_events() {
    let relay = Setup {
        sources: &["failover"],
        ..Setup::default()
    }
    .start()
    .await;
    let event = || NewEvent {
        source: "failover",
        ..fresh_event()
    };

    let mut stream = relay.listen("/subscribe/failover").await;
    for expected in 1..=5 {
        relay.writer.append(&event()).await;
        assert_eq!(sequences(&mut stream, 1).await, [expected]);
    }

    // The promoted standby has only the first three events.
    relay
        .db
        .execute("delete from events where sequence > 3", &[])
        .await;
    relay
        .db
        .execute(
            "update source_heads set last_sequence = 3 where source = 'failover'",
            &[],
        )
        .await;
    until(TIMEOUT, "the shorter log to be noticed", async || {
        !lines_about("now", "3").is_empty()
    })
    .await;

    let mut ahead = relay.listen("/subscribe/failover?since=5").await;
    assert_eq!(
        ahead.next(TIMEOUT).await,
        SseItem::Comment("ahead of log".to_owned())
    );
    let mut fresh = relay.listen("/subscribe/failover?since=0").await;
    assert_eq!(sequences(&mut fresh, 3).await, [1, 2, 3]);

    // After a failover ingest raises the heads before it assigns the next sequence.
    relay
        .db
        .execute(
            "update source_heads set last_sequence = 1000003 where source = 'failover'",
            &[],
        )
        .await;
    relay.writer.append(&event()).await;
    for stream in [&mut stream, &mut ahead, &mut fresh] {
        assert_eq!(sequences(stream, 1).await, [1_000_004]);
    }
}
