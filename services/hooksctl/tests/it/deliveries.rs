//! `deliveries`: retrying what has failed.

use crate::support::relay::{
    add_subscription, as_admin, assert_says, push_relay, show_delivery, store_demo,
    wait_for_deliveries,
};
use hooks_testkit::receiver::{Receiver, Script};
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
