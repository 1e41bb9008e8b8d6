//! Reads deliveries. Each page scans a limited number of rows, so lists stay fast however many
//! deliveries there are.

use crate::push::cause::{Cause, FailureGroup};
use hooks_core::event::delivery::{DeliveryId, DeliveryState, SubscriptionId};
use hooks_inspector_api::push::{Attempt, Delivery, MAX_COUNTED, StateFilter, Subscription};
use hooks_postgres::{Connection, FromRow, StoreError, query};
use std::cmp::Reverse;
use std::collections::BTreeMap;
use time::OffsetDateTime;

hooks_postgres::statements! {
    BY_IDS = include_str!("deliveries.sql");
    FAILURES = include_str!("failures.sql");
    COUNT_PENDING = include_str!("count_pending.sql");

    /// The next deliveries of a subscription, newest event first, and whether each matches the
    /// filter.
    FOR_SUBSCRIPTION =
        "select id, sequence,
             ($states::text[] is null or state = any($states))
                 and ($retrying::bool is null or state = 'failed'
                     or $retrying = (hooks_relay.retry_budget_used(delivery) > 0))
                 and (not $only_replaced::bool or replaced_by is not null)
                 and ($from::timestamptz is null or received_at >= $from)
                 and ($until::timestamptz is null or received_at < $until)
                 and ($cause::text is null or (
                     select cause = $cause
                         and ($error_key::bigint is null or error_key = $error_key)
                         and (error_key = any($excluded_keys::bigint[])) is not true
                     from hooks_relay.deliveries_with_cause
                     where id = delivery.id) is true) as wanted
         from hooks_relay.deliveries delivery
         where subscription_id = $subscription_id and source = $source
             and ($before_sequence::bigint is null or sequence < $before_sequence)
         order by sequence desc
         limit $limit";

    /// The next deliveries of all subscriptions, newest first, and whether each matches the filter.
    NEWEST =
        "select id, sequence,
             ($states::text[] is null or state = any($states))
                 and ($retrying::bool is null or state = 'failed'
                     or $retrying = (hooks_relay.retry_budget_used(deliveries) > 0))
                 and (not $only_replaced::bool or replaced_by is not null)
                 and ($from::timestamptz is null or received_at >= $from)
                 and ($until::timestamptz is null or received_at < $until)
                 and ($sources::text[] is null or source = any($sources)) as wanted
         from hooks_relay.deliveries
         where $before_id::text is null or id < $before_id
         order by id desc
         limit $limit";

    /// As [`NEWEST`], using the index of failed deliveries.
    NEWEST_FAILED =
        "select id, sequence,
             ($from::timestamptz is null or received_at >= $from)
                 and ($until::timestamptz is null or received_at < $until)
                 and ($sources::text[] is null or source = any($sources)) as wanted
         from hooks_relay.deliveries
         where state = 'failed' and ($before_id::text is null or id < $before_id)
         order by id desc
         limit $limit";

    /// The deliveries of an event.
    FOR_EVENT =
        "select delivery.id
         from hooks_relay.subscriptions subscription
         join hooks_relay.deliveries delivery on delivery.subscription_id = subscription.id
             and delivery.source = $source and delivery.sequence = $sequence
         where subscription.source = $source
         order by subscription.name, delivery.id";

    /// Which of the subscriptions skipped this event because their backlog was cancelled.
    SKIPPED_BY =
        "select subscription_id from hooks_relay.cancelled_backlogs
         where subscription_id = any($subscription_ids)
             and after_sequence < $sequence and last_sequence >= $sequence";

    /// The newest 500 attempts of the given deliveries, newest first.
    ATTEMPTS =
        "select delivery_id, number, started_at, duration_ms, outcome, status, error, error_kind,
             url, worker, late, response, signature
         from hooks_relay.attempts
         where delivery_id = any($deliveries)
         order by number desc, delivery_id
         limit 500";

    /// Counts the failed deliveries that a cancellation would affect, up to 10,001.
    COUNT_FAILED =
        "select count(*) as count, min(received_at) as oldest, max(received_at) as newest
         from (
             select received_at from hooks_relay.deliveries
             where subscription_id = $subscription_id and state = 'failed'
                 and received_at >= coalesce($from::timestamptz, '-infinity')
                 and received_at < coalesce($until::timestamptz, 'infinity')
                 and ($source::text is null or source = $source)
             limit 10001
         ) failed";
}

/// How many rows are read for one filtered page.
pub const SCAN_LIMIT: i64 = 2_000;

/// Reads the deliveries with these ids, in this order. Missing ones are left out.
///
/// # Errors
/// If a statement fails.
pub async fn by_ids(db: &Connection, ids: &[DeliveryId]) -> Result<Vec<Delivery>, StoreError> {
    Ok(db.list(query!(BY_IDS { ids })).await?)
}

/// Selects deliveries, newest first.
#[derive(Debug, Default)]
pub struct DeliveryFilter<'a> {
    /// Only deliveries of this subscription, for events of this source. The source differs from the
    /// subscription's own only for events that were replayed from another source.
    pub subscription: Option<(&'a SubscriptionId, &'a str)>,
    /// Only events of these sources.
    pub sources: Option<&'a [String]>,
    /// Only deliveries in this state.
    pub state: Option<StateFilter>,
    /// Only the failures in this group. It applies only together with `subscription`.
    pub group: Option<&'a FailureGroup>,
    /// Only events received at or after this time.
    pub from: Option<OffsetDateTime>,
    /// Only events received before this time.
    pub until: Option<OffsetDateTime>,
    /// The sequence at which the previous page ended, if `subscription` is set.
    pub before_sequence: Option<i64>,
    /// The id at which the previous page ended, if `subscription` is not set.
    pub before_id: Option<&'a DeliveryId>,
    /// The maximum number of deliveries on the page.
    pub limit: i64,
}

impl DeliveryFilter<'_> {
    /// How many rows to read for a page. More are read if the filter may reject some of them.
    fn scan_limit(&self) -> i64 {
        // The list of a subscription reads only one source, so there is nothing to filter.
        let filters_sources = self.sources.is_some() && self.subscription.is_none();
        let filters_time = self.from.is_some() || self.until.is_some();

        if filters_sources || filters_time || self.state.is_some() || self.group.is_some() {
            SCAN_LIMIT
        } else {
            self.limit
        }
    }

    fn covers(&self, source: &str) -> bool {
        self.sources
            .is_none_or(|sources| sources.iter().any(|name| name == source))
    }
}

/// A page of a list of deliveries.
#[derive(Debug)]
pub struct DeliveryPage {
    /// The matching deliveries, newest first.
    pub rows: Vec<Delivery>,
    /// The last row that was read, if there may be more.
    pub end: Option<DeliveryPosition>,
}

/// A delivery's position in a list, and whether it matches the filter.
#[derive(Debug, FromRow)]
pub struct DeliveryPosition {
    /// Id of the delivery.
    pub id: DeliveryId,
    /// Number of the event within its source.
    pub sequence: i64,
    #[from_row(rename = "wanted")]
    is_match: bool,
}

/// Reads a page of the matching deliveries. It may be short or empty although more follow.
///
/// # Errors
/// If a statement fails.
pub async fn page(
    db: &Connection,
    filter: &DeliveryFilter<'_>,
) -> Result<DeliveryPage, StoreError> {
    let mut positions = match filter.subscription {
        Some((_, source)) if !filter.covers(source) => Vec::new(),
        Some((id, source)) => scan_subscription(db, id, source, filter).await?,
        None => scan_all(db, filter).await?,
    };

    let reached_scan_limit = positions.len() as i64 == filter.scan_limit();
    let full_page_end = full_page_end(&positions, filter.limit);
    if let Some(end) = full_page_end {
        positions.truncate(end);
    }
    let may_have_more = reached_scan_limit || full_page_end.is_some();

    let ids: Vec<DeliveryId> = positions
        .iter()
        .filter(|position| position.is_match)
        .map(|position| position.id.clone())
        .collect();
    Ok(DeliveryPage {
        rows: by_ids(db, &ids).await?,
        end: if may_have_more { positions.pop() } else { None },
    })
}

/// The index after the match that fills a page, or `None` if there are too few matches.
fn full_page_end(positions: &[DeliveryPosition], page_size: i64) -> Option<usize> {
    let mut matches = 0;
    for (index, position) in positions.iter().enumerate() {
        if position.is_match {
            matches += 1;
            if matches == page_size {
                return Some(index + 1);
            }
        }
    }
    None
}

async fn scan_subscription(
    db: &Connection,
    subscription_id: &SubscriptionId,
    source: &str,
    filter: &DeliveryFilter<'_>,
) -> Result<Vec<DeliveryPosition>, StoreError> {
    let limit = filter.scan_limit();
    let states = filter.state.map(StateFilter::states);
    let retrying = filter.state.and_then(StateFilter::retrying);
    let only_replaced = filter.state == Some(StateFilter::Replaced);
    let cause = filter.group.map(FailureGroup::cause_text);
    let error_key = filter.group.and_then(FailureGroup::error_key);
    let excluded_keys = filter.group.and_then(FailureGroup::excluded_keys);

    let query = query!(FOR_SUBSCRIPTION {
        subscription_id,
        source,
        before_sequence: filter.before_sequence,
        states,
        retrying,
        only_replaced,
        from: filter.from,
        until: filter.until,
        cause,
        error_key,
        excluded_keys,
        limit
    });

    Ok(db.list(query).await?)
}

async fn scan_all(
    db: &Connection,
    filter: &DeliveryFilter<'_>,
) -> Result<Vec<DeliveryPosition>, StoreError> {
    let DeliveryFilter {
        before_id,
        state,
        from,
        until,
        sources,
        ..
    } = *filter;
    let limit = filter.scan_limit();

    if state == Some(StateFilter::Failed) {
        let query = query!(NEWEST_FAILED {
            before_id,
            from,
            until,
            sources,
            limit
        });
        Ok(db.list(query).await?)
    } else {
        let states = state.map(StateFilter::states);
        let retrying = state.and_then(StateFilter::retrying);
        let only_replaced = state == Some(StateFilter::Replaced);
        let query = query!(NEWEST {
            before_id,
            states,
            retrying,
            only_replaced,
            from,
            until,
            sources,
            limit
        });
        Ok(db.list(query).await?)
    }
}

/// A failed or open delivery with its cause.
#[derive(Debug, FromRow)]
pub struct FailureRow {
    /// Id of the delivery.
    pub id: DeliveryId,
    /// Name of the event's source.
    pub source: String,
    /// Number of the event within its source.
    pub sequence: i64,
    /// When the event was received.
    pub received_at: OffsetDateTime,
    /// State of the delivery.
    pub state: DeliveryState,
    /// Why it has failed or waits for a retry, if it does.
    pub cause: Option<Cause>,
    /// The hash that groups similar error messages, if the cause is a status and the response was
    /// recorded.
    pub error_key: Option<i64>,
}

/// Groups failures by their cause, the most frequent first. Rows without a cause, such as replays
/// from other sources, are left out.
pub fn group_by_cause<'a>(
    rows: impl IntoIterator<Item = &'a FailureRow>,
) -> Vec<(Cause, Vec<&'a FailureRow>)> {
    let mut by_cause: BTreeMap<Cause, Vec<&FailureRow>> = BTreeMap::new();
    for row in rows {
        if let Some(cause) = row.cause {
            by_cause.entry(cause).or_default().push(row);
        }
    }

    let mut causes = Vec::from_iter(by_cause);
    causes.sort_by_key(|(_, rows)| Reverse(rows.len()));
    causes
}

/// The failed and open deliveries of a subscription, up to a limit.
#[derive(Debug)]
pub struct Failures {
    /// The deliveries, newest event first.
    pub rows: Vec<FailureRow>,
    /// Whether there may be more.
    pub is_partial: bool,
}

/// Reads up to [`MAX_COUNTED`] failed deliveries of a subscription, and up to the same number of
/// open ones.
///
/// # Errors
/// If a statement fails.
pub async fn failures(
    db: &Connection,
    subscription: &SubscriptionId,
) -> Result<Failures, StoreError> {
    let query = query!(FAILURES {
        subscription_id: subscription,
        limit: MAX_COUNTED
    });
    let rows: Vec<FailureRow> = db.list(query).await?;

    let failed = rows
        .iter()
        .filter(|row| row.state == DeliveryState::Failed)
        .count();
    let open = rows.len() - failed;

    Ok(Failures {
        is_partial: failed.max(open) as i64 == MAX_COUNTED,
        rows,
    })
}

/// Lists the ids of all deliveries of one event.
///
/// # Errors
/// If a statement fails.
pub async fn ids_by_event(
    db: &Connection,
    source: &str,
    sequence: i64,
) -> Result<Vec<DeliveryId>, StoreError> {
    Ok(db.column(query!(FOR_EVENT { source, sequence })).await?)
}

/// Finds out which of the subscriptions skipped this event because their backlog was cancelled.
///
/// # Errors
/// If a statement fails.
pub async fn skipped_by(
    db: &Connection,
    subscriptions: &[Subscription],
    sequence: i64,
) -> Result<Vec<SubscriptionId>, StoreError> {
    let subscription_ids: Vec<_> = subscriptions
        .iter()
        .map(|subscription| &subscription.id)
        .collect();
    let query = query!(SKIPPED_BY {
        subscription_ids,
        sequence
    });
    Ok(db.column(query).await?)
}

/// Reads the newest attempts of these deliveries, newest first, each with the id of its delivery.
///
/// # Errors
/// If a statement fails.
pub async fn attempts(
    db: &Connection,
    deliveries: &[DeliveryId],
) -> Result<Vec<(DeliveryId, Attempt)>, StoreError> {
    let rows = db.rows(query!(ATTEMPTS { deliveries })).await?;
    rows.iter()
        .map(|row| Ok((row.try_get("delivery_id")?, Attempt::try_from_row(row)?)))
        .collect()
}

/// The deliveries that a cancellation would affect.
#[derive(Debug, FromRow)]
pub struct CancelPlan {
    /// The number of deliveries. 10,001 means more than 10,000.
    pub count: i64,
    /// When the oldest of the events was received.
    pub oldest: Option<OffsetDateTime>,
    /// When the newest of the events was received.
    pub newest: Option<OffsetDateTime>,
}

/// Selects the deliveries of a subscription that a cancellation affects.
#[derive(Debug, Clone, Copy)]
pub struct CancelScope<'a> {
    /// Id of the subscription.
    pub subscription_id: &'a SubscriptionId,
    /// Only events of this source.
    pub source: Option<&'a str>,
    /// Only events received at or after this time.
    pub from: Option<OffsetDateTime>,
    /// Only events received before this time.
    pub until: Option<OffsetDateTime>,
    /// Narrows the pending deliveries: `Some(true)` selects only those that wait for a retry, and
    /// `Some(false)` only the others.
    pub retrying: Option<bool>,
}

/// Counts the pending or failed deliveries in a scope.
///
/// # Errors
/// If a statement fails.
pub async fn plan_cancel(
    db: &Connection,
    scope: CancelScope<'_>,
    state: DeliveryState,
) -> Result<CancelPlan, StoreError> {
    // Each state has its own statement, which fits its partial index.
    if state == DeliveryState::Failed {
        let query = query!(COUNT_FAILED {
            subscription_id: scope.subscription_id,
            source: scope.source,
            from: scope.from,
            until: scope.until
        });
        return Ok(db.one(query).await?);
    }

    let query = query!(COUNT_PENDING {
        retrying: scope.retrying,
        subscription_id: scope.subscription_id,
        source: scope.source,
        from: scope.from,
        until: scope.until
    });
    Ok(db.one(query).await?)
}
