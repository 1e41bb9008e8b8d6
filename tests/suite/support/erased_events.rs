//! A relay whose events are erased while hooksctl reads them.

use super::receiver_outage::arrivals;
use super::{store_event, whole_relay};
use hooks_testkit::relay::Relay;

/// A relay with four events, of which the second and the third are erased. Each body is its event's
/// number.
pub async fn start() -> Relay {
    let relay = whole_relay("  door: {verifier: generic_api_key, secret: KEY}").await;
    for number in 1..=4 {
        store_event(&relay, "door", &[], number.to_string().as_bytes()).await;
    }

    relay
        .db
        .execute("select erase_events('{door,door}', '{2,3}')", &[])
        .await;
    relay
}

pub async fn bodies(relay: &Relay, path: &str, count: usize) -> String {
    let requests = arrivals(relay, path, count).await;
    requests
        .iter()
        .map(|request| String::from_utf8_lossy(&request.body))
        .collect::<Vec<_>>()
        .join(" ")
}
