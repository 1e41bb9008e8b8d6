//! Events with amounts to filter by.

use super::relay::store_demo;
use hooks_testkit::receiver::Receiver;
use hooks_testkit::relay::Relay;

/// Stores one event per amount.
pub async fn store(relay: &Relay, amounts: &[u32]) {
    for amount in amounts {
        store_demo(
            relay,
            &format!("id-{amount}"),
            format!("{{\"amount\":{amount}}}").as_bytes(),
        )
        .await;
    }
}

pub fn amounts(receiver: &Receiver) -> Vec<String> {
    receiver
        .requests()
        .iter()
        .map(|request| amount_in(&request.body))
        .collect()
}

fn amount_in(body: &[u8]) -> String {
    String::from_utf8_lossy(body)
        .replace("{\"amount\":", "")
        .replace('}', "")
}
