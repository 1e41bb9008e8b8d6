//! Subscriptions that are behind, and their lag.

use super::rig::{Rig, SOURCE};
use hooks_core::event::delivery::SubscriptionId;
use hooks_inspector_domain::push::subscriptions;
use hooks_push_api::Lag;

/// A subscription of an hour ago with 100 events of 20 minutes ago, and a worker that claims
/// nothing by itself.
pub async fn behind() -> (Rig, SubscriptionId) {
    let rig = Rig::new().await;
    let id = rig.subscribe("one", "http://127.0.0.1:9/").await;
    rig.many_events(100).await;
    rig.db.age_events(SOURCE, "20 minutes").await;

    let sql = "update subscription_cursors set state_at = now() - interval '1 hour';
        insert into sources (name) values ('render');
        insert into service_instances
            values (gen_random_uuid(), 'push-worker', '', '', now(), 'infinity')";
    run(&rig, sql).await;
    (rig, id)
}

pub async fn run(rig: &Rig, sql: &str) {
    rig.db.client().await.batch_execute(sql).await.expect(sql);
}

pub async fn lag(rig: &Rig, id: &SubscriptionId) -> Lag {
    subscriptions::show(&rig.operator().await, id)
        .await
        .expect("a subscription")
        .lag
}
