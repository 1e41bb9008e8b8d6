//! Subscriptions that a failure is about to disable.

use super::rig::{Rig, claim_up_to, result};
use hooks_core::event::delivery::FailureReason;
use hooks_postgres::Connection;
use hooks_push_api::settings::NewSubscription;
use hooks_push_api::{OnFailure, Outcome};
use hooks_push_worker::store::{AttemptRecord, ClaimedDelivery};
use hooks_push_worker::work::verdict::Verdict;

/// An ordered subscription that stops on failure, with three events. No worker runs, so no side
/// task does either.
pub async fn stopping() -> Rig {
    let rig = Rig::new().await;
    let mut new = NewSubscription::new("one", crate::support::rig::SOURCE, "http://127.0.0.1:9/");
    new.settings.ordered = true;
    new.settings.on_failure = OnFailure::Stop;
    rig.subscribe_with(new).await;
    rig.events(3).await;
    rig
}

pub async fn state(rig: &Rig) -> String {
    rig.db
        .query_one("select state from subscription_cursors", &[])
        .await
        .get(0)
}

pub fn gone(claim: &ClaimedDelivery) -> AttemptRecord {
    result(claim, Outcome::Gone, Verdict::Failed(FailureReason::Gone))
}

/// An unordered subscription, and the claims of its ten events.
pub async fn ten_claims() -> (Rig, Connection, Vec<ClaimedDelivery>) {
    let rig = Rig::new().await;
    rig.subscribe("one", "http://127.0.0.1:9/").await;
    rig.events(10).await;

    let connection = rig.connection().await;
    let claims = claim_up_to(&connection, 10).await;
    assert_eq!(claims.len(), 10);
    (rig, connection, claims)
}
