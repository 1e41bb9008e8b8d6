//! A relay with old events to replay.

use super::relay::{age_everything, store_demo, stream_relay};
use hooks_testkit::receiver::Receiver;
use hooks_testkit::relay::Relay;

pub async fn with_old_events(count: usize) -> (Relay, Receiver) {
    let relay = stream_relay("").await;
    let receiver = Receiver::start().await;
    for n in 1..=count {
        store_demo(&relay, &format!("id-{n}"), n.to_string().as_bytes()).await;
    }
    age_everything(&relay).await;
    (relay, receiver)
}

pub fn bodies(receiver: &Receiver) -> Vec<String> {
    receiver
        .requests()
        .iter()
        .map(|request| String::from_utf8_lossy(&request.body).into_owned())
        .collect()
}
