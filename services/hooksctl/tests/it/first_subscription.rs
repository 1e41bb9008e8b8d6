//! A source's first subscription is offered the events that the source has already stored.

use crate::support::first_subscription::{answer, received, store};
use crate::support::relay::push_relay;

#[tokio::test]
async fn terminal_asks_and_the_stored_events_arrive_before_new_ones() {
    let relay = push_relay("").await;
    store(&relay, &["1", "2"]).await;

    let url = relay.receiver.url("/shop");
    let add = [
        "subscriptions",
        "add",
        "demo",
        &url,
        "--name",
        "shop",
        "--ordered",
    ];
    let screen = answer(&relay, &add, &[("events to shop too?", "y\n")]).await;
    store(&relay, &["3"]).await;

    assert!(screen.contains("demo has stored 2 events"), "{screen}");
    assert_eq!(received(&relay, "shop", 3).await, ["1", "2", "3"]);
}
