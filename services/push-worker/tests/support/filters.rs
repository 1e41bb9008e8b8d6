//! Subscriptions with filters, and the events that they get.

use super::rig::{Rig, SOURCE, settings_context};
use hooks_core::event::delivery::SubscriptionId;
use hooks_inspector_domain::push::subscriptions;
use hooks_push_api::settings::NewSubscription;
use serde_json::{Value, json};
use std::collections::BTreeSet;

/// Creates a subscription that begins with the oldest event.
pub async fn subscribe(rig: &Rig, name: &str, url: &str, filter: Value) -> SubscriptionId {
    let mut new = NewSubscription::new(name, SOURCE, url);
    new.settings.r#where = Some(filter);
    rig.subscribe_with(new).await
}

pub async fn set_filter(rig: &Rig, subscription: &SubscriptionId, filter: Value) {
    let changes = serde_json::from_value(json!({ "where": filter })).expect("settings");
    subscriptions::update(
        &rig.operator().await,
        &settings_context(),
        subscription,
        &changes,
        subscriptions::OnLoss::Accept,
    )
    .await
    .expect("changed");
}

/// The sequences of a subscription's deliveries.
pub async fn delivered(rig: &Rig, subscription: &str) -> BTreeSet<i64> {
    let read = "select sequence from deliveries where subscription_id = $1";
    rig.db
        .query(read, &[&subscription])
        .await
        .iter()
        .map(|row| row.get(0))
        .collect()
}

/// Waits until all events have been decided and delivered.
pub async fn settle(rig: &Rig) {
    let remaining = "select
        (select coalesce(sum(last_sequence - cursor), 0)
            from subscription_cursors join source_heads using (source)
            where cursor < last_sequence)
        + (select count(*) from deliveries where state in ('pending', 'processing'))";
    rig.db.wait_for(remaining, "0").await;
}
