//! A changed filter applies to every event that hasn't arrived yet.

use crate::support::unreadable_events::{JSON, by_subscription, run};
use crate::support::{push_relay, store_event};
use hooks_testkit::gate::Gate;
use hooks_testkit::receiver::Script;
use hooks_testkit::relay::ADMIN;
use hooks_testkit::{TIMEOUT, until};
use serde_json::json;

#[tokio::test]
async fn narrowed_filter_sends_no_retry_of_another_customer() {
    let relay = push_relay("  shop: {verifier: generic_api_key, secret: KEY}").await;
    relay.receiver.respond("/acme", Script::status(500));
    let too_wide = ["--where", "method=POST", "--retry", "1h"];
    relay.add_subscription("shop", "acme", &too_wide).await;

    let bodies = [
        r#"{"tenant": "acme"}"#,
        r#"{"tenant": "globex"}"#,
        r#"{"tenant": NaN}"#,
    ];
    for body in bodies {
        store_event(&relay, "shop", &[JSON], body.as_bytes()).await;
    }
    let retrying = "select count(*) from deliveries where state = 'pending' and attempts = 1";
    relay.db.wait_for(retrying, "3").await;

    // This one has no delivery yet.
    run(&relay, "subscriptions pause acme").await;
    store_event(&relay, "shop", &[JSON], br#"{"tenant": "initech"}"#).await;

    let id: String = relay
        .db
        .query_one("select id from subscriptions", &[])
        .await
        .get(0);
    let path = format!("/api/subscriptions/{id}");
    let refused = relay
        .call(ADMIN, "PATCH", &path, json!({"where": "tenant=acme"}))
        .await;
    assert_eq!(refused.status, 409);
    assert!(
        refused
            .json()
            .to_string()
            .contains("drops 2 waiting events"),
        "{}",
        refused.json()
    );
    relay.db.wait_for(retrying, "3").await;

    let asked = run(
        &relay,
        "subscriptions update acme --where tenant=acme --yes",
    )
    .await;
    assert!(asked.stderr.contains("drops 2 waiting events"), "{asked:?}");
    let cancelled = "(select * from deliveries where state = 'cancelled') cancelled";
    assert_eq!(by_subscription(&relay, cancelled).await, "acme: 2");

    // What was sent on purpose survives the next change, which thus drops nothing.
    run(
        &relay,
        "replay shop/2 --subscription acme --ignore-filter --yes",
    )
    .await;
    let narrower = json!({"where": "tenant=acme method=POST"});
    assert_eq!(
        relay.call(ADMIN, "PATCH", &path, narrower).await.status,
        200
    );
    assert_eq!(by_subscription(&relay, cancelled).await, "");
    run(&relay, "deliveries cancel shop/2 --subscription acme --yes").await;

    relay.receiver.clear();
    relay.receiver.respond("/acme", Script::status(200));
    run(&relay, "subscriptions resume acme").await;
    let open = "select count(*) from deliveries where state in ('pending', 'processing')";
    until(TIMEOUT, "the retries", async || {
        let due = "update deliveries set next_attempt_at = now() where state = 'pending'";
        relay.db.execute(due, &[]).await;
        relay.db.query_one(open, &[]).await.get::<_, i64>(0) == 0
    })
    .await;
    relay
        .db
        .wait_for("select cursor from subscription_cursors", "4")
        .await;

    let mut received = Vec::from_iter(relay.receiver.requests().into_iter().map(|it| it.body));
    received.sort();
    assert_eq!(received, [bodies[0].as_bytes(), bodies[2].as_bytes()]);
}

#[tokio::test]
async fn open_request_that_a_new_filter_excludes_ends_but_is_not_retried() {
    let relay = push_relay("  shop: {verifier: generic_api_key, secret: KEY}").await;
    let gate = Gate::closed();
    let held = gate.clone();
    relay.receiver.respond_with("/acme", move |request| {
        let status = request.json()["status"].as_u64().expect("a status");
        Script::status(status as u16).after(held.clone())
    });
    let options = ["--retry=1h", "--max-in-flight=3", "--ordering-key=key"];
    relay.add_subscription("shop", "acme", &options).await;

    // The last one waits behind the first.
    for (tenant, key, status) in [
        ("globex", 1, 500),
        ("globex", 2, 200),
        ("acme", 3, 500),
        ("acme", 1, 200),
    ] {
        let body = json!({"tenant": tenant, "key": key, "status": status}).to_string();
        store_event(&relay, "shop", &[JSON], body.as_bytes()).await;
    }
    relay.receiver.wait_for(3, TIMEOUT).await;

    run(&relay, "subscriptions update acme --where tenant=acme").await;
    gate.release(4);

    let states =
        "select string_agg(concat(state, ':', attempts), ' ' order by sequence) from deliveries";
    relay
        .db
        .wait_for(states, "cancelled:1 delivered:1 pending:1 delivered:1")
        .await;
}
