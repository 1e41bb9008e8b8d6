//! The documented script for Alertmanager, which pairs an alert and its end by their labels.

use crate::support::incidents::{AGE_PAUSES, run};
use crate::support::problem_steps::Step::*;
use crate::support::push_relay;
use crate::support::receiver_outage::system_events;
use hooks_testkit::TIMEOUT;
use hooks_testkit::relay::Relay;
use serde_json::Value;
use std::collections::BTreeSet;

const SCRIPT: &str = include_str!("../../../../docs/transformations/alertmanager.js");

/// Waits for this many requests. Returns the labels of the alerts that still fire in two hours.
async fn firing(relay: &Relay, requests: usize) -> BTreeSet<String> {
    let mut firing = BTreeSet::new();
    for request in relay.receiver.wait_for(requests, TIMEOUT).await {
        let alerts: Vec<Value> = serde_json::from_slice(&request.body).expect("alerts");
        for alert in alerts {
            let lasts = "select $1::text::timestamptz > now() + interval '2 hours'";
            let ends_at = alert["endsAt"].as_str().expect("a time");
            let labels = alert["labels"].to_string();

            if relay.db.query_one(lasts, &[&ends_at]).await.get(0) {
                firing.insert(labels);
            } else {
                assert!(firing.remove(&labels), "{labels} ends none of {firing:?}");
            }
        }
    }
    firing
}

#[tokio::test]
async fn incidents_that_open_in_one_message_resolve_alone_or_together() {
    let mut relay = push_relay("  shop: {verifier: generic_api_key, secret: KEY}").await;
    for number in 1..=12 {
        relay
            .add_subscription("shop", &format!("app-{number}"), &[])
            .await;
    }
    relay.config.add_file("alertmanager.js", SCRIPT);

    // One statement changes all of them, so that one evaluation sees that.
    let steps = [
        Run(
            "subscriptions add hooks.system URL --name am --ordered --transform \
             DIR/alertmanager.js",
        ),
        Sql("update subscription_cursors set state = 'paused' where source = 'NAME'"),
        Store(1, "cus_fine"),
        AGE_PAUSES,
    ];
    run(&mut relay, &steps).await;
    let alerts = system_events(&relay, "paused.opened").await;
    let text = alerts[0]["text"].to_string();
    assert!(text.contains(" and 2 more. For example: "), "{text}");
    assert_eq!(firing(&relay, 1).await.len(), 12);

    run(&mut relay, &[Run("subscriptions rm app-12 --yes")]).await;
    system_events(&relay, "paused.opened paused.ended").await;
    assert_eq!(firing(&relay, 2).await.len(), 11);

    let steps = [Sql(
        "update subscription_cursors set cursor = 1, state = 'active' where state = 'paused'",
    )];
    run(&mut relay, &steps).await;
    system_events(&relay, "paused.opened paused.ended paused.ended").await;
    assert_eq!(firing(&relay, 3).await, BTreeSet::new());
}
