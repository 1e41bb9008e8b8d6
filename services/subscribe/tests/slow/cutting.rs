//! Reasons for which the service cuts streams, and how the other streams continue.

use crate::support::cutting::overfill_buffers;
use crate::support::log::lines_about;
use crate::support::{Setup, TestApp, fresh_event, sequences, signed_event};
use hooks_core::service::RunningService as _;
use hooks_testkit::events::NewEvent;
use hooks_testkit::http::RawConnection;
use hooks_testkit::sse::StreamEnd;
use hooks_testkit::{TIMEOUT, until};
use std::time::{Duration, Instant};

#[tokio::test(flavor = "multi_thread")]
async fn stalled_reader_does_not_block_others() {
    let setup = Setup {
        settings: "subscribe: {keepalive: 5m, stall_timeout: 10m}\n",
        ..Setup::default()
    };
    let relay = setup.start().await;
    let mut stuck = relay.listen("/subscribe/render").await;
    let mut quick = relay.listen("/subscribe/render").await;

    overfill_buffers(&relay, &mut quick).await;

    // The stuck reader is still connected, so the other one did not wait for it to be cut.
    assert_eq!(sequences(&mut stuck, 60).await, Vec::from_iter(1..=60));
}

#[tokio::test(flavor = "multi_thread")]
async fn slow_reader_gets_every_event() {
    let settings = "subscribe: {keepalive: 300ms, stall_timeout: 60s, ring_bytes: 1MiB}\n";
    let relay = Setup {
        settings,
        ..Setup::default()
    }
    .start()
    .await;
    let mut slow = relay.listen("/subscribe/render").await;
    let event = NewEvent {
        body: vec![b'x'; 100_000],
        ..fresh_event()
    };

    for _ in 0..100 {
        relay.writer.append(&event).await;
    }

    // The ring holds only the last seven events; the others come from the database.
    let all: Vec<i64> = (1..=100).collect();
    assert_eq!(sequences(&mut slow, 100).await, all);
    assert!(relay.metric("hooks_subscribe_backfill_reads_total").await > 0.0);
    assert_eq!(
        relay
            .metric("hooks_subscribe_cuts_total{reason=\"stalled\"}")
            .await,
        0.0
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn shutdown_cuts_every_stream_without_waiting_for_it() {
    let relay = Setup {
        sources: &["stopping"],
        ..Setup::default()
    }
    .start()
    .await;
    relay
        .writer
        .append_quietly(&NewEvent {
            source: "stopping",
            ..fresh_event()
        })
        .await;

    let mut streams = Vec::new();
    for _ in 0..20 {
        let mut stream = relay.listen("/subscribe/stopping?since=0").await;
        sequences(&mut stream, 1).await;
        streams.push(stream);
    }

    let address = relay.running.runtime.address;
    let running = relay.running;
    let stopping = tokio::spawn(running.stop());
    for stream in &mut streams {
        assert_eq!(stream.to_end(TIMEOUT).await.1, StreamEnd::Cut);
    }
    stopping.await.expect("stop");

    // The server's shutdown timeout would also end the streams, but later, and without these lines.
    let mut cuts = lines_about("reason", "shutdown");
    cuts.retain(|line| {
        line.fields
            .get("source")
            .is_some_and(|source| source == "stopping")
    });
    assert_eq!(cuts.len(), streams.len());
    assert!(RawConnection::try_connect(address).await.is_err());
}

#[tokio::test(flavor = "multi_thread")]
async fn slow_live_reader_gets_stale_events() {
    let settings = "subscribe: {keepalive: 300ms, stall_timeout: 30s, ring_bytes: 1MiB}\n";
    let relay = Setup {
        settings,
        ..Setup::default()
    }
    .start()
    .await;
    let mut slow = relay.listen("/subscribe/render").await;
    let old = crate::support::now() - time::Duration::hours(2);
    let stale = NewEvent {
        body: vec![b'x'; 100_000],
        ..signed_event(Some(old))
    };

    for _ in 0..40 {
        relay.writer.append(&stale).await;
    }

    assert_eq!(
        sequences(&mut slow, 40).await,
        (1..=40).collect::<Vec<i64>>()
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn idle_reader_is_never_cut() {
    let relay = TestApp::start().await;
    let mut stream = relay.listen("/subscribe/render").await;
    until(TIMEOUT, "the listener", async || {
        relay
            .metric("hooks_subscribe_listeners{source=\"render\"}")
            .await
            == 1.0
    })
    .await;

    stream.collect_until_comment("keepalive", TIMEOUT).await;
    let began = Instant::now();
    // Longer than the stall timeout of two seconds.
    while began.elapsed() < Duration::from_secs(3) {
        stream.collect_until_comment("keepalive", TIMEOUT).await;
    }

    assert_eq!(
        relay
            .metric("hooks_subscribe_cuts_total{reason=\"stalled\"}")
            .await,
        0.0
    );
}
