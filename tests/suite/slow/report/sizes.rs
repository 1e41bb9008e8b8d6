//! Reports that take many batches and pages.

use crate::support::pages::assert_has;
use crate::support::report::{SHOP, column, ctl, shop, totals};
use crate::support::{PUSHING, with_sources};
use hooks_testkit::events::NewEvent;
use hooks_testkit::relay::{ADMIN, Program, Relay};
use hooks_testkit::{TIMEOUT, until};
use std::collections::BTreeSet;
use time::{Duration, OffsetDateTime};

/// A relay without a worker. Over three days, `shop` and `door` have got 6,000 events each, many at
/// the same instants. All wait for `one` and `two` of `shop`, but every 1,000th was cancelled.
async fn backlog() -> Relay {
    let sources = format!("{SHOP}{}", SHOP.replace("shop", "door"));
    let relay = Relay::builder(&with_sources(&sources)).with_admin();
    let relay = relay.start(&PUSHING[..2]).await;
    for name in ["one", "two"] {
        relay.add_subscription("shop", name, &[]).await;
    }

    let now = OffsetDateTime::now_utc();
    for day in 0..3 {
        let bodies = (1..=2_000).map(|n| format!(r#"{{"n": {}}}"#, 2_000 * day + n));
        let bodies = Vec::from_iter(bodies);
        for source in ["shop", "door"] {
            let event = NewEvent {
                received_at: Some(now - Duration::days(2 - day)),
                ..NewEvent::of(source)
            };
            relay.db.append_bodies(&event, &bodies).await;
        }
    }

    let cancel = "insert into deliveries (id, subscription_id, source, sequence, received_at,
            state, completed_at)
        select 'dlv_' || name || sequence, id, source, sequence, received_at, 'cancelled', now()
        from events join subscriptions using (source)
        where sequence % 1000 = 0";
    relay.db.execute(cancel, &[]).await;
    relay
}

#[tokio::test]
async fn every_event_is_counted_and_listed_once_across_batches() {
    let relay = backlog().await;

    let table = ctl(&relay, "report").await.stdout;
    assert_has(
        &table,
        &["door 6,000 shop 6,000", "two shop 6,000 0 0 5,994 0 6 0"],
    );
    let days = ctl(&relay, "report --by day,subscription --csv")
        .await
        .stdout;
    assert_eq!(column(&days, "received"), ["2000"; 9]);
    let found = totals(&relay, "shop n>1500 n<=4500").await;
    assert_eq!(
        found["sources"][0]["subscriptions"][1]["total"]["outcomes"]["cancelled"],
        3
    );

    let csv = ctl(&relay, "report --field n --csv").await.stdout;
    let [events, names, numbers] = ["event", "subscription", "n"].map(|title| column(&csv, title));
    assert_eq!(events.len(), 18_000);
    assert_eq!(BTreeSet::from_iter(events.iter().zip(&names)).len(), 18_000);
    assert!(
        events
            .iter()
            .zip(&numbers)
            .all(|(event, n)| event[5..] == *n)
    );

    let path = "/api/report?events=true&format=csv&fields=n";
    assert!(relay.get(ADMIN, path).await.text() == csv);
}

#[tokio::test]
async fn small_pages_of_rare_rows_miss_none() {
    let relay = backlog().await;

    let mut rows = Vec::new();
    let mut next = Some("/api/report?events=true&outcome=cancelled&limit=3".to_owned());
    while let Some(path) = next {
        let page = relay.get(ADMIN, &path).await.json();
        let items = page["items"].as_array().expect("items");
        assert!(items.len() <= 4, "{page}");
        rows.extend(
            items
                .iter()
                .map(|row| row["sequence"].as_i64().expect("a number")),
        );
        next = page["next"].as_str().map(str::to_owned);
    }

    let expected = (1..=6).flat_map(|n| [1_000 * n; 2]);
    assert_eq!(rows, Vec::from_iter(expected));
}

#[tokio::test]
async fn flood_of_types_costs_rows_but_not_the_totals() {
    let relay = shop().await;
    relay.db.append_copies(&NewEvent::of("shop"), 21_000).await;
    relay
        .db
        .execute("update events set event_type = 't' || sequence", &[])
        .await;

    let report = totals(&relay, "shop --by type").await;

    let source = &report["sources"][0];
    assert_eq!(source["rows"].as_array().expect("rows").len(), 20_000);
    assert_eq!(source["received"], 21_000);
    assert_eq!(report["is_truncated"], true);
}

#[tokio::test]
async fn count_that_outlasts_a_step_is_completed_in_the_same_response() {
    let relay = backlog().await;
    let names = (0..100).map(|n| format!("extra-{n}"));
    let add = "with added as (
            insert into subscriptions (id, name, source, url, secret, created_by)
            select 'sub_' || name, name, 'shop', 'http://127.0.0.1:9/', '', '' from unnest($1::text[]) name
            returning id)
        insert into subscription_cursors (subscription_id, source, cursor)
        select id, 'shop', 0 from added";
    relay.db.execute(add, &[&Vec::from_iter(names)]).await;

    // Each of the 13 batches now takes a second, and they run two at a time.
    let slow = "alter table subscription_books enable row level security;
        create policy slow on subscription_books
            using ((select pg_sleep(1) is not null))";
    relay
        .db
        .client()
        .await
        .batch_execute(slow)
        .await
        .expect(slow);

    let response = relay.get(ADMIN, "/api/report").await;
    assert_eq!(response.header("transfer-encoding"), Some("chunked"));
    let shop = &response.json()["sources"][1];
    assert_eq!(shop["received"], 6_000);
    assert_eq!(
        shop["subscriptions"][0]["total"]["outcomes"]["waiting"],
        6_000
    );
}

#[tokio::test]
async fn narrow_terminal_loses_only_empty_columns() {
    let relay = backlog().await;
    let hooksctl = relay.hooksctl(ADMIN).without(Program::Ingest);
    let report = hooksctl
        .launch(&["report", "-s", "one"])
        .terminal(80)
        .start();
    report.wait_exit(TIMEOUT).await;

    let expected = "Subscription Received Waiting Cancelled Delay p50 p95 one 6,000 5,994 6";
    until(TIMEOUT, expected, async || {
        let screen = Vec::from_iter(report.logs().split_whitespace()).join(" ");
        if !screen.contains(expected) {
            return Err(screen);
        }
        Ok(())
    })
    .await;
}
