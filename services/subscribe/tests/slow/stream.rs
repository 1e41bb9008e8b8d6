//! The content of streams: exact bytes, order, comments, and the transition from log to ring.

use crate::support::{TestApp, fresh_event, now, sequences_until, signed_event};
use hooks_testkit::events::NewEvent;
use hooks_testkit::{TIMEOUT, until};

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
