//! Records the results of attempts.
//!
//! A claim's token is a fencing token: a result changes the state of its delivery only if the row
//! still has that token.
//!
//! # Invariant: atomic attempts
//!
//! An attempt and its state change are one transaction: lock the delivery, number the attempt
//! `attempts + 1`, and write the attempt and the new state. Attempt numbers are unique and have no
//! gaps.

use super::{
    Error, LOCK_DELIVERIES, RECORD_LATE, RECORD_OWNED, column, under_cursor_locks, whole_millis,
};
use crate::work::result::AttemptResult;
use crate::work::verdict::Verdict;
use hooks_core::event::delivery::{DeliveryId, SubscriptionId};
use hooks_postgres::{BEGIN, Connection, FromRow, query};
use hooks_push_api::{ErrorKind, Outcome, SignatureRenewal};
use std::collections::HashSet;
use std::time::Duration;
use uuid::Uuid;

/// A result to store, with the claim that it belongs to.
#[derive(Debug, Clone)]
pub struct AttemptRecord {
    pub delivery: DeliveryId,
    pub subscription: SubscriptionId,
    pub token: Uuid,
    pub result: AttemptResult,
    /// The next step of the delivery. Ignored if the attempt is late.
    pub verdict: Verdict,
    /// The URL to show in the delivery's history, without its query and user information.
    pub url: String,
    pub duration: Duration,
    /// How long ago the attempt ended. The database subtracts this from its own time, so that
    /// stored times do not depend on the worker's clock.
    pub age: Duration,
}

/// The database's confirmation that it has stored a result.
#[derive(Debug, Clone, PartialEq, Eq, FromRow)]
pub struct Receipt {
    #[from_row(rename = "id")]
    pub delivery: DeliveryId,
    pub token: Uuid,
    /// The number of the attempt, or 0 if no request was sent.
    pub number: i32,
    /// Whether the worker still owned the claim. Otherwise the attempt is late.
    pub owner: bool,
    /// Whether an earlier commit, whose confirmation never arrived, had already recorded the
    /// result.
    #[from_row(rename = "again")]
    pub is_duplicate: bool,
    /// Whether the event was erased during the attempt, which has ended the claim.
    pub is_erased: bool,
    /// Whether the delivery has failed permanently. This can be false despite [`Verdict::Failed`],
    /// because a delivery stays pending if a newer event is about to replace it (invariant
    /// "the newest event wins").
    pub has_failed: bool,
}

/// Builds the query for `RECORD_OWNED` or `RECORD_LATE` from [`AttemptColumns`]. Further arguments
/// name the parameters that only this statement has.
macro_rules! record_query {
    ($statement:ident, $protocol:ident, $worker:ident, $columns:ident $(, $other:ident)*) => {
        query!($statement {
            protocol: $protocol,
            worker: $worker,
            delivery_ids: $columns.delivery_ids,
            tokens: $columns.tokens,
            ages_ms: $columns.ages_ms,
            durations_ms: $columns.durations_ms,
            outcomes: $columns.outcomes,
            statuses: $columns.statuses,
            errors: $columns.errors,
            urls: $columns.urls,
            responses: $columns.responses,
            sent: $columns.sent,
            signatures: $columns.signatures,
            error_kinds: $columns.error_kinds,
            error_keys: $columns.error_keys,
            $($other,)*
        })
    };
}

/// Records a batch of results, and adds a receipt for each to `receipts`.
///
/// A result gets no receipt if its delivery no longer exists, or if the worker's protocol is too
/// old.
///
/// # Errors
/// If a statement fails. The call can be repeated, because it skips the results that have a
/// receipt.
pub async fn record(
    connection: &Connection,
    protocol: i32,
    worker: &str,
    batch: &[AttemptRecord],
    receipts: &mut Vec<Receipt>,
) -> Result<(), Error> {
    let remaining = records_without_receipt(batch, receipts);
    receipts.extend(record_owned(connection, protocol, worker, &remaining).await?);

    let remaining = records_without_receipt(batch, receipts);
    if !remaining.is_empty() {
        receipts.extend(record_late(connection, protocol, worker, &remaining).await?);
    }
    Ok(())
}

fn records_without_receipt<'a>(
    batch: &'a [AttemptRecord],
    receipts: &[Receipt],
) -> Vec<&'a AttemptRecord> {
    let stored_tokens: HashSet<Uuid> = receipts.iter().map(|receipt| receipt.token).collect();
    batch
        .iter()
        .filter(|record| !stored_tokens.contains(&record.token))
        .collect()
}

/// Records the results of claims that this worker still owns. That is the usual case.
async fn record_owned(
    connection: &Connection,
    protocol: i32,
    worker: &str,
    batch: &[&AttemptRecord],
) -> Result<Vec<Receipt>, Error> {
    // Only giving up a delivery can disable its subscription, so only that needs the cursor row.
    let subscriptions_with_failure: Vec<&SubscriptionId> = batch
        .iter()
        .filter(|record| record.verdict.is_failure())
        .map(|record| &record.subscription)
        .collect();

    let columns = AttemptColumns::new(batch);
    let states = column(batch, |record| record.verdict.state());
    let waits_ms = column(batch, |record| millis(record.verdict.wait()));
    let due_reasons = column(batch, |record| record.verdict.due_reason());
    let failures = column(batch, |record| record.verdict.failure());
    let retry_afters_ms = column(batch, |record| record.result.retry_after.map(millis));

    let query = record_query!(
        RECORD_OWNED,
        protocol,
        worker,
        columns,
        states,
        waits_ms,
        due_reasons,
        failures,
        retry_afters_ms
    );
    let update = connection.list(query);
    under_cursor_locks(connection, &subscriptions_with_failure, update).await
}

/// Records the results of claims that this worker no longer owns. Also returns receipts for results
/// that an earlier commit has recorded, but whose confirmation never arrived.
async fn record_late(
    connection: &Connection,
    protocol: i32,
    worker: &str,
    batch: &[&AttemptRecord],
) -> Result<Vec<Receipt>, Error> {
    // Prepare both statements first, so that the four messages below need only one round trip.
    connection.statement(LOCK_DELIVERIES).await?;
    connection.statement(RECORD_LATE).await?;

    let columns = AttemptColumns::new(batch);
    let lock_query = query!(LOCK_DELIVERIES {
        delivery_ids: columns.delivery_ids
    });
    let write_query = record_query!(RECORD_LATE, protocol, worker, columns);

    // `biased` polls the futures in this order, so the server runs the statements in this order.
    let (begin, lock, write, commit) = tokio::join!(
        biased;
        connection.batch_execute(BEGIN),
        connection.rows(lock_query),
        connection.rows(write_query),
        connection.batch_execute("commit"),
    );
    begin?;
    lock?;
    let rows = write?;
    commit?;

    rows.iter().map(Receipt::try_from_row).collect()
}

/// The attempts of a batch as parameters for `RECORD_OWNED` and `RECORD_LATE`, with one array for
/// each column.
struct AttemptColumns<'a> {
    delivery_ids: Vec<&'a DeliveryId>,
    tokens: Vec<Uuid>,
    ages_ms: Vec<f64>,
    durations_ms: Vec<i32>,
    outcomes: Vec<Outcome>,
    statuses: Vec<Option<i32>>,
    errors: Vec<Option<&'a str>>,
    urls: Vec<&'a str>,
    responses: Vec<Option<&'a [u8]>>,
    sent: Vec<bool>,
    signatures: Vec<Option<SignatureRenewal>>,
    error_kinds: Vec<Option<ErrorKind>>,
    error_keys: Vec<Option<i64>>,
}

impl<'a> AttemptColumns<'a> {
    fn new(batch: &[&'a AttemptRecord]) -> Self {
        Self {
            delivery_ids: column(batch, |record| &record.delivery),
            tokens: column(batch, |record| record.token),
            ages_ms: column(batch, |record| millis(record.age)),
            durations_ms: column(batch, |record| whole_millis(record.duration)),
            outcomes: column(batch, |record| record.result.outcome),
            statuses: column(batch, |record| record.result.status.map(i32::from)),
            errors: column(batch, |record| record.result.error.as_deref()),
            urls: column(batch, |record| record.url.as_str()),
            responses: column(batch, |record| record.result.stored_response()),
            sent: column(batch, |record| record.result.sent),
            signatures: column(batch, |record| record.result.signature),
            error_kinds: column(batch, |record| record.result.error_kind),
            error_keys: column(batch, |record| record.result.error_key),
        }
    }
}

fn millis(duration: Duration) -> f64 {
    duration.as_secs_f64() * 1000.0
}
