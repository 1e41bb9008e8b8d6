//! The SQL of the books.

use super::rules::{Account, History};
use crate::event_log::store::events::SubscriptionChoice;
use hooks_core::Timestamp;
use hooks_core::event::delivery::SubscriptionId;
use hooks_postgres::{Connection, FromRow, StoreError, query};
use std::collections::BTreeMap;
use std::ops::RangeInclusive;
use time::OffsetDateTime;

hooks_postgres::statements! {
    ACCOUNTS = include_str!("accounts.sql");
    HISTORIES = include_str!("histories.sql");

    /// The subscriptions of some sources, without deleted ones.
    SUBSCRIPTIONS =
        "select id, name, source from hooks_relay.subscriptions
         where source = any($sources) and deleted_at is null
         order by name";

    /// The sources of which retention may have deleted events from after `$from`.
    RETENTION_MARKS =
        "select source, deleted_before from hooks_relay.retention_marks
         where source = any($sources) and deleted_before > coalesce($from::timestamptz, 'epoch')";
}

/// Lists the subscriptions of these sources, by name.
///
/// # Errors
/// If a statement fails.
pub async fn subscriptions(
    db: &Connection,
    sources: &[String],
) -> Result<Vec<SubscriptionChoice>, StoreError> {
    Ok(db.list(query!(SUBSCRIPTIONS { sources })).await?)
}

/// For each source of which retention may have deleted events from after `from`, the time before
/// which those had arrived.
///
/// # Errors
/// If a statement fails.
pub async fn retention_marks(
    db: &Connection,
    sources: &[String],
    from: Option<OffsetDateTime>,
) -> Result<BTreeMap<String, Timestamp>, StoreError> {
    let mut marks = BTreeMap::new();
    for row in db.rows(query!(RETENTION_MARKS { sources, from })).await? {
        marks.insert(row.try_get("source")?, row.try_get("deleted_before")?);
    }
    Ok(marks)
}

/// The parameters of `accounts.sql`.
#[derive(Debug, Default)]
pub(super) struct AccountRequest<'a> {
    subscription_ids: Vec<&'a SubscriptionId>,
    first_runs: Vec<i32>,
    last_runs: Vec<i32>,
    firsts: Vec<i64>,
    lasts: Vec<i64>,
}

impl<'a> AccountRequest<'a> {
    /// Asks what these subscriptions of one source know about these ascending runs of its events.
    pub fn add(
        &mut self,
        subscriptions: &'a [SubscriptionChoice],
        runs: impl Iterator<Item = RangeInclusive<i64>>,
    ) {
        // Arrays of SQL count from 1.
        let first_run = self.firsts.len() as i32 + 1;
        for run in runs {
            self.firsts.push(*run.start());
            self.lasts.push(*run.end());
        }

        for subscription in subscriptions {
            self.subscription_ids.push(&subscription.id);
            self.first_runs.push(first_run);
            self.last_runs.push(self.firsts.len() as i32);
        }
    }
}

/// A row of `accounts.sql`.
#[derive(Debug, FromRow)]
pub(super) struct AccountRow {
    /// Which of the requested subscriptions this is.
    pub index: i32,
    #[from_row(flatten)]
    pub account: Account,
    /// The events that have a delivery.
    pub sequences: Vec<i64>,
    /// For each of them, when it arrived, if its only attempt has succeeded.
    pub delivered_at: Vec<Option<OffsetDateTime>>,
}

pub(super) async fn accounts(
    db: &Connection,
    request: &AccountRequest<'_>,
) -> Result<Vec<AccountRow>, StoreError> {
    let query = query!(ACCOUNTS {
        subscription_ids: request.subscription_ids,
        first_runs: request.first_runs,
        last_runs: request.last_runs,
        firsts: request.firsts,
        lasts: request.lasts
    });
    Ok(db.list(query).await?)
}

/// A row of `histories.sql`.
#[derive(Debug, FromRow)]
pub(super) struct HistoryRow {
    /// Which of the requested deliveries this is.
    pub index: i32,
    #[from_row(flatten)]
    pub history: History,
}

/// Reads the deliveries of these subscriptions and sequences. Leaves out those that are gone.
pub(super) async fn histories(
    db: &Connection,
    deliveries: Vec<(&SubscriptionChoice, i64)>,
) -> Result<Vec<HistoryRow>, StoreError> {
    let (subscription_ids, sources, sequences): (Vec<_>, Vec<_>, Vec<_>) = deliveries
        .into_iter()
        .map(|(subscription, sequence)| (&subscription.id, &subscription.source, sequence))
        .collect();
    if sequences.is_empty() {
        return Ok(Vec::new());
    }

    let query = query!(HISTORIES {
        subscription_ids,
        sources,
        sequences
    });
    Ok(db.list(query).await?)
}
