//! A relay whose filters meet bodies that they cannot read.

use super::{push_relay, store_event};
use hooks_testkit::process::Output;
use hooks_testkit::relay::Relay;

pub const JSON: (&str, &str) = ("Content-Type", "application/json");
/// What Python's `json.dumps` makes of a number that is not one.
pub const NAN: &[u8] = br#"{"type": "paid", "amount": 5000, "score": NaN}"#;

/// A relay whose subscription `large` has a filter on the body.
pub async fn relay() -> Relay {
    let relay = push_relay("  shop: {verifier: generic_api_key, secret: KEY}").await;
    relay
        .add_subscription("shop", "large", &["--where", "amount>=1000"])
        .await;
    relay
}

pub async fn store(relay: &Relay, bodies: &[&[u8]]) {
    for body in bodies {
        store_event(relay, "shop", &[JSON], body).await;
    }
    until_all_are_filtered(relay).await;
}

pub async fn until_all_are_filtered(relay: &Relay) {
    let done = "select bool_and(cursor = last_sequence)
        from subscription_cursors join source_heads using (source)";
    relay.db.wait_for(done, "true").await;
}

/// The sequences in `table` of each subscription, as in `large: 1 3; other: 2`.
pub async fn by_subscription(relay: &Relay, table: &str) -> String {
    let sql = format!(
        "select coalesce(string_agg(line, '; ' order by line), '') from (
            select name || ': ' || string_agg(sequence::text, ' ' order by sequence) as line
            from {table} join subscriptions on subscriptions.id = subscription_id
            group by name) lines"
    );
    relay.db.query_one(&sql, &[]).await.get(0)
}

pub async fn kept(relay: &Relay) -> String {
    by_subscription(relay, "unreadable_events").await
}

pub async fn run(relay: &Relay, command: &str) -> Output {
    let words = command.trim_start_matches("hooksctl ").split(' ');
    relay.ctl(&Vec::from_iter(words)).await
}
