//! Lets several claims run at the same time.

use super::rig::{Rig, claim_up_to};
use hooks_core::event::delivery::DeliveryId;

/// Claims on several connections at the same time. Returns the ids that each of them gets.
pub async fn claim_concurrently(rig: &Rig, claimers: usize, limit: usize) -> Vec<Vec<DeliveryId>> {
    let mut sessions = Vec::new();
    for _ in 0..claimers {
        sessions.push(rig.connection().await);
    }
    let barrier = tokio::sync::Barrier::new(claimers);
    let claims = sessions.iter().map(async |connection| {
        barrier.wait().await;
        claim_up_to(connection, limit)
            .await
            .into_iter()
            .map(|claim| claim.id)
            .collect::<Vec<_>>()
    });
    futures_util::future::join_all(claims).await
}
