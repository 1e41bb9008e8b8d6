//! Retries one delivery, or replays one event, as the inspector does.

use super::rig::tester;
use hooks_core::event::delivery::DeliveryId;
use hooks_filter::Document;
use hooks_inspector_api::bulk_replay::SubscriptionBatch;
use hooks_inspector_api::events::ReplayTargets;
use hooks_inspector_domain::event_log::filter_input;
use hooks_inspector_domain::event_log::store::events;
use hooks_inspector_domain::push::OperatorError;
use hooks_inspector_domain::push::batch_replay::{
    self, BatchSettings, RecipientEvents, find_recipients,
};
use hooks_inspector_domain::push::bulk_action::{ActionKey, STEP_SIZE};
use hooks_inspector_domain::push::bulk_retry::{self, BulkFilter, RetrySummary};
use hooks_postgres::Connection;

pub async fn retry_where(
    db: &Connection,
    filter: &BulkFilter,
) -> Result<RetrySummary, OperatorError> {
    let key = ActionKey::random();
    bulk_retry::start(db, &tester(), &key, filter, STEP_SIZE).await?;
    bulk_retry::advance(db, &tester(), &key, None).await
}

pub async fn replay_batch(
    db: &Connection,
    source: &str,
    recipients: Vec<RecipientEvents>,
) -> Result<Vec<SubscriptionBatch>, OperatorError> {
    let key = ActionKey::random();
    let settings = BatchSettings {
        source: source.to_owned(),
        is_first: true,
        ..BatchSettings::default()
    };
    batch_replay::start(db, &key, &settings, recipients).await?;
    let progress = batch_replay::advance(db, &tester(), &key, None).await?;
    Ok(progress.results)
}

/// Returns whether the delivery was retried.
pub async fn try_retry(db: &Connection, id: &DeliveryId) -> Result<bool, OperatorError> {
    let filter = BulkFilter {
        ids: Some(vec![id.clone()]),
        ..BulkFilter::default()
    };
    let summary = retry_where(db, &filter).await?;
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

    let mut recipients = Vec::new();
    for recipient in find_recipients(db, &tester(), source, &push).await? {
        let document = Document::event(&filter_input(&event));
        let examined = recipient.examine(sequence, event.received_at, &document);
        recipients.push(RecipientEvents::new(&recipient, vec![examined], None));
    }
    replay_batch(db, source, recipients).await
}
