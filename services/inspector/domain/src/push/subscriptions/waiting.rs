//! Counts the events that a subscription would lose if it were deleted, or got another filter. The
//! events after its cursor have no delivery yet, so only their content tells whether they count.

use super::narrowing::{ExcludedDeliveries, FilterChange};
use crate::event_log::store::events::{self, SearchHit};
use crate::push::error::OperatorError;
use crate::push::store::undelivered::{count_unreadable, have_delivery};
use hooks_core::db::event_days::day_after;
use hooks_core::event::decode_headers;
use hooks_filter::{Decision, Document, Filter};
use hooks_inspector_api::push::{Subscription, Undelivered, WaitingCount};
use hooks_postgres::Connection;
use hooks_push_api::SubscriptionState;
use hooks_server::body_memory;
use serde_json::Value;
use std::time::{Duration, Instant};

/// How long one request may count. Later events are reported as unchecked.
const COUNTING_TIME: Duration = Duration::from_secs(3);
/// How many events one statement reads.
const BATCH: i64 = 500;
/// `Subscription::open` is exact up to this number.
const MAX_COUNTED_OPEN: i64 = 10_000;

/// The time at which a request that starts counting now must stop.
pub fn deadline() -> Instant {
    Instant::now() + COUNTING_TIME
}

/// Counts all that a subscription has not delivered, which is what deleting it costs.
///
/// # Errors
/// If a statement fails.
pub async fn undelivered(
    db: &Connection,
    subscription: &Subscription,
    deadline: Instant,
) -> Result<Undelivered, OperatorError> {
    let (backlog, is_upper_bound) = if subscription.open > MAX_COUNTED_OPEN {
        (subscription.lag.events, true)
    } else {
        let waiting = matching(db, subscription, deadline).await?;
        let at_most = subscription.open + waiting.events + waiting.unchecked;
        (at_most, waiting.unchecked > 0)
    };

    Ok(Undelivered {
        backlog,
        is_upper_bound,
        given_up: subscription.failed,
        unreadable: count_unreadable(db, &subscription.id).await?,
    })
}

/// Counts the events that the subscription has not reached yet, and that its filter doesn't
/// exclude.
pub(crate) async fn matching(
    db: &Connection,
    subscription: &Subscription,
    deadline: Instant,
) -> Result<WaitingCount, OperatorError> {
    let Some(filter) = &subscription.settings.r#where else {
        return Ok(WaitingCount {
            events: subscription.behind,
            unchecked: 0,
        });
    };

    let filter = Filter::try_from(filter).ok();
    count(db, subscription, deadline, move |event| {
        keeps(filter.as_ref(), event)
    })
    .await
}

/// Counts the waiting events, with or without a delivery, that the subscription would never get if
/// its filter became `new_filter`.
///
/// # Errors
/// If a statement fails.
pub async fn dropped_by(
    db: &Connection,
    subscription: &Subscription,
    new_filter: Option<&Value>,
    deadline: Instant,
) -> Result<WaitingCount, OperatorError> {
    let change = FilterChange::between(subscription.settings.r#where.as_ref(), new_filter);
    let mut deliveries = ExcludedDeliveries::default();
    let pending = deliveries.read(db, &subscription.id, change.clone(), deadline);
    Ok(pending.await? + unreached_dropped_by(db, subscription, change, deadline).await?)
}

/// As [`dropped_by`], but only the events that have no delivery yet.
pub(super) async fn unreached_dropped_by(
    db: &Connection,
    subscription: &Subscription,
    change: Option<FilterChange>,
    deadline: Instant,
) -> Result<WaitingCount, OperatorError> {
    // The cursor of a subscription that keeps up trails the log by a second, which is no backlog.
    let keeps_up = subscription.behind == 0
        && subscription.state == SubscriptionState::Active
        && !subscription.source_paused;
    match change {
        Some(change) if !keeps_up => {
            count(db, subscription, deadline, move |event| change.drops(event)).await
        }
        _ => Ok(WaitingCount::default()),
    }
}

/// Whether a filter keeps an event. One that it cannot read is kept until somebody decides on it.
fn keeps(filter: Option<&Filter>, event: &Document) -> bool {
    filter.is_none_or(|filter| filter.decide(event) != Decision::Excluded)
}

/// Counts the events after the cursor that have no delivery, and for which `counts` is true.
async fn count(
    db: &Connection,
    subscription: &Subscription,
    deadline: Instant,
    counts: impl Fn(&Document) -> bool + Clone + Send + 'static,
) -> Result<WaitingCount, OperatorError> {
    let source = &subscription.source;
    let newest = events::last_before(db, source, None).await?.unwrap_or(0);

    let mut total = WaitingCount::default();
    let mut after = subscription.cursor;
    while after < newest {
        if Instant::now() > deadline {
            total.unchecked = newest - after;
            break;
        }
        let Some(span) = day_after(db, source, after).await? else {
            break;
        };

        let _permit = body_memory::large_body_permit().await;
        let range = after + 1..=newest;
        let ranges = std::slice::from_ref(&range);
        let (batch, _) = events::oldest(db, span.day, source, ranges, BATCH).await?;
        after = match batch.last() {
            Some(last) => last.row.sequence,
            None => span.last_sequence.unwrap_or(newest),
        };

        // Parsing large bodies takes a while, which must not hold up other requests.
        let counts = counts.clone();
        let task = tokio::task::spawn_blocking(move || {
            let counted = batch.iter().filter(|hit| is_counted(hit, &counts));
            counted.map(|hit| hit.row.position()).collect::<Vec<_>>()
        });
        let positions = task.await.expect("filters do not panic");

        // A replay can create a delivery ahead of the cursor.
        let pairs: Vec<_> = positions.iter().map(|at| (&subscription.id, at)).collect();
        let has_delivery = have_delivery(db, &pairs).await?;
        total.events += has_delivery.iter().filter(|has| !**has).count() as i64;
    }
    Ok(total)
}

fn is_counted(hit: &SearchHit, counts: &impl Fn(&Document) -> bool) -> bool {
    if hit.row.erased_at.is_some() {
        return false;
    }

    let headers = decode_headers(&hit.headers);
    counts(&Document::event(&hit.filter_input(&headers)))
}
