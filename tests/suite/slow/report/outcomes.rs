//! Each event is in one column, and only if a record shows that it belongs there.

use crate::support::pages::assert_has;
use crate::support::remedies::follow;
use crate::support::report::{
    JSON, after_an_outage, column, ctl, run, send, shop, totals, until_outcomes,
};
use crate::support::store_event;
use hooks_testkit::receiver::Script;
use hooks_testkit::{TIMEOUT, until};
use serde_json::json;

#[tokio::test]
async fn late_events_include_those_that_only_waited_behind_a_failure() {
    let relay = shop().await;
    let options = ["--ordered", "--retry", "1h", "--where", "n>0"];
    relay.add_subscription("shop", "app", &options).await;
    let late = async |limit: &str| {
        let csv = ctl(&relay, &format!("report -s app --late {limit} --csv")).await;
        column(&csv.stdout, "event")
    };

    relay.receiver.respond("/app", Script::status(500));
    for n in [1, 2, 0] {
        send(&relay, json!({"n": n})).await;
    }
    until(TIMEOUT, "a failure", async || {
        let csv = ctl(&relay, "report --events --csv").await.stdout;
        (column(&csv, "first_failure")[0] == "500")
            .then_some(())
            .ok_or(csv)
    })
    .await;
    until(TIMEOUT, "two late events", async || {
        let events = late("2s").await;
        (events.len() >= 2)
            .then_some(())
            .ok_or(format!("{events:?}"))
    })
    .await;
    assert!(late("1h").await.is_empty());

    relay.receiver.respond("/app", Script::status(200));
    ctl(&relay, "deliveries retry -s app --yes").await;
    until_outcomes(&relay, "app", "recovered delivered filtered_out").await;
    assert_eq!(late("2s").await, ["shop/1", "shop/2"]);
    assert!(late("1h").await.is_empty());
}

#[tokio::test]
async fn failed_replay_neither_undoes_an_arrival_nor_gets_into_a_suggestion() {
    let relay = after_an_outage().await;
    let delay = async || {
        let report = totals(&relay, "-s billing").await;
        report["sources"][0]["subscriptions"][0]["total"]["delay_p95_seconds"].as_f64()
    };
    let before = delay().await.expect("a delay");

    relay.receiver.respond("/billing", Script::status(410));
    run(&relay, "replay shop/1 --subscription billing").await;
    let given_up = "select count(*) from deliveries where state = 'failed'";
    relay.db.wait_for(given_up, "3").await;

    until_outcomes(
        &relay,
        "billing",
        "delivered given_up given_up filtered_out",
    )
    .await;
    assert_eq!(delay().await, Some(before));

    // A retry of everything that is given up would also send `shop/1`.
    for (options, listed) in [("", 2), (" --type invoice.sent", 1)] {
        let advice = ctl(&relay, &format!("report -s billing{options}"))
            .await
            .stderr;
        assert!(!advice.contains("retry"), "{advice}");
        let list = follow(&relay, &advice, "not reached billing. List").await;
        assert_eq!(list.stdout.matches("Given up").count(), listed, "{list:?}");
    }
}

#[tokio::test]
async fn events_without_a_delivery_are_told_apart() {
    let relay = shop().await;
    let small = || json!({"amount": 5});
    send(&relay, small()).await;
    let options = ["--where", "amount>=1000", "--after", "latest"];
    relay.add_subscription("shop", "large", &options).await;

    send(&relay, small()).await;
    store_event(&relay, "shop", &[JSON], br#"{"amount": NaN}"#).await;
    let mut expected = "not_subscribed filtered_out unreadable".to_owned();
    until_outcomes(&relay, "large", &expected).await;
    assert_eq!(run(&relay, "report --check").await.code(), 6);

    let advice = ctl(&relay, "subscriptions show large").await.stdout;
    follow(&relay, &advice, "Dismiss:").await;
    ctl(&relay, "subscriptions pause large").await;
    for _ in 0..2 {
        send(&relay, json!({"amount": 5000})).await;
    }
    ctl(&relay, "events erase shop/5 --yes").await;
    expected = expected.replace("unreadable", "cancelled waiting erased");
    until_outcomes(&relay, "large", &expected).await;

    // For a few seconds, a subscription with a filter is taken to have caught up.
    until(TIMEOUT, "a backlog to cancel", async || {
        let output = run(&relay, "deliveries cancel -s large --yes").await;
        (output.code() == 0).then_some(()).ok_or(output.stderr)
    })
    .await;
    until_outcomes(&relay, "large", &expected.replace("waiting", "cancelled")).await;
    ctl(&relay, "report --check").await;
}

#[tokio::test]
async fn lost_delivery_is_unknown_because_no_filter_explains_it() {
    let relay = shop().await;
    relay.add_subscription("shop", "app", &[]).await;
    let mut expected = Vec::new();
    for (change, outcome) in [
        ("--where amount>=1000", "filtered_out"),
        ("--unset where", "delivered"),
        ("--where amount=7", "filtered_out"),
    ] {
        ctl(&relay, &format!("subscriptions update app {change}")).await;
        send(&relay, json!({"amount": 5})).await;
        expected.push(outcome);
        until_outcomes(&relay, "app", &expected.join(" ")).await;
    }

    // No trigger learns of this.
    relay.db.execute("truncate deliveries", &[]).await;

    until_outcomes(&relay, "app", "filtered_out unknown filtered_out").await;
    let check = run(&relay, "report --check").await;
    assert_eq!(check.code(), 6);
    assert_has(
        &follow(&relay, &check.stderr, "no record").await.stdout,
        &["shop/2 Unknown"],
    );
}

#[tokio::test]
async fn scripts_and_debounce_get_their_own_columns() {
    let relay = shop().await;
    let script = |body: &str| {
        let text = format!("function handler(webhook) {{ {body}; return webhook; }}");
        relay
            .config
            .add_file("script.js", &text)
            .display()
            .to_string()
    };
    let path = script("webhook.cancel = webhook.payload.n == 1; webhook.payload.a.b");
    relay
        .add_subscription("shop", "scripted", &["--transform", &path])
        .await;
    relay
        .add_subscription("shop", "latest", &["--debounce", "1h"])
        .await;

    send(&relay, json!({"n": 1, "a": {}})).await;
    send(&relay, json!({"n": 2})).await;
    let has_failed = "select count(*) from deliveries where unsent_total > 0";
    relay.db.wait_for(has_failed, "1").await;
    until_outcomes(&relay, "scripted", "skipped waiting").await;
    until_outcomes(&relay, "latest", "replaced waiting").await;

    let path = script("");
    ctl(
        &relay,
        &format!("subscriptions update scripted --transform {path}"),
    )
    .await;
    until_outcomes(&relay, "scripted", "skipped recovered").await;
    let csv = ctl(&relay, "report --outcome recovered --csv").await.stdout;
    assert_eq!(column(&csv, "first_failure"), ["not_sent"]);

    let table = ctl(&relay, "report").await.stdout;
    assert_has(
        &table,
        &[
            "Source Received shop 2",
            "Filtered out Replaced Skipped Delay",
        ],
    );
}

#[tokio::test]
async fn deleted_subscription_is_reported_by_its_id() {
    let relay = after_an_outage().await;
    let ids = relay
        .db
        .query_one("select id from subscriptions", &[])
        .await;
    let id: String = ids.get(0);

    ctl(&relay, "subscriptions rm billing --yes").await;

    let csv = ctl(&relay, &format!("report -s {id} --events --csv")).await;
    assert_eq!(column(&csv.stdout, "outcome")[0], "delivered");
    assert_eq!(column(&csv.stdout, "event").len(), 4);
}
