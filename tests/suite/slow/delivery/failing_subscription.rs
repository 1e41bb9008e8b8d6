//! A subscription whose statements fail stops no other (invariant "subscriptions are isolated").

use crate::support::{store_event, with_sources};
use hooks_testkit::events::NewEvent;
use hooks_testkit::relay::{ADMIN, Program, Relay};
use hooks_testkit::{TIMEOUT, until};
use time::{Duration, OffsetDateTime};

/// The filter task serves sources in alphabetical order, so `archive` can hold up `shop`.
const SOURCES: &str = "  archive: {verifier: generic_api_key, secret: KEY}
  shop: {verifier: generic_api_key, secret: KEY}";
/// Options with which the filter task creates a subscription's deliveries.
const KEYED: &[&str] = &["--ordering-key", "id"];

async fn relay_without_worker() -> Relay {
    Relay::builder(&with_sources(SOURCES))
        .with_admin()
        .start(&[Program::Ingest, Program::Inspector])
        .await
}

/// Adds a subscription that the claim serves, and one that needs the filter task.
async fn add_pair(relay: &Relay, source: &str, prefix: &str) {
    relay
        .add_subscription(source, &format!("{prefix}-plain"), &[])
        .await;
    relay
        .add_subscription(source, &format!("{prefix}-keyed"), KEYED)
        .await;
}

async fn store(relay: &Relay, source: &str) {
    let json = [("Content-Type", "application/json")];
    store_event(relay, source, &json, br#"{"id": 1}"#).await;
}

async fn until_delivered(relay: &Relay, count: usize) {
    let delivered = "select count(*) from deliveries where state = 'delivered'";
    relay.db.wait_for(delivered, &count.to_string()).await;
}

/// Waits until exactly these subscriptions are listed as quarantined.
async fn until_quarantined(relay: &Relay, expected: &[&str]) {
    until(TIMEOUT, "the list of problems", async || {
        let response = relay.get(ADMIN, "/api/problems").await;
        assert_eq!(response.status, 200, "{}", response.text());

        let list = response.json();
        let names: Vec<&str> = list["items"]
            .as_array()
            .expect("the problems")
            .iter()
            .filter(|problem| problem["kind"] == "quarantined")
            .filter_map(|problem| problem["subject"]["name"].as_str())
            .collect();
        if names == expected {
            Ok(())
        } else {
            Err(names.join(", "))
        }
    })
    .await;
}

#[tokio::test]
async fn locked_partition_stops_only_the_subscriptions_that_need_it() {
    let mut relay = relay_without_worker().await;
    add_pair(&relay, "archive", "a").await;
    add_pair(&relay, "archive", "b").await;
    let old_event = NewEvent {
        received_at: Some(OffsetDateTime::now_utc() - Duration::days(2)),
        ..NewEvent::of("archive")
    };
    relay.db.append_copies(&old_event, 1).await;

    // The event of a due delivery is loaded after the claim's commit.
    relay.add_subscription("archive", "due", &[]).await;
    let add_due_delivery = "insert into deliveries
            (id, subscription_id, source, sequence, received_at, state, next_attempt_at)
        select new_delivery_id(), subscription.id, source, sequence, received_at, 'pending', now()
        from subscriptions subscription join events using (source)
        where subscription.name = 'due'";
    relay.db.execute(add_due_delivery, &[]).await;

    add_pair(&relay, "archive", "same-source").await;
    add_pair(&relay, "shop", "other-source").await;
    store(&relay, "archive").await;
    store(&relay, "shop").await;

    let name = "select tableoid::regclass::text from events order by received_at limit 1";
    let partition: String = relay.db.query_one(name, &[]).await.get(0);
    let vacuum = relay.db.client().await;
    let lock = format!("begin; lock table {partition} in access exclusive mode");
    vacuum.batch_execute(&lock).await.expect("the lock");
    relay.start(&[Program::PushWorker]).await;

    until_quarantined(&relay, &["a-keyed", "a-plain", "b-keyed", "b-plain", "due"]).await;
    store(&relay, "shop").await;
    let delivered_to_others = "select count(*) from deliveries
        where state = 'delivered'
            and subscription_id in (select id from subscriptions where name like '%-source-%')";
    relay.db.wait_for(delivered_to_others, "6").await;

    let page_of_due = "select '/subscriptions/' || id from subscriptions where name = 'due'";
    let page: String = relay.db.query_one(page_of_due, &[]).await.get(0);
    for path in ["/", "/subscriptions", "/sources/archive", page.as_str()] {
        until(TIMEOUT, path, async || {
            relay.get(ADMIN, path).await.text().contains("Quarantined")
        })
        .await;
    }

    vacuum.batch_execute("commit").await.expect("the commit");
    until_delivered(&relay, 6 + 5 * 2).await;
    until_quarantined(&relay, &[]).await;
}

#[tokio::test]
async fn failing_statement_stops_no_subscription_at_the_same_position() {
    let mut relay = relay_without_worker().await;
    add_pair(&relay, "shop", "bad").await;
    let list_ids = "select string_agg(quote_literal(id), ', ') from subscriptions";
    let ids: String = relay.db.query_one(list_ids, &[]).await.get(0);
    let reject =
        format!("alter table deliveries add constraint bad check (subscription_id not in ({ids}))");
    relay.db.execute(&reject, &[]).await;

    add_pair(&relay, "shop", "good").await;
    store(&relay, "shop").await;
    relay.start(&[Program::PushWorker]).await;

    until_delivered(&relay, 2).await;
    until_quarantined(&relay, &["bad-keyed", "bad-plain"]).await;

    relay
        .db
        .execute("alter table deliveries drop constraint bad", &[])
        .await;
    until_delivered(&relay, 4).await;
}
