//! Events whose body a subscription's filter needs and cannot read.

use crate::support::pages::assert_has;
use crate::support::receiver_outage::system_events;
use crate::support::remedies::code;
use crate::support::store_event;
use crate::support::unreadable_events::{
    JSON, NAN, by_subscription, kept, relay, run, store, until_all_are_filtered,
};
use hooks_testkit::TIMEOUT;

const SMALL: &[u8] = br#"{"type": "paid", "amount": 5}"#;

#[tokio::test]
async fn event_is_kept_only_if_its_broken_body_would_decide() {
    let relay = relay().await;
    for (name, filter) in [
        ("negated", r#"{"$not": {"body": {"amount": 5}}}"#),
        ("by-type", "type=paid"),
        ("other-method", "amount>=1000 method=PUT"),
        (
            "any-post",
            r#"{"$or": [{"body": {"amount": 1}}, {"method": "POST"}]}"#,
        ),
        ("asks-for-them", r#"{"body": {"$exist": false}}"#),
    ] {
        relay
            .add_subscription("shop", name, &["--where", filter])
            .await;
    }

    let form = ("Content-Type", "application/x-www-form-urlencoded");
    let many_fields = "a&".repeat(10_001);
    for (header, body) in [
        (JSON, NAN),
        (JSON, br#"{"amount": 50"#),
        (JSON, b"{\"amount\": 5000, \"name\": \"\xe9\"}"),
        (("Content-Encoding", "gzip"), b"\x1f\x8b broken"),
        (("Content-Encoding", "compress"), b"\x1f\x9d"),
        (form, NAN),
        (form, many_fields.as_bytes()),
        (("Content-Type", "text/xml"), b"<amount>5000</amount>"),
    ] {
        store_event(&relay, "shop", &[header], body).await;
    }
    until_all_are_filtered(&relay).await;

    assert_eq!(
        kept(&relay).await,
        "by-type: 1 2 3 4 5 6 7; large: 1 2 3 4 5 6 7 8; negated: 1 2 3 4 5 6 7 8"
    );
    assert_eq!(
        by_subscription(&relay, "deliveries").await,
        "any-post: 1 2 3 4 5 6 7 8; asks-for-them: 1 2 3 4 5 6 7 8"
    );
}

#[tokio::test]
async fn commands_of_the_alert_list_send_and_dismiss_only_its_events() {
    let relay = relay().await;
    relay.ctl(&["subscriptions", "pause", "large"]).await;
    for body in [SMALL, NAN, SMALL, NAN] {
        store_event(&relay, "shop", &[JSON], body).await;
    }
    relay.ctl(&["subscriptions", "resume", "large"]).await;

    let alerts = system_events(&relay, "unreadable_events.opened").await;
    let alert = alerts[0]["text"].as_str().expect("a text");
    assert_has(alert, &["2 events were not sent", "shop/2, shop/4."]);

    let listed = run(&relay, code(alert, "hooksctl events")).await.stdout;
    assert_eq!(listed.matches("Unreadable: large").count(), 2, "{listed}");
    assert_eq!(listed.lines().count(), 3, "{listed}");

    store(&relay, &[NAN]).await;
    run(&relay, &format!("{} --yes", code(alert, "hooksctl replay"))).await;
    assert_eq!(by_subscription(&relay, "deliveries").await, "large: 2 4");
    assert_eq!(relay.receiver.wait_for(2, TIMEOUT).await[0].body, NAN);

    run(&relay, code(alert, "hooksctl doctor")).await;
    assert_eq!(kept(&relay).await, "large: 5");
}
