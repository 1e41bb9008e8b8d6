//! Checks that events and deliveries are complete after a failure.

use crate::load::LoadOutcome;
use crate::stack::Stack;
use hooks_testkit::http;
use serde_json::Value;
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

/// Checks that every accepted event is stored exactly once.
pub async fn assert_stored_once(stack: &Stack, prefix: &str, outcome: &LoadOutcome) {
    let sql = format!(
        "select provider_id from events where source = 'demo' and provider_id like '{prefix}-%'"
    );
    let rows = stack.psql(&sql).await;
    let mut stored: BTreeMap<&str, usize> = BTreeMap::new();
    for id in rows.lines() {
        *stored.entry(id).or_default() += 1;
    }

    let missing: Vec<_> = outcome
        .accepted
        .iter()
        .filter(|id| !stored.contains_key(id.as_str()))
        .collect();
    assert!(
        missing.is_empty(),
        "{} accepted events are not stored: {missing:?}",
        missing.len()
    );

    let twice: Vec<_> = stored.iter().filter(|(_, count)| **count > 1).collect();
    assert!(twice.is_empty(), "stored twice: {twice:?}");
}

/// Checks that the sequence numbers of `demo` are 1, 2, 3, … without a gap, up to `last_sequence`
/// of the source.
pub async fn assert_gapless(stack: &Stack) {
    let sql = "select count(*) = max(sequence) \
        and max(sequence) = (select last_sequence from source_heads where source = 'demo') \
        from events where source = 'demo'";
    assert_eq!(
        stack.psql(sql).await,
        "t",
        "the sequence has a gap, or last_sequence is not the last number"
    );
}

/// Pushes every later event of `demo` to the receiver, with at most `max_in_flight` concurrent
/// requests.
pub async fn push_to_receiver(stack: &Stack, max_in_flight: u32) {
    let limit = max_in_flight.to_string();
    stack
        .operate(&[
            "subscriptions",
            "add",
            "demo",
            "http://receiver:8090/hook",
            "--max-in-flight",
            &limit,
        ])
        .await;
}

/// One request that reached the receiver.
#[derive(Debug, Clone)]
pub struct ReceivedRequest {
    pub path: String,
    pub event: String,
    pub traceparent: String,
    pub tracestate: String,
    pub sequence: u64,
}

/// The requests that the receiver has received so far.
pub async fn received(stack: &Stack) -> Vec<ReceivedRequest> {
    let response = http::get(stack.receiver(), "/ledger", &[]).await;
    response.text().lines().map(parse_request).collect()
}

fn parse_request(line: &str) -> ReceivedRequest {
    let entry: Value = serde_json::from_str(line).expect("a line of the receiver's ledger");
    let text = |key: &str| entry[key].as_str().unwrap_or_default().to_owned();
    ReceivedRequest {
        path: text("path"),
        event: text("event"),
        traceparent: text("traceparent"),
        tracestate: text("tracestate"),
        sequence: text("sequence").parse().unwrap_or_default(),
    }
}

/// Sets the delay and status of the receiver's responses.
pub async fn set_receiver_response(stack: &Stack, delay: Duration, status: u16) {
    let query = format!("delay={}&status={status}", delay.as_millis());
    control_receiver(stack, &query).await;
}

/// Changes the receiver's responses. `receiver.rs` lists the parameters of `query`.
pub async fn control_receiver(stack: &Stack, query: &str) {
    let path = format!("/control?{query}");
    let put = http::request("PUT", &path, &[], b"");
    assert_eq!(http::exchange(stack.receiver(), &put).await.status, 200);
}

/// Waits until `count` deliveries are delivered and none are left in another state. Those that
/// `debounce` has replaced do not count.
pub async fn until_delivered(stack: &Stack, count: usize, deadline: Duration) {
    let sql = "select count(*) filter (where state = 'delivered') || ' ' \
        || count(*) filter (where state <> 'delivered') from deliveries where replaced_by is null";
    stack.until_psql(deadline, sql, &format!("{count} 0")).await;
}

/// Checks the deliveries against the requests that the receiver got:
///
/// - Each event was received at least once.
/// - Each request has a recorded attempt, except for up to `unrecorded_max` whose worker was
///   killed.
/// - The attempts of each delivery are numbered without a gap, and exactly one of them succeeded in
///   time.
pub async fn assert_deliveries_match(stack: &Stack, expected: usize, unrecorded_max: usize) {
    let received = received(stack).await;
    let distinct: BTreeSet<&str> = received
        .iter()
        .map(|arrival| arrival.event.as_str())
        .collect();
    assert_eq!(distinct.len(), expected, "events at the receiver");

    let recorded: usize = stack
        .psql("select count(*) from attempts")
        .await
        .parse()
        .expect("a number");
    let unrecorded = received.len().saturating_sub(recorded);
    assert!(
        unrecorded <= unrecorded_max,
        "{unrecorded} requests have no recorded attempt, expected at most {unrecorded_max}"
    );

    let sql = "select count(*) from deliveries d \
        left join lateral (select count(*) as n, max(number) as last, \
            count(*) filter (where outcome = 'succeeded' and not late) as won \
            from attempts a where a.delivery_id = d.id) a on true \
        where d.replaced_by is null \
        and (d.state <> 'delivered' or a.n <> d.attempts or a.last <> d.attempts or a.won <> 1)";
    let wrong = stack.psql(sql).await;
    assert_eq!(
        wrong, "0",
        "deliveries with missing or contradictory attempts"
    );
}
