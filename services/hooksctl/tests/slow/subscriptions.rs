//! `subscriptions`: how operators manage subscriptions.

mod apply;

use crate::support::relay::{
    add_subscription, as_admin, assert_says, push_relay, show_delivery, store_demo,
    wait_for_deliveries, wait_for_hand_over, whole_relay, yaml,
};
use hooks_testkit::process::run;
use hooks_testkit::receiver::{Receiver, Script};
use hooks_testkit::relay::{KEYS, Relay};
use hooks_testkit::{TIMEOUT, port, until};
use serde_json::json;

/// The receiver is down, the user finds out why nothing arrives, the receiver starts, and the event
/// arrives.
#[tokio::test]
async fn receiver_gets_its_events_after_an_outage() {
    let relay = push_relay(&format!(
        "  retry: {{schedule: [{}]}}\n",
        ["500ms"; 99].join(", ")
    ))
    .await;
    let address = format!("127.0.0.1:{}", port::free());
    let secret = add_subscription(&relay, "shop", &format!("http://{address}/hook"), &[]).await;
    assert!(secret.starts_with("whsec_"), "{secret}");

    store_demo(&relay, "one", b"{\"n\":1}").await;
    let id = wait_for_deliveries(&relay, "shop", "pending", 1, 1)
        .await
        .remove(0);

    // Wait for the pause between two attempts.
    let waiting = async || {
        let explanation = show_delivery(&relay, &id).await;
        if explanation.contains("Next attempt in") {
            Ok(explanation)
        } else {
            Err(explanation)
        }
    };
    let explanation = until(TIMEOUT, "the next attempt to be awaited", waiting).await;
    let refused = format!("Connection refused by {address}.");
    for part in [
        &id,
        "demo/1 → shop",
        "Retrying",
        &refused,
        "hooksctl deliveries retry",
    ] {
        assert!(explanation.contains(part), "no {part:?} in: {explanation}");
    }
    assert!(!explanation.contains('\u{1b}'), "{explanation:?}");

    let receiver = Receiver::start_on(address.parse().expect("an address")).await;
    let arrived = receiver.wait_for(1, TIMEOUT).await;
    assert_eq!(arrived[0].body, b"{\"n\":1}");

    wait_for_deliveries(&relay, "shop", "delivered", 1, 2).await;
    let explanation = show_delivery(&relay, &id).await;
    assert!(
        explanation.contains("Delivered") && explanation.contains("200 OK"),
        "{explanation}"
    );
}

#[tokio::test]
async fn errors_name_the_cause_and_have_their_own_exit_codes() {
    let relay = whole_relay("").await;
    let url = "http://127.0.0.1:9/hook";
    add_subscription(&relay, "a", url, &[]).await;

    let output = as_admin(&relay)
        .run(&["subscriptions", "add", "demo", url, "--name", "a"])
        .await;
    assert_says(&output, 4, &["already has this name"]);

    let output = as_admin(&relay)
        .run(&["subscriptions", "add", "nosuch", url])
        .await;
    assert_says(&output, 2, &["nosuch"]);

    let output = as_admin(&relay)
        .run(&["subscriptions", "add", "demo", "http://10.0.0.1/"])
        .await;
    assert_says(&output, 2, &["url", "private"]);

    let output = as_admin(&relay)
        .run(&["subscriptions", "add", "demo", "http://169.254.169.254/"])
        .await;
    assert_says(&output, 2, &["url"]);

    let output = as_admin(&relay)
        .run(&["subscriptions", "add", "demo", url, "--signing", "morse"])
        .await;
    assert_says(&output, 2, &["signing", "morse"]);

    let output = as_admin(&relay)
        .run(&["subscriptions", "add", "demo", url, "--retry", "soon"])
        .await;
    assert_says(&output, 2, &["--retry", "not a duration"]);

    let output = as_admin(&relay)
        .run(&["subscriptions", "update", "a"])
        .await;
    assert_says(&output, 2, &["nothing to change"]);

    let output = as_admin(&relay)
        .run(&["subscriptions", "show", "nosuch"])
        .await;
    assert_says(&output, 3, &["nosuch", "subscriptions list"]);

    let output = as_admin(&relay)
        .run(&["subscriptions", "pause", "sub_00000000000000000000000000"])
        .await;
    assert_says(&output, 3, &["sub_0000"]);

    let output = as_admin(&relay)
        .run(&["deliveries", "show", "dlv_nosuch"])
        .await;
    assert_says(&output, 3, &["dlv_nosuch"]);

    let nobody = as_admin(&relay)
        .run_with(&["subscriptions", "list"], &[("HOOKS_TOKEN", "hk_wrong")])
        .await;
    assert_says(&nobody, 4, &["401", "scope admin"]);

    let away = format!("http://127.0.0.1:{}", port::free());
    let away = as_admin(&relay)
        .run_with(&["subscriptions", "list"], &[("HOOKS_INSPECTOR", &away)])
        .await;
    assert_says(&away, 5, &["inspector", "subscriptions list --inspector"]);
}

#[tokio::test]
async fn signing_secrets_are_encrypted_with_a_new_key() {
    let relay = push_relay("").await;
    let receiver = Receiver::start().await;
    add_subscription(&relay, "a", &receiver.url("/a"), &[]).await;
    wait_for_hand_over(&relay).await;
    let both = format!("k2:ICEiIyQlJicoKSorLC0uLzAxMjM0NTY3ODk6Ozw9Pj8=,{KEYS}");
    let url = relay.db.url();
    let reencrypt = async |keys: &str| {
        let env = [
            ("HOOKS_DATABASE_URL", url.as_str()),
            ("HOOKS_SECRET_KEYS", keys),
        ];
        run("hooksctl", &["admin", "reencrypt"], &env, b"").await
    };

    assert_says(&reencrypt("").await, 2, &["HOOKS_SECRET_KEYS"]);

    let other = reencrypt(both.split_once(',').expect("two").0).await;
    assert_says(&other, 1, &["cannot be read", "HOOKS_SECRET_KEYS"]);
    assert_says(&reencrypt(&both).await, 0, &["2 encrypted again"]);
    assert_says(&reencrypt(&both).await, 0, &["0 encrypted again"]);
    let new = both.split_once(',').expect("two").0;
    assert_says(&reencrypt(new).await, 0, &["0 encrypted again"]);
    assert_says(&reencrypt(KEYS).await, 1, &["cannot be read"]);
}

#[tokio::test]
async fn stored_filter_keeps_every_digit() {
    let relay = push_relay("").await;
    let receiver = Receiver::start().await;
    let filter = r#"{"body": {"id": {"$in": [100000000000000000000001, 1e999]}}}"#;
    add_subscription(
        &relay,
        "one",
        &receiver.url("/"),
        &["--where", filter, "--ordered"],
    )
    .await;

    let exact_body = br#"{"id":100000000000000000000001}"#;
    store_demo(&relay, "rounded", br#"{"id":100000000000000000000000}"#).await;
    store_demo(&relay, "exact", exact_body).await;

    assert_eq!(
        receiver.wait_for(1, TIMEOUT).await[0].body[..],
        exact_body[..]
    );
}

#[tokio::test]
async fn disabled_subscription_shows_how_to_resume_it_and_to_retry_its_events() {
    let relay = push_relay("").await;
    let receiver = Receiver::start().await;
    receiver.respond("/", Script::status(410));
    add_subscription(&relay, "shop", &receiver.url("/"), &[]).await;

    for id in ["one", "two", "three", "four", "five"] {
        store_demo(&relay, id, b"{}").await;
    }
    let disabled = async || {
        let shown = as_admin(&relay)
            .run(&["subscriptions", "show", "shop"])
            .await
            .expect_success()
            .stdout;

        // The heading has the state. The note below it can be a moment ahead.
        let heading = shown.lines().next().unwrap_or_default();
        if heading.contains("Disabled") {
            Ok(shown)
        } else {
            Err(shown)
        }
    };
    let shown = until(TIMEOUT, "the subscription to be disabled", disabled).await;
    assert!(
        shown.contains("hooksctl subscriptions resume shop"),
        "{shown}"
    );

    receiver.respond("/", Script::status(200));
    let resumed = relay.ctl(&["subscriptions", "resume", "shop"]).await;
    let retry = "deliveries retry --subscription shop --status 410";
    assert!(resumed.stderr.contains(retry), "{resumed:?}");

    let arguments: Vec<&str> = retry.split(' ').chain(["--yes"]).collect();
    relay.ctl(&arguments).await;
    let delivered = "select count(*) from deliveries where state = 'delivered'";
    relay.db.wait_for(delivered, "5").await;
}

#[tokio::test]
async fn blocked_ordering_key_is_shown_until_the_setting_is_removed() {
    let relay = whole_relay("").await;
    let receiver = Receiver::start().await;
    receiver.respond("/", Script::status(400));
    add_subscription(
        &relay,
        "shop",
        &receiver.url("/"),
        &["--ordering-key", "customer", "--retry", "1h"],
    )
    .await;

    store_demo(&relay, "one", br#"{"customer": "cus_1"}"#).await;
    store_demo(&relay, "two", br#"{"customer": "cus_1"}"#).await;
    let blocked = async || {
        let shown = as_admin(&relay)
            .run(&["subscriptions", "show", "shop"])
            .await
            .expect_success()
            .stdout;
        if shown.contains("blocks 1 event with the key “cus_1”") {
            Ok(())
        } else {
            Err(shown)
        }
    };
    until(TIMEOUT, "a blocked key", blocked).await;

    let status = as_admin(&relay).run(&["status"]).await.stdout;
    assert!(status.contains("and 1 more waits behind it."), "{status}");

    let retried = as_admin(&relay)
        .run(&["deliveries", "retry", "demo/2"])
        .await;
    assert_says(
        &retried,
        0,
        &["0 delivered, 1 waiting", "an earlier delivery is failing"],
    );

    let update = [
        "subscriptions",
        "update",
        "shop",
        "--ordering-key",
        "customer",
        "--ordering-key",
        "typo",
    ];
    let message = as_admin(&relay).run(&update).await.expect_success().stderr;
    assert!(
        message.contains("2 of the last 2 events have a key") && message.contains("`typo`"),
        "{message}"
    );

    as_admin(&relay)
        .run(&["subscriptions", "update", "shop", "--unset=ordering_key"])
        .await
        .expect_success();
    receiver.wait_for(2, TIMEOUT).await;
}

#[tokio::test]
async fn advice_for_a_stopped_subscription_keeps_the_order() {
    let relay = whole_relay("").await;
    store_demo(&relay, "one", br#"{"a": 1, "n": 1}"#).await;
    store_demo(&relay, "two", br#"{"a": 1, "n": 2}"#).await;

    for (name, order) in [("keyed", "--ordering-key=a"), ("ordered", "--ordered")] {
        let receiver = Receiver::start().await;
        receiver.respond_in_turn("/", [400, 400, 204].map(Script::status));
        add_subscription(
            &relay,
            name,
            &receiver.url("/"),
            &[order, "--on-failure=stop", "--retry", "100ms"],
        )
        .await;
        let id = wait_for_deliveries(&relay, name, "failed", 1, 2)
            .await
            .remove(0);

        let advice = format!(
            "hooksctl deliveries retry -s {name} --state given-up && hooksctl subscriptions \
             resume {name}"
        );
        for command in [
            &["subscriptions", "show", name][..],
            &["deliveries", "show", &id],
        ] {
            let output = as_admin(&relay).run(command).await;
            let message = format!("{}{}", output.stdout, output.stderr);
            assert!(message.contains(&advice), "{message}");
        }

        as_admin(&relay)
            .run(&[
                "deliveries",
                "retry",
                "-s",
                name,
                "--state",
                "given-up",
                "--yes",
            ])
            .await
            .expect_success();
        as_admin(&relay)
            .run(&["subscriptions", "resume", name])
            .await
            .expect_success();
        let requests = receiver.wait_for(4, TIMEOUT).await;
        assert_eq!(
            requests
                .iter()
                .map(|request| request.json()["n"].clone())
                .collect::<Vec<_>>(),
            [1, 1, 1, 2]
        );
    }
}

#[tokio::test]
async fn apply_replaces_only_its_own_subscriptions_and_loses_none() {
    let relay = push_relay("").await;
    let url = &relay.receiver.url("/");
    let apply = async |name: &str, source: &str, url: &str| {
        let entry = format!("  subscriptions:\n    {name}: {{source: {source}, url: '{url}'}}\n");
        relay.config.rewrite(&yaml(&entry));
        as_admin(&relay)
            .run(&[
                "subscriptions",
                "apply",
                "--yes",
                "--prune",
                "--show-secrets",
            ])
            .await
    };
    let listed = async |field: &str| -> Vec<_> {
        as_admin(&relay)
            .json(&["subscriptions", "list"])
            .await
            .iter()
            .map(|push| push[field].clone())
            .collect()
    };

    add_subscription(&relay, "manual", url, &[]).await;
    apply("a", "demo", url).await.expect_success();
    let before = listed("id").await;

    for name in ["a", "b"] {
        let rejected = apply(name, "hooks.system", &url.replace("http", "ftp")).await;
        assert_says(&rejected, 2, &[&format!("push.subscriptions.{name}.url")]);
    }

    let output = apply("manual", "hooks.system", url).await;
    assert_says(&output, 2, &["hooksctl subscriptions rm"]);
    assert_eq!(listed("id").await, before);

    apply("a", "hooks.system", url).await.expect_success();
    assert_eq!(listed("id").await.len(), 2);

    let shown = as_admin(&relay)
        .run(&["subscriptions", "show", "a"])
        .await
        .expect_success()
        .stdout;
    assert!(
        shown.contains("hooks.system") && shown.contains("by the API token “test”"),
        "{shown}"
    );
}

#[tokio::test]
async fn filters_route_events_to_subscriptions() {
    let relay = push_relay("").await;
    let receiver = Receiver::start().await;
    add_subscription(
        &relay,
        "large",
        &receiver.url("/large"),
        &["--where", "amount>=1000"],
    )
    .await;
    add_subscription(
        &relay,
        "small",
        &receiver.url("/small"),
        &["--where", r#"{"body": {"amount": {"$lt": 1000}}}"#],
    )
    .await;

    for amount in [5, 1000, 7] {
        store_demo(&relay, "one", format!("{{\"amount\":{amount}}}").as_bytes()).await;
    }
    let arrived = receiver.wait_for(3, TIMEOUT).await;
    let paths: Vec<_> = arrived
        .iter()
        .map(|request| (request.path(), request.body.len()))
        .collect();
    assert_eq!(
        paths.iter().filter(|path| **path == ("/large", 15)).count(),
        1,
        "{paths:?}"
    );
    assert_eq!(
        paths.iter().filter(|path| **path == ("/small", 12)).count(),
        2,
        "{paths:?}"
    );

    let list = as_admin(&relay)
        .run(&["subscriptions", "list"])
        .await
        .expect_success()
        .stdout;
    for part in [" amount>=1000 ", r#" {"body":{"amount":{"$lt":1000}}} "#] {
        assert!(list.contains(part), "{list}");
    }

    try_filters_on_stored_events(&relay).await;
    update_filter(&relay).await;
    apply_declared_filter(&relay, &receiver).await;
}

async fn try_filters_on_stored_events(relay: &Relay) {
    let tried = as_admin(relay)
        .run(&["filters", "try", "demo", "--where", "amount>=1000"])
        .await
        .expect_success()
        .stdout;
    let excluded = "2 excluded by body.amount: {\"$gte\":1000}: demo/3, demo/1\n";
    assert_eq!(
        tried,
        format!("1 of the last 3 events match: demo/2\n{excluded}")
    );

    let printed = as_admin(relay)
        .json(&[
            "filters",
            "try",
            "demo",
            "--where",
            "type=a",
            "--print-where",
        ])
        .await;
    assert_eq!(printed, [json!({"type": "a"})]);

    let busy = "select count(*) from deliveries where state <> 'delivered'";
    hooks_testkit::until(TIMEOUT, "the results", async || {
        relay.db.query_one(busy, &[]).await.get::<_, i64>(0) == 0
    })
    .await;
    let replayed = as_admin(relay)
        .run(&["replay", "demo/1", "--subscription", "all"])
        .await;
    assert_says(
        &replayed,
        0,
        &["filter left out 1 event", "to all matching subscriptions"],
    );

    let newest = as_admin(relay)
        .json(&[
            "filters", "try", "demo", "--where", "amount=7", "--limit", "1",
        ])
        .await
        .remove(0);
    assert_eq!(newest["checked"], json!(1));
    assert_eq!(newest["matching"], json!(1));

    let nosuch = as_admin(relay)
        .run(&["filters", "try", "nosuch", "--where", "amount=7"])
        .await;
    assert_says(&nosuch, 3, &["nosuch"]);
}

async fn update_filter(relay: &Relay) {
    let wrong = as_admin(relay)
        .run(&[
            "subscriptions",
            "update",
            "large",
            "--where",
            r#"{"body": {"a": {"$gt": true}}}"#,
        ])
        .await;
    assert_says(
        &wrong,
        2,
        &["--where", "where.body.a.$gt: expected a number or a string"],
    );

    as_admin(relay)
        .run(&["subscriptions", "update", "large", "--unset=where"])
        .await
        .expect_success();
    assert_eq!(
        as_admin(relay)
            .json(&["subscriptions", "show", "large"])
            .await[0]["where"],
        json!(null)
    );
}

async fn apply_declared_filter(relay: &Relay, receiver: &Receiver) {
    let declare = |filter: &str| {
        let url = receiver.url("/small");
        let declared = format!(
            "  subscriptions:\n    small: {{source: demo, url: '{url}', where: {filter}}}\n"
        );
        relay.config.rewrite(&yaml(&declared));
    };

    declare("{body: {amount: {$lt: 1000}}}");
    let output = as_admin(relay).run(&["subscriptions", "apply"]).await;
    assert_says(&output, 0, &["nothing to do"]);

    declare("amount<1000");
    let done = as_admin(relay)
        .run(&["subscriptions", "apply", "--yes"])
        .await
        .expect_success();
    assert!(
        done.stdout
            .contains(r#"~ small: where {"body":{"amount":{"$lt":1000}}} → "amount<1000""#),
        "{}",
        done.stdout
    );
    declare("{body: {amount: {$lt: true}}}");
    let path = "push.subscriptions.small.where.body.amount.$lt";
    assert_says(
        &as_admin(relay).run(&["subscriptions", "apply"]).await,
        2,
        &[path],
    );
}
