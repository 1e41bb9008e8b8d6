//! Subscriptions with scripts, and a worker that runs them.

use super::rig::{Rig, SOURCE};
use hooks_core::event::delivery::SubscriptionId;
use hooks_push_api::settings::NewSubscription;
use hooks_testkit::config::ConfigFile;
use hooks_testkit::process::{Service, binary};
use hooks_testkit::receiver::Receiver;
use hooks_testkit::relay::Program;
use hooks_testkit::{TIMEOUT, until};

pub const WRAP: &str = "webhook.payload = {wrapped: webhook.payload};";

pub fn handler(statements: &str) -> String {
    format!("function handler(webhook) {{\n{statements}\nreturn webhook; }}")
}

pub fn with_script(receiver: &Receiver, name: &str, statements: &str) -> NewSubscription {
    // Saving a subscription checks its script in a child.
    hooks_outgoing::script::use_executable(binary("hooks-push-worker"));
    let mut new = NewSubscription::new(name, SOURCE, &receiver.url(&format!("/{name}")));
    new.settings.transform = Some(handler(statements));
    new
}

pub async fn start(rig: &Rig, push: &str) -> (Service, ConfigFile) {
    let file = ConfigFile::write(&rig.yaml(push));
    let launch = Program::PushWorker.launch(&file);
    (launch.start_ready(TIMEOUT).await, file)
}

/// Waits until at least `count` deliveries meet an SQL condition.
pub async fn wait_for(rig: &Rig, count: i64, condition: &str) {
    let sql = format!("select count(*) from deliveries where {condition}");
    until(TIMEOUT, &sql, async || {
        rig.db.query_one(&sql, &[]).await.get::<_, i64>(0) >= count
    })
    .await;
}

pub async fn unsent_reason(rig: &Rig, subscription: &SubscriptionId) -> String {
    wait_for(
        rig,
        1,
        &format!("subscription_id = '{subscription}' and unsent > 0"),
    )
    .await;
    let sql = "select max(unsent_reason) from deliveries where subscription_id = $1";
    rig.db.query_one(sql, &[subscription]).await.get(0)
}
