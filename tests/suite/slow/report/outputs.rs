//! The forms of a report, and who may see what in them.

use crate::support::pages::{assert_has, page};
use crate::support::push_relay;
use crate::support::report::{SHOP, after_an_outage, column, ctl, run, send, shop};
use hooks_testkit::events::NewEvent;
use hooks_testkit::relay::ADMIN;
use serde_json::json;
use time::macros::datetime;

#[tokio::test]
async fn days_and_hours_are_those_of_the_users_zone() {
    let relay = shop().await;
    // Berlin's clocks went back at 01:00 UTC.
    for at in [
        datetime!(2026-10-24 21:59 UTC),
        datetime!(2026-10-24 22:00 UTC),
        datetime!(2026-10-25 00:30 UTC),
        datetime!(2026-10-25 01:30 UTC),
        datetime!(2026-10-25 22:30 UTC),
    ] {
        let event = NewEvent {
            received_at: Some(at),
            ..NewEvent::of("shop")
        };
        relay.db.append(&event).await;
    }
    let counts = async |zone: &str, by: &str| {
        let args = ["report", "--by", by, "--csv"];
        let csv = relay.try_ctl_with(&args, &[("TZ", zone)]).await.stdout;
        let rows = column(&csv, by).into_iter().zip(column(&csv, "received"));
        Vec::from_iter(rows.map(|(label, count)| format!("{label}: {count}"))).join(", ")
    };

    for berlin in ["Europe/Berlin", "CET-1CEST,M3.5.0,M10.5.0/3"] {
        assert_eq!(counts(berlin, "day").await, "2026-10-24: 1, 2026-10-25: 4");
    }
    assert_eq!(counts("UTC", "day").await, "2026-10-24: 2, 2026-10-25: 3");
    assert_has(
        &counts("Europe/Berlin", "hour").await,
        &["2026-10-25 02:00 +02:00: 1, 2026-10-25 02:00 +01:00: 1"],
    );
    assert_has(
        &counts("Asia/Kolkata", "hour").await,
        &["2026-10-25 03:00 +05:30: 2"],
    );
}

#[tokio::test]
async fn member_sees_only_their_sources_and_no_words_of_a_handler() {
    let relay = after_an_outage().await;
    let (_, member) = relay.user("mia", "member", &["shop"]).await;
    let (_, outsider) = relay.user("olaf", "member", &[]).await;

    for form in ["", "events=true", "format=csv", "events=true&format=csv"] {
        let own = relay
            .get(&member, &format!("/api/report?{form}"))
            .await
            .text();
        assert!(own.contains("billing") && !own.contains("private"), "{own}");

        let foreign = relay.get(&outsider, &format!("/api/report?{form}")).await;
        assert_eq!(foreign.status, 200);
        assert!(!foreign.text().contains("shop"), "{}", foreign.text());
    }

    let id: String = relay
        .db
        .query_one("select id from subscriptions", &[])
        .await
        .get(0);
    for path in [
        "/api/report?source=shop".to_owned(),
        format!("/api/report?subscription={id}"),
        format!("/subscriptions/{id}/balance"),
    ] {
        assert_eq!(relay.get(&member, &path).await.status, 200, "{path}");
        assert_eq!(relay.get(&outsider, &path).await.status, 404, "{path}");
    }

    let advice = relay.hooksctl(&member).run(&["report"]).await.stderr;
    assert_has(&advice, &["Retry them: ask an operator"]);

    let listed = page(
        &relay,
        &format!("/subscriptions/{id}/balance?outcome=given_up"),
    )
    .await;
    assert_has(
        &listed,
        &["4 Received 1 Delivered", "2 Given up", "shop/2", "shop/3"],
    );
    assert!(!listed.contains("shop/1"), "{listed}");
}

#[tokio::test]
async fn condition_that_matches_nothing_is_pointed_out() {
    let relay = shop().await;
    send(&relay, json!({"data": {"currency": "jpy"}})).await;

    let mistyped = ctl(&relay, "report shop currency=jpy --check").await;
    let hint = "Did you mean `data.currency=jpy`?";
    assert_has(&mistyped.stderr, &["No event of this period matches", hint]);

    let correct = ctl(&relay, "report shop data.currency=jpy --check").await;
    assert!(!correct.stderr.contains("No event"), "{correct:?}");
}

#[tokio::test]
async fn mistakes_are_errors_and_not_empty_reports() {
    let relay = push_relay(&format!("{SHOP}{}", SHOP.replace("shop", "door"))).await;
    relay.add_subscription("shop", "app", &[]).await;

    for (options, code, words) in [
        ("shoop --check", 3, "shoop"),
        ("-s ap --check", 3, "no subscription `ap`"),
        ("door -s app", 2, "belongs to shop"),
        ("--by week", 2, "hour"),
        ("--by day,type,source", 2, "one or two"),
        ("--by day --events", 2, "cannot be used with"),
        ("app", 3, "put -s before it"),
        ("--late 5", 2, "a unit"),
        ("--outcome lost", 2, "given-up"),
        ("--csv --json", 2, "only one of"),
        ("--containing a", 2, "--search"),
    ] {
        let output = run(&relay, &format!("report {options}")).await;
        assert_eq!(output.code(), code, "{options}: {output:?}");
        assert_has(&output.stderr, &[words]);
    }

    for query in [
        "outcome=waiting",
        "late=5s",
        "events=true&late=soon",
        "limit=5",
        "zone=Mars",
        "events=true&by=day",
        "by=,",
    ] {
        let response = relay.get(ADMIN, &format!("/api/report?{query}")).await;
        assert_eq!(response.status, 400, "{query}");
    }
}
