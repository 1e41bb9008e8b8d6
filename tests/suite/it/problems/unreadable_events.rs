//! Events whose body a subscription's filter needs and cannot read.

use crate::support::pages::{assert_has, page};
use crate::support::receiver_outage::system_events;
use crate::support::remedies::{code, follow, submit};
use crate::support::{push_relay, store_event};
use hooks_testkit::events::NewEvent;
use hooks_testkit::process::Output;
use hooks_testkit::relay::{ADMIN, Relay};
use hooks_testkit::{TIMEOUT, until};
use serde_json::Value;

const JSON: (&str, &str) = ("Content-Type", "application/json");
/// What Python's `json.dumps` makes of a number that is not one.
const NAN: &[u8] = br#"{"type": "paid", "amount": 5000, "score": NaN}"#;
const SMALL: &[u8] = br#"{"type": "paid", "amount": 5}"#;

/// A relay whose subscription `large` has a filter on the body.
async fn relay() -> Relay {
    let relay = push_relay("  shop: {verifier: generic_api_key, secret: KEY}").await;
    relay
        .add_subscription("shop", "large", &["--where", "amount>=1000"])
        .await;
    relay
}

async fn store(relay: &Relay, bodies: &[&[u8]]) {
    for body in bodies {
        store_event(relay, "shop", &[JSON], body).await;
    }
    until_all_are_filtered(relay).await;
}

async fn until_all_are_filtered(relay: &Relay) {
    let done = "select bool_and(cursor = last_sequence)
        from subscription_cursors join source_heads using (source)";
    relay.db.wait_for(done, "true").await;
}

/// The sequences in `table` of each subscription, as in `large: 1 3; other: 2`.
async fn by_subscription(relay: &Relay, table: &str) -> String {
    let sql = format!(
        "select coalesce(string_agg(line, '; ' order by line), '') from (
            select name || ': ' || string_agg(sequence::text, ' ' order by sequence) as line
            from {table} join subscriptions on subscriptions.id = subscription_id
            group by name) lines"
    );
    relay.db.query_one(&sql, &[]).await.get(0)
}

async fn kept(relay: &Relay) -> String {
    by_subscription(relay, "unreadable_events").await
}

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

async fn run(relay: &Relay, command: &str) -> Output {
    let words = command.trim_start_matches("hooksctl ").split(' ');
    relay.ctl(&Vec::from_iter(words)).await
}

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
        "by-type: 1 2 3 4 5 6 7; large: 1 2 3 4 5 6 7; negated: 1 2 3 4 5 6 7"
    );
    assert_eq!(
        by_subscription(&relay, "deliveries").await,
        "any-post: 1 2 3 4 5 6 7 8; asks-for-them: 1 2 3 4 5 6 7 8; negated: 8"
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
