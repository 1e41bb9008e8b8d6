//! Gives up the events that subscriptions still need, once they are older than `push.backlog_limit`.

use super::error::Error;
use super::expiry::{Expiry, SourceDay};
use super::progress::MaintenanceRun;
use super::settings::MaintenanceSettings;
use super::{kept, statements};
use hooks_core::event::delivery::SubscriptionId;
use hooks_core::event::ids;
use hooks_postgres::{Connection, FromRow, describe, query, transaction};
use serde_json::json;
use time::OffsetDateTime;

/// What one subscription has lost to the backlog limit.
#[derive(FromRow)]
struct BacklogLoss {
    subscription_id: SubscriptionId,
    /// How many open or given-up deliveries have expired.
    deliveries: i64,
    /// How many events without a delivery have expired.
    events: i64,
    /// Whether the cursor has skipped some of those events.
    has_skipped: bool,
}

impl BacklogLoss {
    fn total(&self) -> i64 {
        self.deliveries + self.events
    }
}

/// Gives up the events of a day that have reached the backlog limit, and reports on `hooks.system`
/// each subscription that has lost events.
pub async fn apply_limit(
    run: &mut MaintenanceRun<'_>,
    expiry: Expiry<'_>,
    day: &SourceDay,
) -> Result<(), Error> {
    let connection = run.connection;
    let source = &day.source;
    let Some(period) = day
        .before(connection, expiry.backlog_cutoff(source))
        .await?
    else {
        return Ok(());
    };
    if !kept::is_any_needed(run, std::slice::from_ref(&period)).await? {
        return Ok(());
    }

    let losses = under_cursor_locks(connection, source, async {
        let query = query!(statements::EXPIRE_BACKLOG {
            source,
            received_from: period.from,
            received_before: period.before,
            first_sequence: period.first_sequence,
            last_sequence: period.last_sequence
        });
        let mut losses: Vec<BacklogLoss> = connection.list(query).await?;
        losses.retain(|loss| loss.total() > 0);

        let with_skipped_events: Vec<&SubscriptionId> = losses
            .iter()
            .filter(|loss| loss.has_skipped)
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

    for loss in &losses {
        run.report.expired_backlog += loss.total() as u64;
        announce(connection, run.settings, source, loss).await;
    }
    Ok(())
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
