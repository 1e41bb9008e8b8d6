//! `subscriptions`: how operators manage subscriptions.

use crate::support::relay::{
    add_subscription, as_admin, assert_says, push_relay, whole_relay, yaml,
};
use hooks_testkit::TIMEOUT;
use hooks_testkit::receiver::Receiver;
use hooks_testkit::relay::{ADMIN, Relay};
use serde_json::json;

#[tokio::test]
async fn subscription_is_created_paused_changed_and_deleted() {
    let relay = whole_relay("").await;
    let receiver = Receiver::start().await;
    let url = receiver.url("/a");
    let secret =
        add_subscription(&relay, "a", &url, &["--max-in-flight", "3", "--rate", "50"]).await;

    check_listing(&relay, &url).await;
    pause_and_update(&relay).await;
    rotate_secret(&relay, &secret).await;
    resume_and_test(&relay, &receiver).await;
    delete_subscription(&relay).await;

    let logs = relay.inspector().logs();
    assert!(
        !logs.contains("whsec_") && !logs.contains(ADMIN),
        "a secret is logged"
    );
}

async fn check_listing(relay: &Relay, url: &str) {
    let list = as_admin(relay)
        .run(&["subscriptions", "list"])
        .await
        .expect_success()
        .stdout;
    assert!(
        list.starts_with("Name ") && list.contains("Up to date") && list.contains(url),
        "{list}"
    );

    let made = as_admin(relay)
        .json(&["subscriptions", "show", "a"])
        .await
        .remove(0);
    assert_eq!(made["max_in_flight"], json!(3));
    assert_eq!(made["rate"], json!(50.0));
}

/// Pauses the subscription `a`, changes its settings, and renames it to `b`.
async fn pause_and_update(relay: &Relay) {
    as_admin(relay)
        .run(&["subscriptions", "pause", "a", "--reason", "moving house"])
        .await
        .expect_success();
    let shown = as_admin(relay)
        .run(&["subscriptions", "show", "a"])
        .await
        .expect_success()
        .stdout;
    assert!(
        shown.contains("Paused by the API token") && shown.contains("moving house"),
        "{shown}"
    );

    let switches = [
        "--preserve-method",
        "--forward-credentials",
        "--keep-proxy-headers",
    ];
    as_admin(relay)
        .run(&[&["subscriptions", "update", "a"][..], &switches[..]].concat())
        .await
        .expect_success();
    let switched = as_admin(relay)
        .run(&["subscriptions", "show", "a"])
        .await
        .expect_success()
        .stdout;
    for label in ["\nMethod ", "\nCredentials ", "\nProxy headers "] {
        assert!(
            !shown.contains(label) && switched.contains(label),
            "{label:?}: {shown}{switched}"
        );
    }

    let args = [
        "subscriptions",
        "update",
        "a",
        "--name",
        "b",
        "--unset=rate",
        "--ordered",
    ];
    let both = as_admin(relay)
        .run(&[&args[..], &["--rate=5"]].concat())
        .await;
    assert_says(&both, 2, &["`rate` is given twice"]);

    as_admin(relay).run(&args).await.expect_success();
    let changed = as_admin(relay)
        .json(&["subscriptions", "show", "b"])
        .await
        .remove(0);
    assert_eq!(changed["rate"], json!(null));
    assert_eq!(changed["ordered"], json!(true));
}

async fn rotate_secret(relay: &Relay, old_secret: &str) {
    let rotated = as_admin(relay)
        .run(&["subscriptions", "set-secret", "b", "--generate-secret"])
        .await
        .expect_success();
    assert!(
        rotated.stdout.starts_with("whsec_") && rotated.stdout.trim() != old_secret,
        "{rotated:?}"
    );
    assert!(!rotated.stderr.contains("whsec_"), "{rotated:?}");
    assert!(
        rotated.stderr.contains("both secrets sign until 20"),
        "{rotated:?}"
    );

    let shown = as_admin(relay)
        .run(&["subscriptions", "show", "b"])
        .await
        .expect_success()
        .stdout;
    assert!(shown.contains("both secrets sign until 20"), "{shown}");

    let output = as_admin(relay)
        .run(&[
            "subscriptions",
            "set-secret",
            "b",
            "--generate-secret",
            "--now",
        ])
        .await;
    assert_says(&output, 0, &["only the new secret signs"]);
}

async fn resume_and_test(relay: &Relay, receiver: &Receiver) {
    as_admin(relay)
        .run(&["subscriptions", "resume", "b"])
        .await
        .expect_success();

    let tested = as_admin(relay)
        .run(&["subscriptions", "test", "b"])
        .await
        .expect_success()
        .stdout;
    assert!(tested.contains("200 OK"), "{tested}");

    let arrived = receiver.wait_for(1, TIMEOUT).await;
    assert_eq!(arrived[0].header("x-hooks-source"), Some("demo"));
    assert_eq!(arrived[0].header("x-hooks-event-type"), Some("hooks.test"));
}

async fn delete_subscription(relay: &Relay) {
    let output = as_admin(relay).run(&["subscriptions", "rm", "b"]).await;
    assert_says(&output, 2, &["nothing was done", "--yes"]);

    as_admin(relay)
        .run(&["subscriptions", "rm", "b", "--yes"])
        .await
        .expect_success();
    let none = as_admin(relay)
        .run(&["subscriptions", "list"])
        .await
        .expect_success();
    assert!(
        none.stdout.is_empty() && none.stderr.contains("subscriptions add"),
        "{none:?}"
    );
}

#[tokio::test]
async fn apply_plans_and_creates_declared_subscriptions() {
    let relay = push_relay("").await;
    let receiver = Receiver::start().await;
    let declare = |more: &str| {
        let a = receiver.url("/a");
        let b = receiver.url("/b");
        let two = format!(
            "  subscriptions:\n    a: {{source: demo, url: '{a}', start: 0{more}}}\n    \
             b: {{source: demo, url: '{b}', secret: '${{B_SECRET:-a-secret-of-sixteen}}'}}\n"
        );

        // This command must not need the secret of a provider.
        relay
            .config
            .rewrite(&yaml(&two).replace("secret: whsec", "secret: ${NOT_SET_HERE} # whsec"));
    };
    add_subscription(&relay, "old", &receiver.url("/old"), &[]).await;

    declare("");
    let plan = as_admin(&relay)
        .run(&["subscriptions", "apply", "--dry-run"])
        .await;
    assert_eq!(plan.code(), 1, "{plan:?}");
    for part in ["+ a: demo to", "+ b: demo to", "old", "not changed"] {
        assert!(plan.stdout.contains(part), "no {part:?} in {}", plan.stdout);
    }

    let output = as_admin(&relay)
        .run(&["subscriptions", "apply", "--show-secrets"])
        .await;
    assert_says(&output, 2, &["nothing was done", "--yes"]);

    let done = as_admin(&relay)
        .run(&["subscriptions", "apply", "--yes", "--show-secrets"])
        .await
        .expect_success();
    assert_eq!(
        done.stdout.matches("whsec_").count(),
        1,
        "only the secret that was made: {}",
        done.stdout
    );
    assert!(
        !done.stdout.contains("sixteen") && !done.stderr.contains("sixteen"),
        "{done:?}"
    );

    let output = as_admin(&relay).run(&["subscriptions", "apply"]).await;
    assert_says(&output, 0, &["nothing to do", "keep their signing secrets"]);

    declare(", max_in_flight: '${MOST:-2}'");
    let done = as_admin(&relay)
        .run(&["subscriptions", "apply", "--yes", "--prune"])
        .await
        .expect_success();
    assert!(
        done.stdout.contains("~ a: max_in_flight 256 → 2"),
        "{}",
        done.stdout
    );

    let all = as_admin(&relay).json(&["subscriptions", "list"]).await;
    let names: Vec<_> = all
        .iter()
        .map(|push| (&push["name"], &push["max_in_flight"]))
        .collect();
    assert_eq!(
        names,
        [
            (&json!("a"), &json!(2)),
            (&json!("b"), &json!(256)),
            (&json!("old"), &json!(256))
        ]
    );

    for missing in ["", "  subscriptions:\n"] {
        relay.config.rewrite(&yaml(missing));
        let output = as_admin(&relay)
            .run(&["subscriptions", "apply", "--yes", "--prune"])
            .await;
        assert_says(&output, 2, &["`{}`"]);
    }

    relay.config.rewrite(&yaml("  subscriptions: {}\n"));
    let output = as_admin(&relay)
        .run(&["subscriptions", "apply", "--yes", "--prune"])
        .await;
    assert_says(&output, 0, &["has not created"]);

    let left = as_admin(&relay).json(&["subscriptions", "list"]).await;
    assert_eq!(left.len(), 1);
    assert_eq!(left[0]["name"], json!("old"));

    relay.config.rewrite(&yaml(
        "  subscriptions:\n    c: {source: demo, url: x, speed: 9}\n",
    ));
    let output = as_admin(&relay).run(&["subscriptions", "apply"]).await;
    assert_says(&output, 2, &["push.subscriptions.c", "speed"]);
}
