//! `deliveries`, and `replay` by the relay.

use crate::support::relay::{
    add_subscription, as_admin, as_listener, assert_says, push_relay, show_delivery, store_demo,
    wait_for_deliveries, whole_relay,
};
use hooks_testkit::receiver::{Receiver, Script};
use hooks_testkit::{TIMEOUT, until};
use serde_json::json;

#[tokio::test]
async fn failed_deliveries_are_retried_by_filter_and_by_name() {
    let relay = push_relay("").await;
    let receiver = Receiver::start().await;
    receiver.respond("/a", Script::status(500));
    add_subscription(&relay, "a", &receiver.url("/a"), &["--retry", "none"]).await;
    for n in 1..=4 {
        store_demo(&relay, &format!("id-{n}"), b"{}").await;
    }

    let failed = wait_for_deliveries(&relay, "a", "failed", 4, 1).await;
    let explanation = show_delivery(&relay, &failed[0]).await;
    assert!(
        explanation.contains("Given up after 1 attempt.")
            && explanation.contains("500 Internal Server Error"),
        "{explanation}"
    );

    let plan = as_admin(&relay)
        .json(&["deliveries", "retry", "-s", "a", "--dry-run"])
        .await
        .remove(0);
    assert_eq!(plan["count"], json!(4));
    assert_eq!(plan["dry_run"], json!(true));

    let none = as_admin(&relay)
        .json(&[
            "deliveries",
            "retry",
            "-s",
            "a",
            "--status",
            "503",
            "--dry-run",
        ])
        .await;
    assert_eq!(none[0]["count"], 0);

    let output = as_admin(&relay)
        .run(&["deliveries", "retry", "--source", "demo"])
        .await;
    assert_says(&output, 2, &["4 deliveries given up", "--yes"]);

    let output = as_admin(&relay).run(&["deliveries", "retry"]).await;
    assert_says(&output, 2, &["--all"]);

    receiver.respond("/a", Script::status(200));
    let output = as_admin(&relay)
        .run(&["deliveries", "retry", "demo/1"])
        .await;
    assert_says(&output, 0, &["1 delivery: 1 delivered"]);

    wait_for_deliveries(&relay, "a", "delivered", 1, 2).await;

    let done = as_admin(&relay)
        .run(&[
            "deliveries",
            "retry",
            "--source",
            "demo",
            "--status",
            "500",
            "--yes",
        ])
        .await;
    assert_says(
        &done,
        0,
        &["3 deliveries given up", "3 deliveries: 3 delivered"],
    );

    wait_for_deliveries(&relay, "a", "delivered", 4, 2).await;

    let output = as_admin(&relay)
        .run(&["deliveries", "retry", "--all", "--yes"])
        .await;
    assert_says(&output, 3, &["no matching delivery"]);

    let again = as_admin(&relay)
        .run(&["deliveries", "retry", "demo/1", "--subscription", "a"])
        .await;
    assert_says(
        &again,
        4,
        &[
            "delivered",
            "only one that is waiting, retrying or given up",
        ],
    );

    let mixed = as_admin(&relay)
        .run(&["deliveries", "retry", "demo/1", "dlv_nosuch"])
        .await;
    assert_says(&mixed, 4, &["dlv_nosuch"]);
}

#[tokio::test]
async fn pending_deliveries_are_cancelled_and_a_pause_is_explained() {
    let relay = push_relay("  retry: {schedule: [1h]}\n").await;
    let receiver = Receiver::start().await;
    receiver.respond("/a", Script::status(503).header("Retry-After", "7200"));
    add_subscription(&relay, "a", &receiver.url("/a"), &[]).await;
    for n in 1..=3 {
        store_demo(&relay, &format!("id-{n}"), b"{}").await;
    }

    let pending = wait_for_deliveries(&relay, "a", "pending", 3, 1).await;
    let explanation = show_delivery(&relay, &pending[0]).await;
    assert!(
        explanation.contains("Retry-After")
            && explanation.contains("responded with 503 Service Unavailable"),
        "{explanation}"
    );

    as_admin(&relay)
        .run(&["subscriptions", "pause", "a", "-r", "too loud"])
        .await
        .expect_success();
    let explanation = show_delivery(&relay, &pending[0]).await;
    for part in [
        "The subscription is paused by the API token",
        "too loud",
        "hooksctl subscriptions resume a",
    ] {
        assert!(explanation.contains(part), "no {part:?} in {explanation}");
    }

    let output = as_admin(&relay)
        .run(&["deliveries", "retry", "demo/1"])
        .await;
    assert_says(&output, 4, &["paused"]);

    let output = as_admin(&relay)
        .run(&["deliveries", "cancel", "demo/3"])
        .await;
    assert_says(&output, 0, &["cancelled dlv_"]);

    let output = as_admin(&relay)
        .run(&["deliveries", "cancel", &pending[0]])
        .await;
    assert_says(
        &output,
        4,
        &["only one that is waiting, retrying or given up"],
    );

    let output = as_admin(&relay)
        .run(&[
            "deliveries",
            "cancel",
            "-s",
            "a",
            "--state",
            "given-up",
            "--dry-run",
        ])
        .await
        .expect_success();
    assert_eq!(output.stdout.trim(), "0 deliveries given up");

    let plan = as_admin(&relay)
        .json(&["deliveries", "cancel", "-s", "a", "--dry-run"])
        .await
        .remove(0);
    assert_eq!(plan["count"], 2);

    let later = as_admin(&relay)
        .json(&[
            "deliveries",
            "cancel",
            "-s",
            "a",
            "--until",
            "1h",
            "--dry-run",
        ])
        .await
        .remove(0);
    assert_eq!(later["count"], 0);

    let output = as_admin(&relay)
        .run(&["deliveries", "cancel", "-s", "a"])
        .await;
    assert_says(&output, 2, &["2 deliveries in the backlog", "--yes"]);

    let output = as_admin(&relay)
        .run(&["deliveries", "cancel", "-s", "a", "-y"])
        .await;
    assert_says(&output, 0, &["cancelled 2"]);

    let list = as_admin(&relay)
        .run(&["deliveries", "list", "--state", "cancelled", "-n", "2"])
        .await
        .expect_success();
    assert_eq!(
        list.stdout.matches("Cancelled").count(),
        2,
        "{}",
        list.stdout
    );
    assert!(list.stderr.contains("There are more"), "{}", list.stderr);
}

#[tokio::test]
async fn relay_replays_events_to_listeners_and_subscriptions() {
    let relay = whole_relay("").await;
    let receiver = Receiver::start().await;
    add_subscription(&relay, "a", &receiver.url("/a"), &[]).await;
    store_demo(&relay, "one", b"{\"n\":1}").await;
    wait_for_deliveries(&relay, "a", "delivered", 1, 1).await;

    let listener = as_listener(&relay)
        .launch(&["tail", "demo", "--after", "latest", "--json"])
        .start();
    until(TIMEOUT, "the listener", async || {
        let row = relay
            .db
            .query_one("select count(*) from listeners", &[])
            .await;
        row.get::<_, i64>(0) == 1
    })
    .await;

    let done = as_admin(&relay)
        .run(&["replay", "demo/1", "--listeners"])
        .await;
    assert_says(&done, 0, &["demo/1 sent to 1 listener"]);
    let done = as_admin(&relay)
        .run(&["replay", "demo/1", "--subscription", "a"])
        .await;
    assert_says(&done, 0, &["1 event of demo to a: 1 delivered"]);

    let arrived = receiver.wait_for(2, TIMEOUT).await;
    assert_eq!(arrived[1].header("x-hooks-replay"), Some("1"));

    listener.wait_log("\"replay\":true", TIMEOUT).await;

    let output = as_admin(&relay).run(&["replay", "demo/1"]).await;
    assert_says(&output, 2, &["--to <URL>", "--subscription", "--listeners"]);

    let both = as_admin(&relay)
        .run(&["replay", "demo/1", "--to", "3000", "--listeners"])
        .await;
    assert_says(&both, 2, &["cannot be used with"]);

    let missing = as_admin(&relay)
        .run(&["replay", "demo/99", "--subscription", "all"])
        .await;
    assert_says(&missing, 3, &["no event demo/99"]);

    let many = as_admin(&relay)
        .run(&["replay", "-y", "demo/1..9999", "--listeners"])
        .await;
    assert_says(&many, 2, &["single events"]);

    // Some of the numbers do not exist.
    store_demo(&relay, "two", b"{\"n\":2}").await;
    wait_for_deliveries(&relay, "a", "delivered", 2, 1).await;

    let all = as_admin(&relay)
        .run(&[
            "replay",
            "-y",
            "demo",
            "--since",
            "1h",
            "--subscription",
            "a",
        ])
        .await
        .expect_success();
    assert_says(&all, 0, &["2 events of demo to a: 2 delivered"]);
    wait_for_deliveries(&relay, "a", "delivered", 2, 2).await;
}
