//! The content of streams: exact bytes, order, comments, and the transition from log to ring.

use crate::support::{Setup, TestApp, fresh_event, now, sequences, signed_event};
use hooks_testkit::TIMEOUT;
use hooks_testkit::events::NewEvent;
use hooks_testkit::http::{RawConnection, request};
use hooks_testkit::sse::SseItem;
use std::time::{Duration, Instant};
use time::format_description::well_known::Rfc3339;

#[tokio::test(flavor = "multi_thread")]
async fn message_has_the_exact_format_in_one_chunk() {
    let relay = TestApp::start().await;
    let signed = now().replace_nanosecond(0).expect("whole seconds");
    let event = NewEvent {
        provider_id: Some("evt-0001"),
        event_type: Some("deploy_ended"),
        headers: b"webhook-id:evt-0001\nX-Tag:a\nx-tag:b\nX-Raw:\x80\n".to_vec(),
        body: br#"{"type":"deploy_ended"}"#.to_vec(),
        ..signed_event(Some(signed))
    };
    relay.writer.append_quietly(&event).await;

    let mut stream = relay.listen("/subscribe/render?since=0").await;
    let message = stream.next_message(TIMEOUT).await;

    let row = relay
        .db
        .query_one(
            "select received_at, encode(body_sha256, 'hex') as sha from events",
            &[],
        )
        .await;
    let expected = format!(
        concat!(
            "id:1\nevent:render\ndata:{{\"provider_id\":\"evt-0001\",",
            "\"provider_timestamp\":\"{}\",\"received_at\":\"{}\",",
            "\"headers\":{{\"Webhook-Id\":\"evt-0001\",\"X-Tag\":\"a, b\",\"X-Raw\":\"\\ufffd\"}},",
            "\"body\":\"eyJ0eXBlIjoiZGVwbG95X2VuZGVkIn0=\",",
            "\"body_sha256\":\"{}\",",
            "\"event_id\":\"evt_9E5F0B00000000000000000001\",\"sequence\":1,",
            "\"method\":\"POST\",\"path\":\"/ingest/render\",",
            "\"header_list\":[[\"webhook-id\",\"evt-0001\"],[\"X-Tag\",\"a\"],[\"x-tag\",\"b\"],",
            "[\"X-Raw\",{{\"base64\":\"gA==\"}}]],",
            "\"event_type\":\"deploy_ended\",\"replay\":false}}\n\n"
        ),
        signed.format(&Rfc3339).expect("a time"),
        row.get::<_, time::OffsetDateTime>("received_at")
            .format(&Rfc3339)
            .expect("a time"),
        row.get::<_, String>("sha"),
    );
    assert_eq!(String::from_utf8_lossy(&message.raw), expected);
    assert!(message.alone_in_chunk);

    let live = relay.writer.append(&fresh_event()).await;
    let message = stream.next_message(TIMEOUT).await;
    assert_eq!(message.sequence(), live);
    assert!(message.alone_in_chunk);
}

#[tokio::test(flavor = "multi_thread")]
async fn response_head_arrives_at_once_and_announces_the_keepalive() {
    let relay = Setup {
        settings: "subscribe: {keepalive: 5m, stall_timeout: 10m}\n",
        ..Setup::default()
    }
    .start()
    .await;

    // No event and no keepalive is due, so the head has to come alone.
    let listening = tokio::time::timeout(TIMEOUT, relay.listen("/subscribe/render"));
    let stream = listening.await.expect("the response head");

    let head = stream.head();
    assert_eq!(head.header("content-type"), Some("text/event-stream"));
    assert_eq!(head.header("cache-control"), Some("no-cache, no-transform"));
    assert_eq!(head.header("x-accel-buffering"), Some("no"));
    assert_eq!(head.header("x-hooks-keepalive"), Some("300"));
}

/// With an empty line after a comment, `httpx-sse` passes an empty event to its users.
#[tokio::test(flavor = "multi_thread")]
async fn comment_is_not_followed_by_an_empty_line() {
    let relay = TestApp::start().await;
    let bearer = format!("Bearer {}", relay.token);
    let mut connection = RawConnection::connect(relay.running.runtime.address).await;
    let get = request(
        "GET",
        "/subscribe/render?since=9",
        &[("Authorization", &bearer)],
        b"",
    );

    connection.send(&get).await.expect("send");
    connection.recv_head(TIMEOUT).await.expect("a head");

    for expected in [": ahead of log\n", ": keepalive\n", ": keepalive\n"] {
        let chunk = connection.recv_chunk().await.expect("a chunk");
        assert_eq!(String::from_utf8_lossy(&chunk), expected);
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn listener_ahead_of_the_log_gets_a_comment_and_waits() {
    let relay = TestApp::start().await;
    relay.writer.append_quietly(&fresh_event()).await;

    let mut stream = relay.listen("/subscribe/render?since=3").await;
    assert_eq!(
        stream.next(TIMEOUT).await,
        SseItem::Comment("ahead of log".to_owned())
    );

    for _ in 0..3 {
        relay.writer.append(&fresh_event()).await;
    }
    assert_eq!(sequences(&mut stream, 1).await, [4]);

    // A cursor exactly at the newest event is not ahead.
    let mut stream = relay.listen("/subscribe/render?since=4").await;
    assert_eq!(
        stream.next(TIMEOUT).await,
        SseItem::Comment("keepalive".to_owned())
    );
}

/// Appends one event for each of the last `days` days and 40 events today. Returns the last
/// sequence.
async fn long_log(relay: &TestApp, days: i64) -> i64 {
    for day in (1..=days).rev() {
        let at = now() - time::Duration::days(day);
        relay
            .db
            .execute("select create_events_partition($1)", &[&at.date()])
            .await;
        let old = NewEvent {
            received_at: Some(at),
            body: vec![b'o'; 2_000],
            ..signed_event(None)
        };
        relay.writer.append_quietly(&old).await;
    }

    let mut last = 0;
    for _ in 0..40 {
        let event = NewEvent {
            body: vec![b'n'; 2_000],
            ..signed_event(None)
        };
        last = relay.writer.append_quietly(&event).await;
    }
    last
}

#[tokio::test(flavor = "multi_thread")]
async fn reader_from_the_start_crosses_days_and_gaps_into_the_ring() {
    let settings = "subscribe: {keepalive: 300ms, stall_timeout: 2s, ring_bytes: 20KiB}\n";
    let relay = Setup {
        settings,
        ..Setup::default()
    }
    .start()
    .await;
    let last = long_log(&relay, 9).await;

    // Simulate two days removed by retention, and the gap after a failover.
    relay
        .db
        .execute("delete from events where sequence in (4, 5)", &[])
        .await;
    relay
        .db
        .execute(
            "update source_heads set last_sequence = last_sequence + 1000000",
            &[],
        )
        .await;
    let raised = relay.writer.append_quietly(&signed_event(None)).await;

    let expected: Vec<i64> = (1..=last)
        .filter(|n| ![4, 5].contains(n))
        .chain([raised])
        .collect();
    let mut stream = relay.listen("/subscribe/render?since=0").await;
    assert_eq!(sequences(&mut stream, expected.len()).await, expected);

    let live = relay.writer.append(&fresh_event()).await;
    assert_eq!(live, raised + 1);
    assert_eq!(sequences(&mut stream, 1).await, vec![raised + 1]);
    assert!(relay.metric("hooks_subscribe_backfill_reads_total").await >= 8.0);
}

#[tokio::test(flavor = "multi_thread")]
async fn running_backfill_read_does_not_count_as_waiting() {
    let setup = Setup {
        settings: "subscribe: {keepalive: 300ms, ring_bytes: 20KiB}\n",
        ..Setup::default()
    };
    let relay = setup.start().await;
    long_log(&relay, 1).await;
    let _first = relay.listen("/subscribe/render?since=latest").await;
    let ring = "hooks_subscribe_ring_bytes{source=\"render\"}";
    relay.wait_metric(ring, |bytes| bytes > 0.0).await;

    // The lock keeps the read running.
    let holder = relay.db.client().await;
    let lock = "begin; lock table events";
    holder.batch_execute(lock).await.expect("the lock");
    let mut stream = relay.listen("/subscribe/render?since=0").await;
    let is_reading = "select count(*) > 0 from pg_stat_activity
         where datname = current_database() and wait_event_type = 'Lock'
             and query like '%log::PAGE%'";
    relay.db.wait_for(is_reading, "true").await;

    assert_eq!(relay.metric("hooks_subscribe_backfill_waiting").await, 0.0);

    holder.batch_execute("rollback").await.expect("unlock");
    assert_eq!(sequences(&mut stream, 1).await, [1]);
}

#[tokio::test(flavor = "multi_thread")]
async fn newest_events_are_served_from_the_ring_alone() {
    let relay = TestApp::start().await;
    let last = long_log(&relay, 1).await;
    let first = relay.listen("/subscribe/render?since=latest").await;
    relay
        .wait_metric("hooks_subscribe_ring_bytes{source=\"render\"}", |bytes| {
            bytes > 0.0
        })
        .await;

    for since in [last - 30, last - 3, last] {
        let mut stream = relay
            .listen(&format!("/subscribe/render?since={since}"))
            .await;
        let expected: Vec<i64> = (since + 1..=last).collect();
        assert_eq!(sequences(&mut stream, expected.len()).await, expected);
    }

    assert_eq!(
        relay.metric("hooks_subscribe_backfill_reads_total").await,
        0.0
    );
    drop(first);
}

#[tokio::test(flavor = "multi_thread")]
async fn disconnected_client_is_detected_at_once() {
    // No keepalive reveals the disconnect before the test gives up.
    let relay = Setup {
        settings: "subscribe: {keepalive: 5m, stall_timeout: 10m}\n",
        ..Setup::default()
    }
    .start()
    .await;
    let listeners = "hooks_subscribe_listeners{source=\"render\"}";

    let stream = relay.listen("/subscribe/render").await;
    relay.wait_metric(listeners, |n| n == 1.0).await;

    drop(stream);
    relay.wait_metric(listeners, |n| n == 0.0).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn many_listeners_share_one_read() {
    let relay = TestApp::start().await;
    let mut streams = Vec::new();
    for _ in 0..50 {
        streams.push(relay.listen("/subscribe/render").await);
    }

    // The service reads the heads periodically and on each notification, not for each listener.
    let before = relay.metric("hooks_subscribe_head_reads_total").await;
    let started = Instant::now();
    for expected in 1..=20 {
        relay.writer.append(&fresh_event()).await;
        for stream in &mut streams {
            assert_eq!(sequences(stream, 1).await, [expected]);
        }
    }

    let polls = started.elapsed().as_secs_f64() * 5.0 + 1.0;
    let reads = relay.metric("hooks_subscribe_head_reads_total").await - before;
    assert!(reads <= 20.0 + polls, "{reads} reads for 20 events");
    assert_eq!(
        relay.metric("hooks_subscribe_backfill_reads_total").await,
        0.0
    );
    let sent = relay
        .metric("hooks_subscribe_messages_total{source=\"render\"}")
        .await;
    assert_eq!(sent, 1000.0);
}

#[tokio::test(flavor = "multi_thread")]
async fn listen_delivers_events_faster_than_polling() {
    let relay = TestApp::start().await;
    relay
        .wait_metric("hooks_subscribe_listen_healthy", |healthy| healthy == 1.0)
        .await;
    let mut stream = relay.listen("/subscribe/render").await;

    let mut fastest = Duration::MAX;
    for _ in 0..10 {
        let started = Instant::now();
        relay.writer.append(&fresh_event()).await;
        stream.next_message(TIMEOUT).await;
        fastest = fastest.min(started.elapsed());
    }

    assert!(fastest < Duration::from_millis(150), "{fastest:?}");
}
