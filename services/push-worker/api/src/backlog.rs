//! Makes the waiting deliveries of a subscription due: after a recovery, a resume or a change of
//! its URL.

use hooks_core::db::{Connection, transaction};
use hooks_core::query;

/// How many deliveries one transaction changes. Claims for the subscription wait meanwhile.
const BATCH_SIZE: usize = 2_000;

hooks_core::statements! {
    /// Lists the pending deliveries that have been tried or wait for `Retry-After`, oldest first.
    WAITING =
        "select id from hooks_relay.deliveries
         where subscription_id = $subscription and state = 'pending'
             and (cycle_attempts + unsent > 0 or retry_after_until > now())
         order by sequence";
    LOCK_CURSOR =
        "select from hooks_relay.subscription_cursors where subscription_id = $subscription for no key update";
    /// Makes deliveries due, a microsecond apart, so that they keep their order. Locks them in the
    /// same order as the recorders.
    RESTART =
        "update hooks_relay.deliveries delivery
         set cycle_attempts = 0, unsent = 0, due_reason = 'replay', retry_after_until = null,
             next_attempt_at = statement_timestamp()
                 - (cardinality($delivery_ids) - locked.place) * interval '1 microsecond'
         from (
             select id, place
             from unnest($delivery_ids::text[]) with ordinality as requested (id, place)
             join hooks_relay.deliveries using (id)
             where state = 'pending'
             order by id collate \"C\"
             for no key update of deliveries
         ) locked
         where delivery.id = locked.id";
}

/// Gives every pending delivery that has been tried a new retry cycle, due now. Failed deliveries
/// stay failed. Returns how many it has changed. Must run outside a transaction.
///
/// # Errors
/// If a statement fails. Earlier batches stay committed, and the call can be repeated.
pub async fn restart(
    connection: &Connection,
    subscription: &str,
) -> Result<u64, tokio_postgres::Error> {
    let rows = connection.rows(query!(WAITING { subscription })).await?;
    let ids: Vec<String> = rows.into_iter().map(|row| row.get("id")).collect();

    let mut count = 0;
    for delivery_ids in ids.chunks(BATCH_SIZE) {
        let batch = async {
            connection.run(query!(LOCK_CURSOR { subscription })).await?;
            connection.run(query!(RESTART { delivery_ids })).await
        };
        count += transaction(connection, batch).await?;
    }
    Ok(count)
}
