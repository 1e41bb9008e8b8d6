//! What `status`, `subscriptions list`, `subscriptions show` and a bulk retry print. Where a screen
//! needs exact ages or large numbers, a receiver plays the inspector.

use crate::support::relay::{
    add_subscription, as_admin, push_relay, store_demo, wait_for_deliveries,
};
use crate::support::screen;
use crate::support::summaries::{assert_screen, play, played, problem};
use hooks_testkit::TIMEOUT;
use hooks_testkit::process::Signal;
use hooks_testkit::receiver::Script;
use hooks_testkit::relay::{ADMIN, Relay};
use serde_json::json;

const RETRY: [&str; 5] = ["deliveries", "retry", "--source", "demo", "--yes"];

async fn play_four_subscriptions(relay: &Relay) {
    add_subscription(relay, "model", &relay.receiver.url("/"), &[]).await;
    let list = relay.get(ADMIN, "/api/subscriptions").await.json();

    let mut items = Vec::new();
    for (name, source, backlog, url) in [
        (
            "billing",
            "stripe",
            44,
            "billing.example.com/webhooks/stripe",
        ),
        ("ledger", "stripe", 0, "ledger.example.com/in"),
        ("previews", "github", 96, "ci.example.com/hook"),
        ("warehouse", "orders", 1212, "wms.example.com/orders"),
    ] {
        let mut item = list["items"][0].clone();
        item["id"] = json!(format!("sub_{name}"));
        item["name"] = json!(name);
        item["source"] = json!(source);
        item["lag"]["events"] = json!(backlog);
        item["url"] = json!(format!("https://{url}"));
        items.push(item);
    }
    items[0]["failed"] = json!(5);
    items[2]["state"] = json!("paused");
    play(relay, "/api/subscriptions", &json!({"items": items}));

    let mut problems = Vec::new();
    for (name, label) in [("billing", "Failures"), ("warehouse", "Lagging")] {
        let mut item = problem(name, "error", 0, "It fails.");
        item["subject"]["subscription_id"] = json!(format!("sub_{name}"));
        item["label"] = json!(label);
        problems.push(item);
    }
    play(relay, "/api/problems", &json!({"items": problems}));
}

#[tokio::test]
async fn push_list_shrinks_its_urls_first() {
    let relay = push_relay("").await;
    play_four_subscriptions(&relay).await;
    let list = || played(&relay, &["subscriptions", "list"]);

    let wide = "
Name       Source  Status        Backlog  Given up  URL
billing    stripe  ✕ Failures         44         5  https://billing.example.com/webhooks/stripe
ledger     stripe  ✓ Up to date        0         0  https://ledger.example.com/in
previews   github  - Paused           96         0  https://ci.example.com/hook
warehouse  orders  ✕ Lagging       1,212         0  https://wms.example.com/orders";
    assert_screen(list(), 100, 0, wide).await;

    let narrow = "
Name       Source  Status        Backlog  Given up  URL
billing    stripe  ✕ Failures         44         5  billing.example.com/webhook…
ledger     stripe  ✓ Up to date        0         0  ledger.example.com/in
previews   github  - Paused           96         0  ci.example.com/hook
warehouse  orders  ✕ Lagging       1,212         0  wms.example.com/orders";
    assert_screen(list(), 80, 0, narrow).await;

    let ascii = "
Name       Source  Status           Backlog  Given up  URL
billing    stripe  FAIL Failures         44         5  billing.example.com/we...
ledger     stripe  ok   Up to date        0         0  ledger.example.com/in
previews   github  -    Paused           96         0  ci.example.com/hook
warehouse  orders  FAIL Lagging       1,212         0  wms.example.com/orders";
    assert_screen(list().env("LANG", "C"), 80, 0, ascii).await;
}

/// A relay whose subscription `billing` has one delivery that was given up, and two that retry.
async fn relay_with_failures() -> Relay {
    let relay = push_relay("").await;
    relay.receiver.respond("/", Script::status(500));
    let url = relay.receiver.url("/");
    add_subscription(&relay, "billing", &url, &["--retry", "none"]).await;
    store_demo(&relay, "one", b"{}").await;
    wait_for_deliveries(&relay, "billing", "failed", 1, 1).await;

    relay
        .ctl(&["subscriptions", "update", "billing", "--retry", "1h"])
        .await;
    store_demo(&relay, "two", b"{}").await;
    store_demo(&relay, "three", b"{}").await;
    wait_for_deliveries(&relay, "billing", "pending", 2, 1).await;
    relay
}

#[tokio::test]
async fn retries_and_given_up_deliveries_are_one_problem() {
    let relay = relay_with_failures().await;

    let problems = relay.get(ADMIN, "/api/problems").await.json();
    let problems = problems["items"].as_array().expect("a list");
    assert_eq!(problems.len(), 1, "{problems:?}");
    assert_eq!(problems[0]["severity"], "error");

    let shown = relay
        .ctl(&["subscriptions", "show", "billing"])
        .await
        .stdout;
    for part in [
        "2 events fail with 500, and 1 more was given up.",
        "application's own output",
    ] {
        assert_eq!(shown.matches(part).count(), 1, "{shown}");
    }
}

#[tokio::test]
async fn retry_asks_and_reports_its_results() {
    let relay = relay_with_failures().await;
    relay.receiver.respond_with("/", |request| {
        let is_last = request.header("x-hooks-provider-id") == Some("three");
        Script::status(if is_last { 500 } else { 200 })
    });

    let retry = as_admin(&relay).launch(&["deliveries", "retry", "--subscription", "billing"]);
    let running = retry.terminal(screen::COLUMNS).start();
    running
        .wait_log("2 in the backlog and 1 given up, received", TIMEOUT)
        .await;
    running.wait_log("[y/N]", TIMEOUT).await;
    running.write("y\n");
    assert_eq!(running.wait_exit(TIMEOUT).await.code(), Some(1));

    let expected = "
Retry 3 deliveries to billing? [y/N] y
3 deliveries to billing: 2 delivered, 1 retrying";
    let shown = screen::shown(&running);
    assert!(shown.contains(expected), "{shown}");
}

#[tokio::test]
async fn ctrl_c_only_stops_watching_a_retry() {
    let relay = relay_with_failures().await;

    // With the default timeout, the requests would end just when the wait is first reported.
    relay
        .ctl(&["subscriptions", "update", "billing", "--timeout", "25s"])
        .await;

    // The command follows the delivery that was given up first, and then the two of the backlog.
    relay.receiver.respond_with("/", |request| {
        if request.header("x-hooks-provider-id") == Some("one") {
            Script::status(200)
        } else {
            Script::hang()
        }
    });

    let retry = as_admin(&relay).launch(&RETRY);
    let running = retry.terminal(screen::COLUMNS).start();
    running.wait_log("Waiting: billing has 2", TIMEOUT).await;
    running.signal(Signal::Int);
    assert!(!running.wait_exit(TIMEOUT).await.success());

    let shown = screen::shown(&running);
    assert!(
        shown.contains("3 deliveries: 1 delivered, 2 waiting"),
        "{shown}"
    );
}
