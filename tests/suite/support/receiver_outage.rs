//! Signed events, their arrival at the receiver, and the system events of an outage.

use super::store_event;
use hooks_testkit::receiver::{Request, Script};
use hooks_testkit::relay::Relay;
use hooks_testkit::sign::{self, borrowed};
use hooks_testkit::{TIMEOUT, until};
use serde_json::Value;

pub const STRIPE: &str = "  pay: {verifier: stripe, secrets: [live-secret, test-secret]}";
pub const API_KEY_SOURCE: &str = "  door: {verifier: generic_api_key, secret: KEY}";
pub const SIX_MINUTES: &str = "interval '6 minutes 5 seconds'";

/// Stores an event whose signature is `age` seconds old. Returns that signature.
pub async fn pay(relay: &Relay, secret: &str, id: &str, age: i64) -> String {
    let body = format!(r#"{{"id":  "{id}"}}"#);
    let headers = sign::stripe(secret, sign::now() - age, body.as_bytes());
    store_event(relay, "pay", &borrowed(&headers), body.as_bytes()).await;

    headers
        .into_iter()
        .find(|(name, _)| name.eq_ignore_ascii_case("stripe-signature"))
        .expect("signed")
        .1
}

/// Whether this secret has signed the request within the last minute.
pub fn is_fresh(request: &Request, secret: &str) -> bool {
    let signature = request.header("stripe-signature").unwrap_or_default();
    let now = sign::now();
    (now - 60..=now)
        .flat_map(|at| sign::stripe(secret, at, &request.body))
        .any(|(_, candidate)| candidate.split(',').all(|part| signature.contains(part)))
}

/// Waits until the receiver has at least `count` requests to `path`, and returns them.
pub async fn arrivals(relay: &Relay, path: &str, count: usize) -> Vec<Request> {
    until(
        TIMEOUT,
        &format!("{count} requests to {path}"),
        async || {
            let requests = relay.receiver.requests_to(path);
            if requests.len() < count {
                return Err("fewer");
            }
            Ok(requests)
        },
    )
    .await
}

/// Lets `count` events of `door` fail once for the subscription `shop`, whose retries are an hour
/// apart.
pub async fn fail(relay: &Relay, count: usize, options: &[&str]) {
    relay.receiver.respond("/shop", Script::status(500));
    relay
        .add_subscription(
            "door",
            "shop",
            &[&["--retry", "1h,1h,1h"], options].concat(),
        )
        .await;

    for _ in 0..count {
        store_event(relay, "door", &[], b"{}").await;
    }

    let attempts = if options.contains(&"--ordered") {
        1
    } else {
        count
    };
    relay
        .db
        .wait_for("select count(*) from attempts", &attempts.to_string())
        .await;
    relay
        .db
        .wait_for(
            "select count(*) from subscription_cursors where last_status = 500",
            "1",
        )
        .await;
}

/// Waits until the system events have these space-separated types, and returns their bodies. The
/// kind of a problem stands for the word `problem`, as in `failing.opened`.
pub async fn system_events(relay: &Relay, expected: &str) -> Vec<Value> {
    let label = "replace(event_type, 'problem',
        coalesce(convert_from(body, 'UTF8')::jsonb #>> '{data,kind}', 'problem'))";
    let system_rows = "from events where source = 'hooks.system'";
    relay
        .db
        .wait_for_alerts(
            &format!("select string_agg({label}, ' ' order by sequence) {system_rows}"),
            expected,
        )
        .await;

    let rows = relay
        .db
        .query(&format!("select body {system_rows} order by sequence"), &[])
        .await;
    rows.iter()
        .map(|row| serde_json::from_slice(row.get(0)).expect("JSON"))
        .collect()
}

/// Checks how the text of an alert begins.
#[track_caller]
pub fn assert_text(alert: &Value, start: &str) {
    let text = alert["text"].as_str().expect("a text");
    assert!(text.starts_with(start), "{text}");
}
