//! By default, retention deletes nothing that a subscription has not received.

use crate::support::maintenance::{count, open, run, run_with, store};
use crate::support::rig::{Rig, claim_up_to, final_failure, record, success, tester};
use hooks_core::event::delivery::{DeliveryId, SubscriptionId};
use hooks_inspector_domain::push::{deliveries, subscriptions};
use hooks_push_worker::maintenance::{MaintenanceReport, MaintenanceSettings};

/// Runs maintenance with the default settings.
async fn maintain(rig: &Rig) -> MaintenanceReport {
    let config = rig.config("");
    run_with(&open(&rig.db).await, &MaintenanceSettings::from(&config)).await
}

/// Stores three events of this age, of which a subscription has given up the second just as long ago.
async fn one_given_up(rig: &Rig, age: &str) -> (SubscriptionId, DeliveryId) {
    store(&rig.db, "render", age, 3).await;
    let id = rig.subscribe("one", "http://127.0.0.1:9/").await;

    let connection = rig.connection().await;
    let mut claimed = claim_up_to(&connection, 3).await;
    claimed.sort_by_key(|claim| claim.sequence);
    record(&connection, success(&claimed[0])).await;
    record(&connection, final_failure(&claimed[1])).await;
    record(&connection, success(&claimed[2])).await;

    rig.run("update deliveries set created_at = received_at, completed_at = received_at")
        .await;
    (id, claimed[1].id.clone())
}

#[tokio::test]
async fn given_up_event_stays_with_its_delivery_until_it_is_cancelled() {
    let rig = Rig::new().await;
    let (id, delivery) = one_given_up(&rig, "400 days").await;

    for deleted in [2, 0] {
        let report = maintain(&rig).await;
        assert_eq!(report.events, deleted, "{report:?}");
        assert_eq!(report.kept.events, 1);
        assert!(report.kept.bytes > 0);
        assert_eq!(Vec::from_iter(&report.kept.subscriptions), [&id]);
    }
    assert_eq!(count(&rig.db, "render").await, 1);
    assert_eq!(rig.numbers(delivery.as_str()).await, [1], "its attempt");

    deliveries::cancel(&rig.operator().await, &tester(), &delivery)
        .await
        .expect("cancelled");
    let report = maintain(&rig).await;
    assert_eq!(report.kept.events, 0);
    assert_eq!(count(&rig.db, "render").await, 0);
    let left = "select from deliveries union all select from kept_days";
    assert!(rig.db.query(left, &[]).await.is_empty());
}

#[tokio::test]
async fn deleting_the_subscription_releases_what_it_has_given_up() {
    let rig = Rig::new().await;
    let (id, _) = one_given_up(&rig, "400 days").await;
    subscriptions::delete(&rig.operator().await, &tester(), &id)
        .await
        .expect("deleted");

    maintain(&rig).await;

    assert_eq!(count(&rig.db, "render").await, 0);
    assert!(rig.db.query("select from deliveries", &[]).await.is_empty());
}

#[tokio::test]
async fn backlog_of_a_paused_subscription_is_delivered_after_any_time() {
    let rig = Rig::new().await;
    store(&rig.db, "render", "400 days", 2).await;
    let id = rig.subscribe("one", "http://127.0.0.1:9/").await;
    let operator = rig.operator().await;
    subscriptions::pause(&operator, &tester(), &id, None)
        .await
        .expect("paused");

    assert_eq!(maintain(&rig).await.kept.events, 2);

    subscriptions::resume(&operator, &tester(), &id)
        .await
        .expect("resumed");
    assert_eq!(claim_up_to(&rig.connection().await, 10).await.len(), 2);
}

#[tokio::test]
async fn backlog_limit_also_ends_given_up_events_with_an_alert() {
    let rig = Rig::new().await;
    one_given_up(&rig, "25 days").await;

    let report = run(&open(&rig.db).await).await;

    assert_eq!(report.expired_backlog, 1, "{report:?}");
    assert_eq!(count(&rig.db, "render").await, 0);
    let alerts = "select from events where event_type = 'backlog.expired'";
    assert_eq!(rig.db.query(alerts, &[]).await.len(), 1);
}

#[tokio::test]
async fn event_that_a_filter_could_not_read_stays_until_the_backlog_limit() {
    let rig = Rig::new().await;
    store(&rig.db, "render", "400 days", 2).await;
    rig.subscribe("one", "http://127.0.0.1:9/").await;
    rig.run(
        "update subscription_cursors set cursor = 2;
         insert into unreadable_events (subscription_id, source, sequence, received_at)
         select subscription_id, source, sequence, received_at
         from events join subscription_cursors using (source) where sequence = 1",
    )
    .await;

    assert_eq!(maintain(&rig).await.kept.events, 1);
    assert_eq!(count(&rig.db, "render").await, 1);

    assert_eq!(run(&open(&rig.db).await).await.expired_backlog, 1);
    assert_eq!(count(&rig.db, "render").await, 0);
}

#[tokio::test]
async fn days_after_a_kept_event_are_neither_counted_nor_left_in_the_search_index() {
    let rig = Rig::new().await;
    one_given_up(&rig, "400 days").await;
    store(&rig.db, "render", "300 days", 3000).await;
    store(&rig.db, "render", "0 days", 1).await;
    rig.run(
        "update subscription_cursors set cursor = 3004;
         insert into search_terms (source, slice, last_sequence, terms, format)
         select 'render', 0, unnest('{1023, 2047, 3004}'::bigint[]), '', 3;
         insert into search_words select source, slice, last_sequence, terms from search_terms",
    )
    .await;

    maintain(&rig).await;

    let stored = rig
        .db
        .query_one("select count_after('render', 0)", &[])
        .await;
    assert_eq!(stored.get::<_, i64>(0), 2);
    for table in ["search_terms", "search_words"] {
        let blocks = format!("select array_agg(last_sequence order by last_sequence) from {table}");
        let blocks: Vec<i64> = rig.db.query_one(&blocks, &[]).await.get(0);
        assert_eq!(blocks, [1023, 3004], "{table}");
    }
}

#[tokio::test]
async fn leap_of_the_clock_by_a_year_costs_two_days() {
    let rig = Rig::new().await;
    // As if the clock had been a year behind when all of this was stored.
    store(&rig.db, "long", "426 days", 1).await;
    store(&rig.db, "long", "365 days", 2).await;
    rig.run(
        "update retention_clock
         set own_time = now() - interval '365 days', set_at = now() - interval '365 days';
         insert into audit (at, actor, action, subject)
         values (now() - interval '500 days', 'a', 'b', 'c');
         insert into tokens (id, name, kind, scopes, secret_hash, expires_at)
         values (gen_random_uuid(), 'n', 'listener', '{}', sha256('x'), now() - interval '200 days')",
    )
    .await;
    let connection = open(&rig.db).await;

    for _ in 0..3 {
        let report = run(&connection).await;
        assert_eq!((report.audit, report.tokens), (0, 0));
    }

    assert_eq!(count(&rig.db, "long").await, 2);
}
