//! Events whose body a subscription's filter needs and cannot read.

use crate::support::pages::{assert_has, page};
use crate::support::remedies::{follow, submit};
use crate::support::unreadable_events::{NAN, kept, relay, run, store};
use hooks_testkit::events::NewEvent;
use hooks_testkit::relay::{ADMIN, Relay};
use hooks_testkit::{TIMEOUT, until};
use serde_json::Value;

/// The problem about the unreadable events of a subscription, or null.
async fn problem(relay: &Relay, name: &str) -> Value {
    let list = relay.get(ADMIN, "/api/problems").await.json();
    let mut problems = list["items"].as_array().expect("items").iter();
    let found =
        problems.find(|one| one["kind"] == "unreadable_events" && one["subject"]["name"] == name);
    found.cloned().unwrap_or_default()
}

async fn dismiss_path(relay: &Relay) -> String {
    let step = &problem(relay, "large").await["next_step"];
    let id = step["occurrence_id"].as_str().expect("an id");
    format!("/problems/{id}/dismiss")
}

#[tokio::test]
async fn commands_and_pages_say_why_the_event_was_not_sent() {
    let relay = relay().await;
    relay.add_subscription("shop", "all", &[]).await;
    store(&relay, &[NAN]).await;

    let show = ["deliveries", "show", "shop/1", "-s", "large"];
    let why = relay.try_ctl_with(&show, &[]).await.stderr;
    assert_has(&why, &["cannot tell whether it matches", "not valid JSON"]);

    let event = page(&relay, "/events/shop/1").await;
    assert_has(&event, &["Not sent to large", "cannot read the body"]);
    assert!(!event.contains("Filtered out"), "{event}");
    let list = page(&relay, "/events?state=unreadable").await;
    assert_has(&list, &["large · unreadable"]);

    let replay = ["replay", "shop/1", "--subscription", "large"];
    let refusal = relay.try_ctl_with(&replay, &[]).await.stderr;
    assert_has(&refusal, &["nothing was sent", "1 event (1 unreadable)"]);

    let advice = run(&relay, "subscriptions show large").await.stdout;
    assert_has(&advice, &["1 unreadable event was not sent"]);
    assert_has(&follow(&relay, &advice, "List:").await.stdout, &["shop/1"]);
    follow(&relay, &advice, "Send:").await;
    assert_eq!(relay.receiver.requests_to("/large").len(), 1);
    assert_eq!(problem(&relay, "large").await, Value::Null);

    store(&relay, &[NAN]).await;
    let advice = run(&relay, "subscriptions show large").await.stdout;
    follow(&relay, &advice, "Dismiss:").await;
    assert_eq!(problem(&relay, "large").await, Value::Null);
}

#[tokio::test]
async fn administrator_dismisses_only_the_events_that_were_shown() {
    let relay = relay().await;
    relay
        .add_subscription("shop", "other", &["--where", "amount=1"])
        .await;
    store(&relay, &[NAN, NAN, NAN]).await;
    let path = dismiss_path(&relay).await;
    let api_path = format!("/api{path}");

    let (_, operator) = relay.user("otto", "operator", &["shop"]).await;
    let refused = relay.call(&operator, "POST", &api_path, Value::Null).await;
    assert_eq!(refused.status, 403);

    // Meanwhile, somebody sends the last of them, and another arrives.
    run(&relay, "replay shop/3 --subscription large --ignore-filter").await;
    store(&relay, &[NAN]).await;

    assert_has(&page(&relay, &path).await, &["bodies of shop/1, shop/2."]);
    submit(&relay, &path, "").await;
    let repeated = relay.call(ADMIN, "POST", &api_path, Value::Null).await;

    assert_eq!(repeated.status, 204);
    assert_eq!(kept(&relay).await, "large: 4; other: 1 2 3 4");
    let audited = "select array_agg(affected) from audit where action = 'problem.dismiss'";
    relay.db.wait_for(audited, "{2}").await;
    let audit = page(&relay, "/audit").await;
    assert_has(&audit, &["dismissed unreadable events of large"]);
}

#[tokio::test]
async fn erasing_the_event_or_deleting_the_subscription_ends_the_problem() {
    let relay = relay().await;
    store(&relay, &[NAN, NAN]).await;

    run(&relay, "events erase shop/1 --yes").await;
    assert_eq!(kept(&relay).await, "large: 2");

    run(&relay, "subscriptions rm large --yes").await;
    assert_eq!(problem(&relay, "large").await, Value::Null);
}

#[tokio::test]
async fn flood_is_one_short_problem_that_one_request_dismisses() {
    let relay = relay().await;
    let broken = NewEvent {
        body: NAN.to_vec(),
        ..NewEvent::of("shop")
    };
    relay.db.append_copies(&broken, 25_000).await;

    let expected = "1,000+ unreadable events were not sent. The filter cannot read the bodies of \
        shop/1, shop/2, shop/3, shop/4, shop/5 and others up to shop/25000.";
    until(5 * TIMEOUT, "the whole flood", async || {
        let message = &problem(&relay, "large").await["message"];
        if message != expected {
            return Err(message.to_string());
        }
        Ok(())
    })
    .await;

    submit(&relay, &dismiss_path(&relay).await, "").await;

    assert_eq!(kept(&relay).await, "");
    let audited = "select sum(affected)::bigint from audit where action = 'problem.dismiss'";
    relay.db.wait_for(audited, "25000").await;
}
