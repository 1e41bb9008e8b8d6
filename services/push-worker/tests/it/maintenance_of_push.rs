//! Tests what maintenance does with backlogs, deliveries and attempts.

use crate::support::maintenance::{count, open, run, store};
use crate::support::rig::{Rig, claim_up_to, record, success, tester};
use hooks_inspector_domain::push::subscriptions;

#[tokio::test]
async fn backlog_of_a_paused_subscription_expires_after_the_limit_and_is_reported() {
    let rig = Rig::new().await;
    store(&rig.db, "render", "25 days", 2).await;
    store(&rig.db, "render", "9 days", 3).await;
    let id = rig.subscribe("one", "http://127.0.0.1:9/").await;
    let operator = rig.operator().await;
    subscriptions::pause(&operator, &tester(), &id, None)
        .await
        .expect("paused");

    let report = run(&open(&rig.db).await).await;

    assert_eq!(
        count(&rig.db, "render").await,
        3,
        "9 days old is past retention, not past the limit: {report:?}"
    );
    assert_eq!(report.expired_backlog, 2);
    assert_eq!(
        subscriptions::show(&operator, &id)
            .await
            .expect("there")
            .cursor,
        2
    );

    let event = rig
        .db
        .query_one(
            "select event_type from events where source = 'hooks.system'",
            &[],
        )
        .await;
    assert_eq!(event.get::<_, String>(0), "backlog.expired");

    subscriptions::resume(&operator, &tester(), &id)
        .await
        .expect("resumed");
    assert_eq!(
        claim_up_to(&rig.connection().await, 10).await.len(),
        3,
        "the rest is delivered"
    );

    let kept = run(&open(&rig.db).await).await;
    assert_eq!(kept.events, 0, "open deliveries keep their events");
    assert_eq!(
        count(&rig.db, "render").await,
        3,
        "open deliveries keep their events"
    );
}

#[tokio::test]
async fn finished_deliveries_are_deleted_with_their_attempts() {
    let rig = Rig::new().await;
    let connection = rig.connection().await;
    let claimed = rig.one_claimed(&connection).await;
    record(&connection, success(&claimed)).await;
    assert_eq!(run(&open(&rig.db).await).await.deliveries, 0);

    rig.db
        .execute(
            "update deliveries set created_at = created_at - interval '31 days',
                 completed_at = completed_at - interval '31 days'",
            &[],
        )
        .await;
    assert_eq!(run(&open(&rig.db).await).await.deliveries, 1);

    let left: i64 = rig
        .db
        .query_one("select count(*) from attempts", &[])
        .await
        .get(0);
    assert_eq!(left, 0);
}
