//! Records duplicates of stored events, usually after the response. If the provider never retries
//! by itself, a duplicate means that a user has asked it to resend the webhook, so the stored event
//! is redelivered before the response.

use crate::store;
use crate::store::event::Redelivery;
use hooks_core::db::notify_or_log;
use hooks_postgres::{Pool, StoreError, query};
use hooks_telemetry::tasks::restarting;
use std::collections::HashMap;
use std::sync::Arc;
use tokio::sync::mpsc;

/// The maximum number of queued duplicates. Further ones are not recorded, because the record is
/// only for information.
const QUEUE_CAPACITY: usize = 1_000;

/// The stored event that a duplicate repeats.
#[derive(Debug)]
struct OriginalEvent {
    source: Arc<str>,
    sequence: i64,
}

/// Records duplicates, and redelivers their events if requested. Cheap to clone.
#[derive(Debug, Clone)]
pub struct DuplicateRecorder {
    pool: Pool,
    queue: mpsc::Sender<OriginalEvent>,
}

impl DuplicateRecorder {
    pub fn start(pool: Pool) -> Self {
        let (queue, mut receiver) = mpsc::channel(QUEUE_CAPACITY);
        let task_pool = pool.clone();
        tokio::spawn(restarting("duplicates", async move || {
            record_queued(&task_pool, &mut receiver).await;
        }));
        Self { pool, queue }
    }

    /// Queues a duplicate to be recorded. Never waits.
    pub fn enqueue(&self, source: &Arc<str>, sequence: i64) {
        let _ = self.queue.try_send(OriginalEvent {
            source: source.clone(),
            sequence,
        });
    }

    /// Reads the ids of the events that were duplicated, by sequence.
    ///
    /// # Errors
    /// The database failed, or cannot be reached.
    pub async fn event_ids(
        &self,
        source: &str,
        sequences: &[i64],
    ) -> Result<HashMap<i64, String>, StoreError> {
        if sequences.is_empty() {
            return Ok(HashMap::new());
        }

        let connection = self.pool.get().await?;
        let bound = connection.row(query!(store::BEFORE_DEDUPE_WINDOW)).await?;
        let received_after: Option<time::OffsetDateTime> = bound.map(|row| row.get("time"));

        let query = query!(store::EVENT_IDS {
            source,
            sequences,
            received_after
        });
        let rows = connection.rows(query).await?;
        Ok(rows
            .iter()
            .map(|row| (row.get("sequence"), row.get("event_id")))
            .collect())
    }

    /// Redelivers the event to listeners and subscriptions. The audit log records `provider` as
    /// having asked for it.
    ///
    /// # Errors
    /// The database failed, or cannot be reached.
    pub async fn redeliver(
        &self,
        source: &str,
        sequence: i64,
        provider: &str,
        provider_id: Option<&str>,
    ) -> Result<Redelivery, StoreError> {
        record(&self.pool, source, sequence, Some(provider), provider_id).await
    }
}

async fn record_queued(pool: &Pool, queue: &mut mpsc::Receiver<OriginalEvent>) {
    while let Some(OriginalEvent { source, sequence }) = queue.recv().await {
        // Without a provider, the duplicate is only recorded, and causes no redelivery.
        let provider = None;
        let provider_id = None;

        if let Err(reason) = record(pool, &source, sequence, provider, provider_id).await {
            log::debug!(source = source.as_ref(), sequence; "cannot record a duplicate: {reason}");
        }
    }
}

/// Records a duplicate. With a `provider`, also requests a redelivery of the event.
async fn record(
    pool: &Pool,
    source: &str,
    sequence: i64,
    provider: Option<&str>,
    provider_id: Option<&str>,
) -> Result<Redelivery, StoreError> {
    let connection = pool.get().await?;
    let query = query!(store::RECORD_DUPLICATE {
        source,
        sequence,
        provider,
        provider_id
    });
    let row = connection.row(query).await?;

    let redelivery = match row.and_then(|row| row.get("redelivered")) {
        None => Redelivery::NotRequested,
        Some(true) => Redelivery::Started,
        Some(false) => Redelivery::RateLimited,
    };

    if redelivery == Redelivery::Started {
        log::info!(source, sequence; "redelivered the event, as requested at the provider");
        notify_or_log(&connection, "!replay").await;
        notify_or_log(&connection, "!push").await;
    }
    Ok(redelivery)
}
