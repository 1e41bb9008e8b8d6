//! Finds the events that subscriptions have yet to receive, and gives them up once they are older
//! than `push.backlog_limit`.

use super::error::Error;
use super::partition::Partition;
use super::settings::MaintenanceSettings;
use super::statements;
use hooks_core::db::{Connection, FromRow, describe, transaction};
use hooks_core::event::delivery::SubscriptionId;
use hooks_core::event::ids;
use hooks_core::query;
use serde_json::json;
use time::OffsetDateTime;

/// What one subscription has lost to the backlog limit.
#[derive(FromRow)]
struct BacklogLoss {
    subscription_id: SubscriptionId,
    /// How many open deliveries have failed.
    deliveries: i64,
    /// How many events without a delivery the cursor has skipped.
    events: i64,
}

impl BacklogLoss {
    fn total(&self) -> i64 {
        self.deliveries + self.events
    }
}

/// Whether a subscription has yet to receive any of this source's events in this partition.
pub async fn is_needed(
    connection: &Connection,
    source: &str,
    partition: &Partition,
) -> Result<bool, Error> {
    let row = connection
        .row(query!(statements::NEEDED_BY_PUSH {
            source,
            day_start: partition.start(),
            day_end: partition.end()
        }))
        .await?;
    Ok(row.is_some_and(|row| row.get("needed")))
}

/// Gives up the undelivered events that a source received in `[from, before)`, and reports on
/// `hooks.system` each subscription that has lost events. Returns the sum of all subscriptions'
/// losses.
pub async fn expire(
    connection: &Connection,
    settings: &MaintenanceSettings,
    source: &str,
    from: OffsetDateTime,
    before: OffsetDateTime,
) -> Result<u64, Error> {
    let losses = under_cursor_locks(connection, source, async {
        let query = query!(statements::EXPIRE_BACKLOG {
            source,
            received_from: from,
            received_before: before
        });
        let mut losses: Vec<BacklogLoss> = connection.list(query).await?;
        losses.retain(|loss| loss.total() > 0);

        let with_skipped_events: Vec<&SubscriptionId> = losses
            .iter()
            .filter(|loss| loss.events > 0)
            .map(|loss| &loss.subscription_id)
            .collect();
        connection
            .run(query!(statements::STOP_ORDERED_SUBSCRIPTIONS {
                subscription_ids: with_skipped_events
            }))
            .await?;

        for loss in &losses {
            count_for_alert(connection, source, loss).await?;
        }
        Ok(losses)
    })
    .await?;

    let mut total = 0;
    for loss in &losses {
        total += loss.total() as u64;
        announce(connection, settings, source, loss).await;
    }
    Ok(total)
}

/// Records a loss for its alert, in the transaction that causes the loss. If [`announce`] then
/// fails, a worker can still raise the alert later.
async fn count_for_alert(
    connection: &Connection,
    source: &str,
    loss: &BacklogLoss,
) -> Result<(), tokio_postgres::Error> {
    let details = json!({"source": source, "deliveries": loss.deliveries, "events": loss.events});
    let occurrences = i32::try_from(loss.total()).unwrap_or(i32::MAX);

    let query = query!(statements::COUNT_EXPIRED {
        subscription: loss.subscription_id,
        details,
        occurrences
    });
    connection.run(query).await?;
    Ok(())
}

/// Reports a loss in the log and on `hooks.system`, after [`count_for_alert`] has recorded it.
async fn announce(
    connection: &Connection,
    settings: &MaintenanceSettings,
    source: &str,
    loss: &BacklogLoss,
) {
    let subscription = loss.subscription_id.as_str();
    log::warn!(
        subscription, source, deliveries = loss.deliveries, events = loss.events;
        "undelivered events expired after the backlog limit"
    );

    let event_id = ids::event_id(OffsetDateTime::now_utc());
    let query = query!(statements::ANNOUNCE_EXPIRED {
        subscription,
        event_id,
        public_url: settings.public_url
    });

    if let Err(error) = connection.run(query).await {
        log::warn!(
            subscription;
            "cannot announce expired events on hooks.system, a worker will try again: {}",
            describe(&error)
        );
    }
}

/// Runs statements in a transaction that locks the cursor rows of a source.
pub async fn under_cursor_locks<T>(
    connection: &Connection,
    source: &str,
    work: impl Future<Output = Result<T, tokio_postgres::Error>>,
) -> Result<T, Error> {
    let locked_work = transaction(connection, async {
        let query = query!(statements::LOCK_SOURCE_CURSORS { source });
        connection.rows(query).await?;
        work.await
    });
    Ok(locked_work.await?)
}
