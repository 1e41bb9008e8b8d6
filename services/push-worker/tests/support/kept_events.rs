//! Old events that a subscription has given up, and the maintenance that judges them.

use super::maintenance::{open, run_with, store};
use super::rig::{Rig, claim_up_to, final_failure, record, success};
use hooks_core::event::delivery::{DeliveryId, SubscriptionId};
use hooks_push_worker::maintenance::{MaintenanceReport, MaintenanceSettings};

/// Runs maintenance with the default settings.
pub async fn maintain(rig: &Rig) -> MaintenanceReport {
    let config = rig.config("");
    run_with(&open(&rig.db).await, &MaintenanceSettings::from(&config)).await
}

/// Stores three events of this age, of which a subscription has given up the second just as long ago.
pub async fn one_given_up(rig: &Rig, age: &str) -> (SubscriptionId, DeliveryId) {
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
