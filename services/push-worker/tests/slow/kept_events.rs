//! By default, retention deletes nothing that a subscription has not received.

use crate::support::kept_events::{maintain, one_given_up};
use crate::support::maintenance::{count, open, run, store};
use crate::support::rig::{Rig, tester};
use hooks_inspector_domain::push::subscriptions;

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
