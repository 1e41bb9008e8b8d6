//! Reasons for which the service cuts streams, and how the other streams continue.

use crate::support::cutting::overfill_buffers;
use crate::support::{TestApp, fresh_event, listen_with, mint, sequences};
use hooks_core::secrets::token;
use hooks_testkit::sse::{Stream, StreamEnd};
use hooks_testkit::{TIMEOUT, panics};
use std::time::{Duration, Instant};

/// Otherwise the streams of revoked tokens would stay open.
#[tokio::test]
async fn panic_of_the_token_check_stops_subscribe() {
    let relay = TestApp::start().await;
    let _stream = relay.listen("/subscribe/render").await;
    panics::in_this_test("hooks_subscribe::watchers");

    relay
        .db
        .execute("alter view token_rights rename to missing", &[])
        .await;
    relay.writer.notify("!tokens").await;

    let ended = relay.running.runtime.essential.ended();
    assert_eq!(tokio::time::timeout(TIMEOUT, ended).await, Ok("tokens"));
}

async fn change_token(relay: &TestApp, token: &str, change: &str) {
    let update = format!("update tokens set {change} where secret_hash = $1");
    relay.db.execute(&update, &[&token::hash(token)]).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn revoked_or_expired_token_cuts_its_streams() {
    let relay = TestApp::start().await;
    let mut other = relay.listen("/subscribe/render").await;

    for change in ["revoked_at = now()", "expires_at = now()"] {
        let token = mint(&relay.db, "listener", &["render"]).await;
        let mut stream =
            Stream::open(relay.running.runtime.address, "/subscribe/render", &token).await;

        change_token(&relay, &token, change).await;
        let began = Instant::now();
        // An expiry sends no notification.
        if change.starts_with("revoked") {
            relay.writer.notify("!tokens").await;
        }

        assert_eq!(stream.to_end(TIMEOUT).await.1, StreamEnd::Cut);
        assert!(
            began.elapsed() < Duration::from_secs(10),
            "{:?}",
            began.elapsed()
        );
    }

    assert_eq!(
        relay
            .metric("hooks_subscribe_cuts_total{reason=\"token\"}")
            .await,
        2.0
    );

    relay.writer.append(&fresh_event()).await;
    assert_eq!(sequences(&mut other, 1).await, [1]);
}

#[tokio::test(flavor = "multi_thread")]
async fn stalled_reader_is_cut_and_others_continue() {
    let relay = TestApp::start().await;
    let mut stuck = relay.listen("/subscribe/render").await;
    let mut quick = relay.listen("/subscribe/render").await;

    let began = Instant::now();
    overfill_buffers(&relay, &mut quick).await;

    relay
        .wait_metric("hooks_subscribe_cuts_total{reason=\"stalled\"}", |cuts| {
            cuts == 1.0
        })
        .await;
    assert!(began.elapsed() >= Duration::from_secs(2));
    assert_eq!(stuck.to_end(TIMEOUT).await.1, StreamEnd::Cut);

    relay.writer.append(&fresh_event()).await;
    assert_eq!(sequences(&mut quick, 1).await, [61]);
}

#[tokio::test(flavor = "multi_thread")]
async fn reconnect_resumes_after_the_last_event() {
    let relay = TestApp::start().await;
    for _ in 0..10 {
        relay.writer.append_quietly(&fresh_event()).await;
    }

    let mut stream = relay.listen("/subscribe/render?since=0").await;
    let seen = sequences(&mut stream, 4).await;
    drop(stream);

    let mut stream = listen_with(&relay, "/subscribe/render", &[("Last-Event-ID", "4")])
        .await
        .expect("a stream");
    assert_eq!(seen, vec![1, 2, 3, 4]);
    assert_eq!(sequences(&mut stream, 6).await, vec![5, 6, 7, 8, 9, 10]);
}
