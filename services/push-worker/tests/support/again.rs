//! Retries one delivery, or replays one event, as the inspector does.

use super::rig::tester;
use hooks_core::db::Connection;
use hooks_core::event::delivery::DeliveryId;
use hooks_filter::Document;
use hooks_inspector_api::bulk_replay::{BulkReplay, SubscriptionBatch};
use hooks_inspector_api::events::ReplayTargets;
use hooks_inspector_domain::event_log::filter_input;
use hooks_inspector_domain::event_log::store::events;
use hooks_inspector_domain::push::OperatorError;
use hooks_inspector_domain::push::batch_replay::{ReplayCandidate, find_recipients, replay_batch};
use hooks_inspector_domain::push::deliveries::{BATCH_SIZE, BulkFilter, retry_where};

/// Returns whether the delivery was retried.
pub async fn try_retry(db: &Connection, id: &DeliveryId) -> Result<bool, OperatorError> {
    let filter = BulkFilter {
        ids: Some(vec![id.clone()]),
        ..BulkFilter::default()
    };
    let summary = retry_where(db, &tester(), &filter, BATCH_SIZE).await?;
    Ok(summary.count == 1)
}

pub async fn retry(db: &Connection, id: &DeliveryId) {
    assert!(
        try_retry(db, id).await.expect("a retry"),
        "{id} was left out"
    );
}

/// Returns what has become of the event for each subscription.
pub async fn replay(
    db: &Connection,
    source: &str,
    sequence: i64,
    push: ReplayTargets,
) -> Result<Vec<SubscriptionBatch>, OperatorError> {
    let Some((event, _)) = events::show(db, source, sequence, i64::MAX).await? else {
        return Ok(Vec::new());
    };
    let request = BulkReplay {
        source: source.to_owned(),
        ..BulkReplay::default()
    };

    let mut results = Vec::new();
    for recipient in find_recipients(db, &tester(), source, &push).await? {
        let candidate = {
            let document = Document::event(&filter_input(&event));
            ReplayCandidate {
                sequence,
                received_at: event.received_at,
                decision: recipient.decide(&document),
                key_hash: recipient.key_hash_of(&document),
            }
        };
        results.push(replay_batch(db, &tester(), &request, &recipient, &[candidate], None).await?);
    }
    Ok(results)
}
