//! By default, retention deletes nothing that a subscription has not received.

use crate::support::kept_events::{maintain, one_given_up};
use crate::support::maintenance::{count, open, run, store};
use crate::support::rig::{Rig, claim_up_to, tester};
use hooks_inspector_domain::push::{deliveries, subscriptions};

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
