//! The ten cases of the backfill policy (stream.md, "Backfill"), with the clock fixed at noon.

use crate::support::backfill::{FRESH, NOON, STALE, at_noon, relay_at_noon, relay_with, signed};
use crate::support::log::lines_about;
use crate::support::{Setup, TestApp, sequences, sequences_until, signed_event};
use hooks_testkit::TIMEOUT;
use hooks_testkit::events::NewEvent;
use hooks_testkit::sse::SseItem;
use time::Duration;

/// The number of completed initial backfills.
const DRAINS: &str = "hooks_subscribe_initial_backfills_total{source=\"render\"}";

/// The events that a new listener gets in its initial backfill. A stale event appended afterwards marks
/// the end, because only a live stream sends it.
async fn backfilled(relay: &TestApp) -> Vec<i64> {
    let before = relay.metric(DRAINS).await;
    let mut stream = relay.listen("/subscribe/render?since=0").await;
    relay.wait_metric(DRAINS, |drains| drains > before).await;

    let marker = relay.writer.append(&signed(STALE)).await;
    let mut seen = Vec::new();
    loop {
        match stream.next_message(TIMEOUT).await.sequence() {
            sequence if sequence == marker => return seen,
            sequence => seen.push(sequence),
        }
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn backfill_case_01_a_stale_event_is_skipped() {
    let relay = relay_with(&[STALE]).await;
    assert_eq!(backfilled(&relay).await, Vec::<i64>::new());
}

#[tokio::test(flavor = "multi_thread")]
async fn backfill_case_02_a_fresh_event_is_sent() {
    let relay = relay_with(&[FRESH]).await;
    assert_eq!(backfilled(&relay).await, [1]);
}

#[tokio::test(flavor = "multi_thread")]
async fn backfill_case_03_only_fresh_events_of_a_mixed_batch_are_sent() {
    let relay = relay_with(&[STALE, FRESH, STALE, FRESH]).await;
    assert_eq!(backfilled(&relay).await, [2, 4]);
    assert_eq!(backfilled(&relay).await, [2, 4]);
}

#[tokio::test(flavor = "multi_thread")]
async fn backfill_case_04_skipped_events_move_the_cursor() {
    let relay = relay_with(&[STALE, STALE]).await;

    let mut stream = relay.listen("/subscribe/render?since=0").await;
    assert_eq!(
        sequences_until(&mut stream, "skipped 2 stale events 1..2").await,
        Vec::<i64>::new()
    );

    let live = relay.writer.append(&signed(0)).await;
    // The stream reads again after a keepalive, so events that the drain left unread would arrive
    // now.
    let first = stream.next_message(TIMEOUT).await.sequence();
    assert_eq!(first, 3);
    assert_eq!(live, 3);
    assert_eq!(
        sequences_until(&mut stream, "keepalive").await,
        Vec::<i64>::new()
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn backfill_case_05_a_live_stream_sends_stale_events() {
    let relay = relay_with(&[STALE]).await;
    let mut stream = relay.listen("/subscribe/render?since=0").await;
    sequences_until(&mut stream, "skipped").await;

    relay.writer.append(&signed(STALE)).await;
    assert_eq!(sequences(&mut stream, 1).await, [2]);
}

#[tokio::test(flavor = "multi_thread")]
async fn backfill_case_06_an_event_exactly_at_the_window_is_sent() {
    let relay = relay_with(&[300]).await;
    assert_eq!(backfilled(&relay).await, [1]);
}

#[tokio::test(flavor = "multi_thread")]
async fn backfill_case_07_an_event_from_the_future_is_sent() {
    let relay = relay_with(&[-60]).await;
    assert_eq!(backfilled(&relay).await, [1]);
}

#[tokio::test(flavor = "multi_thread")]
async fn backfill_case_08_an_event_without_a_timestamp_is_sent() {
    let relay = relay_at_noon(&["render"]).await;
    relay.writer.append_quietly(&signed_event(None)).await;
    assert_eq!(backfilled(&relay).await, [1]);
}

#[tokio::test(flavor = "multi_thread")]
async fn backfill_case_09_a_skip_is_logged_without_body_or_signature() {
    let relay = relay_at_noon(&["case-nine"]).await;
    let event = NewEvent {
        source: "case-nine",
        provider_id: Some("msg_logged"),
        headers: b"webhook-signature:v1,c2VjcmV0LXNpZ25hdHVyZQ==\n".to_vec(),
        body: b"a body that is never logged".to_vec(),
        ..signed(STALE)
    };
    relay.writer.append_quietly(&event).await;

    let mut stream = relay.listen("/subscribe/case-nine?since=0").await;
    sequences_until(&mut stream, "skipped").await;

    let lines = lines_about("delivery_id", "msg_logged");
    let [line] = &lines[..] else {
        panic!("one line: {lines:?}")
    };
    assert_eq!(line.level, log::Level::Debug);
    let expected = [
        ("age", "600s"),
        ("delivery_id", "msg_logged"),
        ("message", "skipping a stale event in an initial backfill"),
        ("seq", "1"),
        ("skew_window", "300s"),
        ("source", "case-nine"),
    ];
    let fields: Vec<_> = line
        .fields
        .iter()
        .map(|(key, value)| (key.as_str(), value.as_str()))
        .collect();
    assert_eq!(fields, expected);

    let line_text = format!("{line:?}");
    for secret in ["never logged", "c2VjcmV0", &relay.token] {
        assert!(!line_text.contains(secret), "{line_text}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn backfill_case_10_an_unknown_source_gets_404() {
    let relay = relay_at_noon(&["render"]).await;

    let response = relay.get("/subscribe/stripe").await;
    assert_eq!(
        (response.status, response.text().as_str()),
        (404, "unknown source\n")
    );

    // The same without a token, because the source is checked first.
    assert_eq!(relay.get_as("/subscribe/stripe", None).await.status, 404);
}

#[tokio::test(flavor = "multi_thread")]
async fn event_one_microsecond_over_the_window_is_skipped() {
    let relay = relay_at_noon(&["render"]).await;
    let over = NOON - Duration::minutes(5) - Duration::microseconds(1);
    relay.writer.append_quietly(&signed_event(Some(over))).await;

    assert_eq!(backfilled(&relay).await, Vec::<i64>::new());
}

#[tokio::test(flavor = "multi_thread")]
async fn since_latest_sends_and_skips_no_stored_events() {
    let relay = relay_with(&[STALE, FRESH]).await;

    let mut stream = relay.listen("/subscribe/render?since=latest").await;
    assert_eq!(
        stream.next(TIMEOUT).await,
        SseItem::Comment("keepalive".to_owned())
    );

    relay.writer.append(&signed(STALE)).await;
    assert_eq!(sequences(&mut stream, 1).await, [3]);
}

/// For example, ingest accepts requests from Discord of any age.
#[tokio::test(flavor = "multi_thread")]
async fn events_of_sources_without_an_age_limit_are_never_stale() {
    let verifier = "verifier: discord";
    let relay = Setup {
        verifier,
        dependencies: at_noon(),
        ..Setup::default()
    }
    .start()
    .await;

    relay.writer.append_quietly(&signed(STALE)).await;
    relay.writer.append_quietly(&signed(30 * 86_400)).await;

    assert_eq!(backfilled(&relay).await, [1, 2]);
}

#[tokio::test(flavor = "multi_thread")]
async fn late_linear_event_is_skipped_although_ingest_accepts_it() {
    let verifier = "verifier: linear";
    let relay = Setup {
        verifier,
        dependencies: at_noon(),
        ..Setup::default()
    }
    .start()
    .await;

    relay.writer.append_quietly(&signed(STALE)).await;
    relay.writer.append_quietly(&signed(FRESH)).await;

    assert_eq!(backfilled(&relay).await, [2]);
}
