//! Retries and cancels deliveries. A *failed* delivery has been given up, like a dead letter, and
//! stays failed until somebody retries, replays or cancels it.
//!
//! # Invariant: bulk actions act as one
//!
//! A subscription that delivers in order starts no request between the transactions of a bulk retry
//! or cancellation (ADR 53), because each transaction puts a *hold* on it. If the action is
//! interrupted, the hold expires after 30 seconds.

use super::cause::FailureGroup;
use super::error::OperatorError;
use super::newest_of_keys::NewestEventPerKey;
use super::recipients::Recipient;
use super::rights::{OperatorAction, authorize};
use super::store::deliveries::CancelScope;
use super::store::statements::*;
use super::transaction::{lock, lock_unless_deleted};
use hooks_core::db::{Connection, FromRow, notify_or_log, transaction};
use hooks_core::event::delivery::{DeliveryId, DeliveryState, SubscriptionId};
use hooks_core::timing::day::Day;
use hooks_core::{FieldError, query};
use hooks_inspector_api::audit::AuditAction;
use hooks_inspector_api::bulk_replay::{BATCH_EVENTS, ReplayedEvents};
use hooks_inspector_api::push::StateFilter;
use hooks_inspector_api::store::audit::{Actor, AuditEntry, record};
use hooks_push_api::Debounce;
use serde_json::json;
use std::collections::BTreeMap;
use std::time::{Duration, Instant};
use time::OffsetDateTime;
use tokio_postgres::types::Json;
use uuid::Uuid;

pub use crate::push::delivery_detail::{show, show_all};

/// How many deliveries one transaction of a bulk action changes. Workers can't claim the
/// subscription's deliveries during that transaction.
pub const BATCH_SIZE: i64 = 1_000;
/// The approximate maximum number of events in [`RetrySummary::queued`]. Their sequences take about
/// 8 MB.
const MAX_LISTED: i64 = 1_000_000;
/// How long a dry run or a batch may spend reading events to apply a changed filter or ordering key
/// to them. The time is short because a user is waiting.
const CHECK_TIME: Duration = Duration::from_secs(3);

/// Selects deliveries. They must match all conditions.
#[derive(Debug, Clone, Default, PartialEq)]
pub struct BulkFilter {
    /// Only deliveries of this subscription.
    pub subscription: Option<SubscriptionId>,
    /// Only events of this source.
    pub source: Option<String>,
    /// Only events received at or after this time.
    pub from: Option<OffsetDateTime>,
    /// Only events received before this time.
    pub until: Option<OffsetDateTime>,
    /// Status of the last attempt.
    pub status: Option<i32>,
    /// Only deliveries that have failed, or are being retried, with this cause.
    pub cause: Option<FailureGroup>,
    /// Only these deliveries.
    pub ids: Option<Vec<DeliveryId>>,
    /// One of [`StateFilter::UNDELIVERED`].
    pub state: Option<StateFilter>,
    /// The actor's sources, if the actor is an operator rather than an administrator. Only events
    /// of these sources are then selected, and only their deliveries to subscriptions of the same
    /// source. Failed deliveries that the subscription's filter excludes are left out.
    pub operator_sources: Option<Vec<String>>,
}

impl BulkFilter {
    /// Whether to select only deliveries that are being retried, or only the others. See
    /// [`StateFilter::retrying`].
    pub fn retrying(&self) -> Option<bool> {
        self.state.and_then(StateFilter::retrying)
    }

    fn cause_text(&self) -> Option<String> {
        self.cause.as_ref().map(FailureGroup::cause_text)
    }

    fn error_key(&self) -> Option<i64> {
        self.cause.as_ref()?.error_key()
    }

    fn excluded_keys(&self) -> Option<&[i64]> {
        self.cause.as_ref()?.excluded_keys()
    }
}

/// The event of a delivery that a retry has queued.
#[derive(FromRow)]
struct QueuedEvent {
    source: String,
    sequence: i64,
    received_at: OffsetDateTime,
}

/// What a retry did, or would do.
#[derive(Debug, Clone, Default)]
pub struct RetrySummary {
    /// The number of deliveries.
    pub count: i64,
    /// Their events, in batches that each fit into one request for results. Empty in a dry run.
    pub queued: Vec<ReplayedEvents>,
    /// How many of them are pending. The others have failed.
    pub pending: i64,
    /// How many failed deliveries were not retried, because a newer event has replaced them. A real
    /// retry leaves them out of `count`, but a dry run includes them there.
    pub replaced: i64,
    /// How many of the deliveries the subscription's current filter excludes.
    pub excluded: i64,
    /// How many more the filter may exclude, because there was no time to check their events.
    pub unchecked: i64,
    /// The warning for a dry run that includes failed deliveries of a subscription with `debounce`.
    pub resend_warning: Option<String>,
    /// When the oldest of the events was received.
    pub oldest: Option<OffsetDateTime>,
    /// When the newest of the events was received.
    pub newest: Option<OffsetDateTime>,
}

impl RetrySummary {
    /// Adds the events that were queued for one subscription.
    fn add(&mut self, subscription: &SubscriptionId, mut events: Vec<QueuedEvent>) {
        events.sort_by(|a, b| (&a.source, a.sequence).cmp(&(&b.source, b.sequence)));
        for event in &events {
            self.extend_period(event.received_at);
        }

        let by_source = events.chunk_by(|a, b| a.source == b.source);
        for batch in by_source.flat_map(|events| events.chunks(BATCH_EVENTS)) {
            if self.count < MAX_LISTED {
                self.queued.push(ReplayedEvents {
                    source: batch[0].source.clone(),
                    subscription: subscription.clone(),
                    events: batch.iter().map(|event| event.sequence).collect(),
                });
            }
            self.count += batch.len() as i64;
        }
    }

    fn extend_period(&mut self, at: OffsetDateTime) {
        self.oldest = Some(self.oldest.unwrap_or(at).min(at));
        self.newest = Some(self.newest.unwrap_or(at).max(at));
    }
}

/// A dry run of [`retry_where`], which counts what it would send. The count includes deliveries
/// whose event has expired, although the real retry skips them.
///
/// # Errors
/// If a statement fails.
pub async fn plan_retry(
    db: &Connection,
    filter: &BulkFilter,
) -> Result<RetrySummary, OperatorError> {
    let mut summary = RetrySummary::default();
    let began = Instant::now();

    for group in retry_groups(db, filter).await? {
        summary.count += group.count;
        summary.unchecked += group.unchecked;
        summary.extend_period(group.oldest);
        summary.extend_period(group.newest);
        if group.state == DeliveryState::Pending {
            summary.pending += group.count;
        } else if group.is_debounced {
            summary.resend_warning = Some(resend_warning(filter, &group));
        }

        if group.sources.is_empty() {
            continue;
        }

        // Apply the subscription's current filter to the unchecked events, as time allows.
        let skips_excluded =
            group.state == DeliveryState::Failed && filter.operator_sources.is_some();
        let recipient = Recipient::find(db, &group.subscription_id).await?;
        for (source, sequence) in group.sources.iter().zip(group.sequences) {
            if began.elapsed() > CHECK_TIME {
                break;
            }

            summary.unchecked -= 1;
            if recipient.matches(db, source, sequence).await? {
                continue;
            }

            if skips_excluded {
                summary.count -= 1;
            } else {
                summary.excluded += 1;
            }
        }
    }

    Ok(summary)
}

/// Says what a retry of failed deliveries means for a subscription with `debounce`.
fn resend_warning(filter: &BulkFilter, group: &RetryGroup) -> String {
    if filter.ids.is_some() {
        return Debounce::RESEND_WARNING.to_owned();
    }

    let mut warning = Debounce::BULK_RETRY_NOTE.to_owned();
    if group.predates_settings {
        warning += " If you have changed the ordering key, older state can still arrive last.";
    }
    warning
}

/// The matching deliveries of one subscription in one state.
#[derive(FromRow)]
struct RetryGroup {
    subscription_id: SubscriptionId,
    is_debounced: bool,
    /// Whether some of the deliveries may predate the subscription's filter or ordering key.
    predates_settings: bool,
    state: DeliveryState,
    count: i64,
    oldest: OffsetDateTime,
    newest: OffsetDateTime,
    /// The subscription's source. Only meaningful with [`BulkFilter::operator_sources`].
    source: Option<String>,
    /// How many of the deliveries are not known to match the subscription's current filter.
    unchecked: i64,
    /// The sources of up to 1,000 unchecked events.
    sources: Vec<String>,
    /// The sequences of the same events.
    sequences: Vec<i64>,
}

async fn retry_groups(
    db: &Connection,
    filter: &BulkFilter,
) -> Result<Vec<RetryGroup>, OperatorError> {
    let groups = db
        .list(query!(PLAN_RETRY {
            subscription_id: filter.subscription,
            source: filter.source,
            from: filter.from,
            until: filter.until,
            last_status: filter.status,
            ids: filter.ids,
            states: filter.state.map(StateFilter::states),
            within_sources: filter.operator_sources,
            retrying: filter.retrying(),
            cause: filter.cause_text(),
            error_key: filter.error_key(),
            excluded_keys: filter.excluded_keys()
        }))
        .await?;
    Ok(groups)
}

/// Makes every failed or waiting delivery that matches the filter due now, and ends its
/// subscription's backoff. Each delivery restarts its retry schedule, and keeps its history.
///
/// Works in batches. Each batch has its own audit row, so the log is complete even if the action is
/// interrupted. A retry that matches nothing also writes an audit row.
///
/// With `debounce`, there are two exceptions, unless the filter lists deliveries by id. A delivery
/// that only waits for the debounce period is skipped, and a failed delivery is marked as replaced
/// if its ordering key has a newer event.
///
/// # Errors
/// If the actor lacks the rights, or an ordering key changes meanwhile. Earlier batches stay
/// committed.
pub async fn retry_where(
    db: &Connection,
    actor: &Actor,
    filter: &BulkFilter,
    batch_size: i64,
) -> Result<RetrySummary, OperatorError> {
    let mut summary = RetrySummary::default();

    let groups = retry_groups(db, filter).await?;
    for groups in groups.chunk_by(|a, b| a.subscription_id == b.subscription_id) {
        let subscription_id = &groups[0].subscription_id;
        let source = if filter.operator_sources.is_some() {
            &groups[0].source
        } else {
            &filter.source
        };

        let retry = SubscriptionRetry {
            db,
            actor,
            subscription_id,
            filter: BulkFilter {
                subscription: Some(subscription_id.clone()),
                source: source.clone(),
                ..filter.clone()
            },
            action_id: Uuid::new_v4(),
            batch_size,
            summary: &mut summary,
        };
        match retry.run(groups).await {
            // The subscription was deleted meanwhile, or the actor lost access to its source.
            Ok(()) | Err(OperatorError::NoSubscription(_)) => {}
            Err(error) => return Err(error),
        }
    }

    if summary.count + summary.replaced == 0 {
        audit_retries(db, actor, filter, &[]).await?;
    }
    Ok(summary)
}

/// The part of a retry that concerns one subscription.
struct SubscriptionRetry<'a> {
    db: &'a Connection,
    actor: &'a Actor,
    subscription_id: &'a SubscriptionId,
    filter: BulkFilter,
    /// Distinguishes this retry's hold on the subscription from the holds of other bulk actions.
    action_id: Uuid,
    batch_size: i64,
    summary: &'a mut RetrySummary,
}

impl SubscriptionRetry<'_> {
    async fn run(mut self, groups: &[RetryGroup]) -> Result<(), OperatorError> {
        let Self {
            db,
            subscription_id,
            ..
        } = self;
        let has_any = |state| groups.iter().any(|group| group.state == state);

        // List the waiting deliveries first. Otherwise a failed delivery that is retried below and
        // fails again would be retried a second time.
        let mut waiting = Vec::new();
        if has_any(DeliveryState::Pending) {
            waiting = self.list_waiting().await?;
        }

        // Retry the failed deliveries first, because their events come before the waiting ones with
        // the same ordering key.
        let mut after_id = has_any(DeliveryState::Failed).then(String::new);
        while let Some(id) = after_id {
            after_id = self.retry_failed(&id).await?;
            notify_or_log(db, "!push").await;
        }
        for ids in waiting.chunks(self.batch_size as usize) {
            self.retry_waiting(ids).await?;
            notify_or_log(db, "!push").await;
        }

        if db
            .run(query!(END_HOLD {
                subscription_id,
                action_id: self.action_id
            }))
            .await?
            > 0
        {
            notify_or_log(db, "!push").await;
        }
        Ok(())
    }

    async fn list_waiting(&self) -> Result<Vec<String>, OperatorError> {
        let filter = &self.filter;
        let cause = filter.cause_text();
        let error_key = filter.error_key();
        let excluded_keys = filter.excluded_keys();
        let retrying = filter.retrying();
        let query = query!(PICK_WAITING {
            retrying,
            subscription_id: filter.subscription,
            source: filter.source,
            from: filter.from,
            until: filter.until,
            last_status: filter.status,
            ids: filter.ids,
            cause,
            error_key,
            excluded_keys
        });
        Ok(self.db.column(query).await?)
    }

    /// Locks the subscription, checks the actor's rights and renews the hold. Each batch's
    /// transaction begins with this.
    async fn lock_and_hold(&self) -> Result<(), OperatorError> {
        let Self {
            db,
            subscription_id,
            ..
        } = *self;

        lock_unless_deleted(db, subscription_id).await?;
        let action = OperatorAction::Deliveries(self.filter.source.as_deref());
        authorize(db, self.actor, subscription_id, action).await?;
        db.run(query!(HOLD {
            subscription_id,
            action_id: self.action_id
        }))
        .await?;
        Ok(())
    }

    /// Makes waiting deliveries due, and restarts their retry schedules.
    async fn retry_waiting(&mut self, ids: &[String]) -> Result<(), OperatorError> {
        let Self {
            db,
            subscription_id,
            ..
        } = *self;

        let rows = transaction(db, async {
            self.lock_and_hold().await?;
            db.run(query!(END_BACKOFF { subscription_id })).await?;
            let rows: Vec<QueuedEvent> = db.list(query!(RETRY_WAITING { ids })).await?;
            audit_retries(db, self.actor, &self.filter, &rows).await?;
            Ok::<_, OperatorError>(rows)
        })
        .await?;

        self.summary.pending += rows.len() as i64;
        self.summary.add(subscription_id, rows);
        Ok(())
    }

    /// Retries the next batch of failed deliveries. Returns the last id if there may be more.
    async fn retry_failed(&mut self, after_id: &str) -> Result<Option<String>, OperatorError> {
        let Self {
            db,
            subscription_id,
            ..
        } = *self;
        let mut batch =
            FailedBatch::pick(db, subscription_id, &self.filter, after_id, self.batch_size).await?;

        let (replaced, queued) = transaction(db, async {
            self.lock_and_hold().await?;
            batch.keys.check(db).await?;

            let replaced = batch.newest.replace_older(db, subscription_id).await?;
            if replaced > 0 {
                let entry = AuditEntry::new(AuditAction::DeliveryCancelMany, subscription_id)
                    .affected(replaced)
                    .details(json!({"replaced": true}));
                record(db, self.actor, entry).await?;
            }

            let queued = batch.retry(db).await?;
            if !queued.is_empty() {
                db.run(query!(END_BACKOFF { subscription_id })).await?;
                audit_retries(db, self.actor, &self.filter, &queued).await?;
            }
            Ok::<_, OperatorError>((replaced, queued))
        })
        .await?;

        self.summary.replaced += replaced;
        self.summary.add(subscription_id, queued);
        Ok(batch.continue_after)
    }
}

async fn audit_retries(
    db: &Connection,
    actor: &Actor,
    filter: &BulkFilter,
    queued: &[QueuedEvent],
) -> Result<(), OperatorError> {
    let name = |event: &QueuedEvent| format!("{}/{}", event.source, event.sequence);
    let details = json!({
        "first": queued.iter().min_by_key(|event| event.sequence).map(name),
        "last": queued.iter().max_by_key(|event| event.sequence).map(name),
        "status": filter.status,
        "cause": filter.cause_text(),
    });
    let subject = filter.subscription.as_deref().unwrap_or("deliveries");
    let entry = AuditEntry::new(AuditAction::DeliveryRetry, subject)
        .affected(queued.len() as i64)
        .details(details);

    Ok(record(db, actor, entry).await?)
}

/// The failed deliveries that one transaction retries.
struct FailedBatch {
    /// The deliveries by the day and the source of their events. Each group takes one statement.
    groups: BTreeMap<(Day, String), Vec<StoredDelivery>>,
    keys: NewKeyHashes,
    /// Finds the deliveries that newer events replace. Empty without `debounce`.
    newest: NewestEventPerKey,
    /// The id of the last delivery that was read, if there may be more.
    continue_after: Option<String>,
}

impl FailedBatch {
    /// Reads the next batch. Call it before locking the subscription, because it may have to read
    /// events, which is slow.
    async fn pick(
        db: &Connection,
        subscription: &SubscriptionId,
        filter: &BulkFilter,
        after_id: &str,
        batch_size: i64,
    ) -> Result<Self, OperatorError> {
        let rows = db
            .rows(query!(PICK_FAILED {
                subscription_id: filter.subscription,
                source: filter.source,
                from: filter.from,
                until: filter.until,
                last_status: filter.status,
                ids: filter.ids,
                cause: filter.cause_text(),
                error_key: filter.error_key(),
                excluded_keys: filter.excluded_keys(),
                after_id,
                limit: batch_size
            }))
            .await?;

        let last_of_full_batch = rows.get(batch_size as usize - 1);
        let mut batch = Self {
            groups: BTreeMap::new(),
            keys: NewKeyHashes::of(db, subscription).await?,
            newest: NewestEventPerKey::default(),
            continue_after: last_of_full_batch.map(|row| row.get("id")),
        };

        let began = Instant::now();
        for row in &rows {
            if row.get("wanted") {
                batch
                    .add(db, filter, StoredDelivery::try_from_row(row)?)
                    .await?;
            }
            if began.elapsed() > CHECK_TIME {
                batch.continue_after = Some(row.get("id"));
                break;
            }
        }

        batch.newest.read(db, subscription).await?;
        Ok(batch)
    }

    /// Adds a delivery to the batch. Skips it if the subscription's filter now excludes its event
    /// and the actor is only an operator.
    async fn add(
        &mut self,
        db: &Connection,
        filter: &BulkFilter,
        delivery: StoredDelivery,
    ) -> Result<(), OperatorError> {
        let recipient = self.keys.recipient.as_ref();
        if filter.operator_sources.is_some() && delivery.is_excluded(db, recipient).await? {
            return Ok(());
        }

        let can_be_replaced = filter.ids.is_none()
            && !delivery.from_other_source
            && recipient.is_some_and(|recipient| recipient.is_debounced);
        let key_hash = self.keys.add(db, &delivery).await?;
        if can_be_replaced && let Some(key_hash) = key_hash {
            self.newest.add(&delivery.id, key_hash, delivery.sequence);
        }

        let day = Day::containing(delivery.received_at);
        let source = delivery.source.clone();
        self.groups.entry((day, source)).or_default().push(delivery);
        Ok(())
    }

    /// Makes the deliveries due, if they are still failed. The subscription must be locked.
    ///
    /// Returns the events of the deliveries that it has queued.
    async fn retry(&self, db: &Connection) -> Result<Vec<QueuedEvent>, OperatorError> {
        let mut queued = Vec::new();

        for ((day, source), group) in &self.groups {
            let ids: Vec<_> = group.iter().map(|delivery| &delivery.id).collect();
            let sequences: Vec<_> = group.iter().map(|delivery| delivery.sequence).collect();

            let rows: Vec<QueuedEvent> = db
                .list(query!(RETRY_PICKED {
                    ids,
                    source,
                    sequences,
                    day_start: day.start(),
                    day_end: day.end(),
                    key_hashes: Json(&self.keys.hashes)
                }))
                .await?;
            queued.extend(rows);
        }

        Ok(queued)
    }
}

/// Cancels a pending or failed delivery.
///
/// # Errors
/// [`OperatorError::NotCancellable`] in any other state, and [`OperatorError::Forbidden`] if the
/// actor lacks the rights.
pub async fn cancel(db: &Connection, actor: &Actor, id: &DeliveryId) -> Result<(), OperatorError> {
    transaction(db, async {
        let delivery = find(db, id).await?;
        lock(db, &delivery.subscription_id).await?;
        let action = OperatorAction::Deliveries(Some(&delivery.source));
        authorize(db, actor, &delivery.subscription_id, action).await?;

        if db.row(query!(CANCEL_DELIVERY { id })).await?.is_none() {
            return Err(OperatorError::NotCancellable {
                state: find(db, id).await?.state,
            });
        }

        let subscription_id = &delivery.subscription_id;
        db.run(query!(NOTE_CANCELLATION { subscription_id }))
            .await?;
        db.run(query!(END_FAILING { subscription_id })).await?;

        record(db, actor, AuditEntry::new(AuditAction::DeliveryCancel, id)).await?;
        Ok(())
    })
    .await
}

/// Cancels pending or failed deliveries in batches, each with its audit row. Returns their number.
///
/// # Errors
/// If the subscription does not exist, or the actor lacks the rights. Earlier batches stay
/// committed.
pub async fn cancel_in_batches(
    db: &Connection,
    actor: &Actor,
    scope: CancelScope<'_>,
    state: DeliveryState,
    batch_size: i64,
) -> Result<i64, OperatorError> {
    let subscription_id = scope.subscription_id;
    let action_id = Uuid::new_v4();
    let mut cancelled = 0;

    loop {
        let count = transaction(db, async {
            lock(db, subscription_id).await?;
            authorize(
                db,
                actor,
                subscription_id,
                OperatorAction::Deliveries(scope.source),
            )
            .await?;

            let count = cancel_batch(db, scope, state, batch_size).await?;
            if count > 0 {
                db.run(query!(NOTE_CANCELLATION { subscription_id }))
                    .await?;
            }
            if count < batch_size {
                db.run(query!(END_FAILING { subscription_id })).await?;
                db.run(query!(END_HOLD {
                    subscription_id,
                    action_id
                }))
                .await?;
            } else {
                db.run(query!(HOLD {
                    subscription_id,
                    action_id
                }))
                .await?;
            }

            // An action that cancels nothing still gets one audit row.
            if count > 0 || cancelled == 0 {
                let entry = AuditEntry::new(AuditAction::DeliveryCancelMany, subscription_id)
                    .affected(count);
                record(db, actor, entry).await?;
            }
            Ok::<_, OperatorError>(count)
        })
        .await?;

        cancelled += count;
        if count < batch_size {
            return Ok(cancelled);
        }
    }
}

/// Cancels one batch of failed or pending deliveries, and returns its size. The subscription must
/// be locked.
async fn cancel_batch(
    db: &Connection,
    scope: CancelScope<'_>,
    state: DeliveryState,
    batch_size: i64,
) -> Result<i64, OperatorError> {
    let CancelScope {
        subscription_id,
        source,
        from,
        until,
        retrying,
    } = scope;
    let limit = batch_size;

    let rows = if state == DeliveryState::Failed {
        let query = query!(CANCEL_FAILED {
            subscription_id,
            source,
            from,
            until,
            limit
        });
        db.rows(query).await?
    } else {
        let query = query!(CANCEL_WHERE {
            retrying,
            subscription_id,
            source,
            from,
            until,
            limit
        });
        db.rows(query).await?
    };
    Ok(rows.len() as i64)
}

/// Counts the events that a subscription has not reached yet. They are pending too, but have no
/// delivery.
///
/// # Errors
/// If a statement fails.
pub async fn backlog(db: &Connection, subscription: &SubscriptionId) -> Result<i64, OperatorError> {
    let query = query!(COUNT_BACKLOG { subscription });
    Ok(db.find_value(query).await?.unwrap_or(0))
}

/// Skips the events that [`backlog`] counts, so that they get no delivery. Returns their number.
///
/// # Errors
/// If the subscription does not exist, or the actor is not an administrator.
pub async fn cancel_backlog(
    db: &Connection,
    actor: &Actor,
    subscription: &SubscriptionId,
) -> Result<i64, OperatorError> {
    transaction(db, async {
        lock(db, subscription).await?;
        authorize(db, actor, subscription, OperatorAction::SkipBacklog).await?;

        let count = backlog(db, subscription).await?;
        let query = query!(SKIP_BACKLOG {
            subscription_id: subscription
        });
        db.run(query).await?;

        if count > 0 {
            let subscription_id = subscription;
            db.run(query!(NOTE_CANCELLATION { subscription_id }))
                .await?;

            let entry =
                AuditEntry::new(AuditAction::DeliveryCancelMany, subscription).affected(count);
            record(db, actor, entry).await?;
        }
        Ok(count)
    })
    .await
}

/// Whether the delivery has failed and the subscription's current filter excludes its event, so
/// that a retry would bypass the filter.
///
/// # Errors
/// [`OperatorError::NoDelivery`] if the delivery does not exist.
pub async fn is_excluded(db: &Connection, id: &DeliveryId) -> Result<bool, OperatorError> {
    let delivery = find(db, id).await?;
    let recipient = Recipient::find_optional(db, &delivery.subscription_id).await?;
    delivery.is_excluded(db, recipient.as_ref()).await
}

/// What an action needs to know about a delivery.
#[derive(FromRow)]
struct StoredDelivery {
    id: DeliveryId,
    subscription_id: SubscriptionId,
    source: String,
    sequence: i64,
    received_at: OffsetDateTime,
    state: DeliveryState,
    matched_filter_id: Option<Uuid>,
    key_hash: Option<Uuid>,
    from_other_source: bool,
}

impl StoredDelivery {
    /// Whether the delivery has failed and may predate the subscription's filter or ordering key.
    fn needs_recheck(&self, recipient: &Recipient) -> bool {
        self.state == DeliveryState::Failed && self.matched_filter_id != recipient.filter_id
    }

    /// Whether the delivery has failed and the subscription's current filter excludes its event.
    async fn is_excluded(
        &self,
        db: &Connection,
        recipient: Option<&Recipient>,
    ) -> Result<bool, OperatorError> {
        let Some(recipient) = recipient else {
            return Ok(false);
        };
        if !self.needs_recheck(recipient) {
            return Ok(false);
        }

        let is_match = recipient.matches(db, &self.source, self.sequence).await?;
        Ok(!is_match)
    }
}

/// The recomputed ordering key hashes of failed deliveries that may be older than their
/// subscription's current `ordering_key` setting.
///
/// Their events are read before the subscription is locked, because the lock blocks claims.
struct NewKeyHashes {
    /// The subscription's filter and ordering key. None if the subscription is deleted.
    recipient: Option<Recipient>,
    /// The hashes by the id of the delivery. `None` stands for an event without an ordering key.
    hashes: BTreeMap<String, Option<String>>,
}

impl NewKeyHashes {
    async fn of(db: &Connection, subscription: &SubscriptionId) -> Result<Self, OperatorError> {
        Ok(Self {
            recipient: Recipient::find_optional(db, subscription).await?,
            hashes: BTreeMap::new(),
        })
    }

    /// Recomputes the delivery's key hash if necessary, and returns the hash that it will have
    /// after the retry.
    async fn add(
        &mut self,
        db: &Connection,
        delivery: &StoredDelivery,
    ) -> Result<Option<Uuid>, OperatorError> {
        if let Some(recipient) = &self.recipient
            && delivery.needs_recheck(recipient)
            && recipient.key_rule().is_some()
        {
            let hash = recipient
                .key_hash(db, &delivery.source, delivery.sequence)
                .await?;
            self.hashes
                .insert(delivery.id.to_string(), hash.map(|hash| hash.to_string()));
            return Ok(hash);
        }
        Ok(delivery.key_hash)
    }

    /// Fails if the ordering key or `debounce` has changed since the hashes were computed. The
    /// subscription must be locked.
    async fn check(&self, db: &Connection) -> Result<(), OperatorError> {
        if let Some(recipient) = &self.recipient
            && let current = Recipient::find(db, &recipient.id).await?
            && (current.key_rule() != recipient.key_rule()
                || current.is_debounced != recipient.is_debounced)
        {
            return Err(FieldError::new(
                "subscription",
                "its ordering key has just changed; retry again",
            )
            .into());
        }
        Ok(())
    }
}

async fn find(db: &Connection, id: &DeliveryId) -> Result<StoredDelivery, OperatorError> {
    db.find(query!(FIND_DELIVERY { id }))
        .await?
        .ok_or_else(|| OperatorError::NoDelivery(id.to_owned()))
}
