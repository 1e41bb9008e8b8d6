//! Makes a subscription's retries due at once: when its receiver recovers from an outage, when it
//! is resumed, or when its URL changes.
//!
//! A *retry cycle* is one pass of a delivery through the retry schedule.

use hooks_postgres::{Connection, query, transaction};
use time::OffsetDateTime;
use tokio_postgres::{Error, Row};

/// How many deliveries one transaction changes. Claims for the subscription wait meanwhile.
const BATCH_SIZE: usize = 2_000;

/// Once a delivery has had this many attempts outside its current retry cycle, the end of an outage
/// no longer grants it more. Otherwise an event that can never succeed would be retried for ever,
/// as long as its receiver keeps going down and up. The value is twice the length of the default
/// schedule.
pub const MAX_EXTRA_ATTEMPTS: i32 = 20;

hooks_postgres::statements! {
    /// Lists the pending deliveries that have been tried or wait for `Retry-After`, oldest first.
    WAITING_FOR_RETRY =
        "select id from hooks_relay.deliveries
         where subscription_id = $subscription and state = 'pending'
             and (hooks_relay.retry_budget_used(deliveries) > 0 or retry_after_until > now())
             and attempts + unsent_total - hooks_relay.retry_budget_used(deliveries)
                 < $max_extra_attempts
         order by sequence";
    FAILED_IN_OUTAGE = include_str!("reschedule/failed_in_outage.sql");
    LOCK_CURSOR =
        "select from hooks_relay.subscription_cursors where subscription_id = $subscription for no key update";
    /// Starts a new retry cycle for deliveries, and makes them due a microsecond apart so that they
    /// keep their order. Locks them in the same order as the workers' recorders do, to avoid
    /// deadlocks.
    RESTART_CYCLE =
        "update hooks_relay.deliveries delivery
         set cycle_attempts = 0, unsent = 0, due_reason = 'replay', retry_after_until = null,
             next_attempt_at = statement_timestamp()
                 - (cardinality($delivery_ids) - locked.ordinal) * interval '1 microsecond'
         from (
             select id, ordinal
             from unnest($delivery_ids::text[]) with ordinality as requested (id, ordinal)
             join hooks_relay.deliveries using (id)
             where state = 'pending'
             order by id collate \"C\"
             for no key update of deliveries
         ) locked
         where delivery.id = locked.id";
    RETRY_EARLY = include_str!("reschedule/retry_early.sql");
}

/// A period in which all deliveries of a subscription failed, and which has just ended with a
/// success.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Outage {
    /// The outage began at this time, and lasted at least a minute.
    Short(OffsetDateTime),
    /// The outage lasted at least five minutes.
    Long,
}

/// What happens to the retry schedule of the deliveries that are made due.
#[derive(Clone, Copy)]
enum RescheduleMode {
    NewCycle,
    ExtraAttempt,
}

/// Gives every pending delivery that has been tried a new retry cycle, due now. Failed deliveries
/// stay failed. Returns how many it has changed. Must run outside a transaction.
///
/// # Errors
/// If a statement fails. Earlier batches stay committed, and the call can be repeated.
pub async fn restart(connection: &Connection, subscription: &str) -> Result<u64, Error> {
    let query = query!(WAITING_FOR_RETRY {
        subscription,
        max_extra_attempts: i32::MAX
    });
    let rows = connection.rows(query).await?;
    make_due(connection, subscription, &rows, RescheduleMode::NewCycle).await
}

/// Makes the deliveries that an outage has delayed due now, and returns their number. Must run
/// outside a transaction.
///
/// After a long outage, deliveries get a new retry cycle, as in [`restart`]. After a short outage,
/// the deliveries that failed during it get one extra attempt, and keep their position in the retry
/// schedule. [`MAX_EXTRA_ATTEMPTS`] applies in both cases.
///
/// # Errors
/// If a statement fails. The remaining deliveries then follow their schedule.
pub async fn end_outage(
    connection: &Connection,
    subscription: &str,
    outage: Outage,
) -> Result<u64, Error> {
    let max_extra_attempts = MAX_EXTRA_ATTEMPTS;
    match outage {
        Outage::Short(since) => {
            let query = query!(FAILED_IN_OUTAGE {
                subscription,
                since,
                max_extra_attempts
            });
            let rows = connection.rows(query).await?;
            make_due(
                connection,
                subscription,
                &rows,
                RescheduleMode::ExtraAttempt,
            )
            .await
        }
        Outage::Long => {
            let query = query!(WAITING_FOR_RETRY {
                subscription,
                max_extra_attempts
            });
            let rows = connection.rows(query).await?;
            make_due(connection, subscription, &rows, RescheduleMode::NewCycle).await
        }
    }
}

/// Makes the deliveries whose `id` is in `rows` due, batch by batch.
async fn make_due(
    connection: &Connection,
    subscription: &str,
    rows: &[Row],
    change: RescheduleMode,
) -> Result<u64, Error> {
    let ids: Vec<&str> = rows.iter().map(|row| row.get("id")).collect();

    let mut count = 0;
    for delivery_ids in ids.chunks(BATCH_SIZE) {
        let batch = async {
            connection.run(query!(LOCK_CURSOR { subscription })).await?;
            match change {
                RescheduleMode::NewCycle => {
                    connection.run(query!(RESTART_CYCLE { delivery_ids })).await
                }
                RescheduleMode::ExtraAttempt => {
                    connection.run(query!(RETRY_EARLY { delivery_ids })).await
                }
            }
        };
        count += transaction(connection, batch).await?;
    }
    Ok(count)
}
