//! The dry run of a retry.

use super::CHECK_TIME;
use super::filter::BulkFilter;
use super::summary::RetrySummary;
use crate::push::error::OperatorError;
use crate::push::recipients::{EventAddress, Recipient};
use crate::push::store::statements::PLAN_RETRY;
use hooks_core::event::delivery::{DeliveryState, SubscriptionId};
use hooks_inspector_api::push::StateFilter;
use hooks_postgres::{Connection, FromRow, query};
use hooks_push_api::Debounce;
use std::time::Instant;
use time::OffsetDateTime;

/// Counts what a retry would send. The count includes deliveries whose event has expired, although
/// the real retry skips them.
///
/// # Errors
/// If a statement fails.
pub async fn plan(db: &Connection, filter: &BulkFilter) -> Result<RetrySummary, OperatorError> {
    let mut summary = RetrySummary::default();
    let deadline = Instant::now() + CHECK_TIME;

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

        if group.sources.is_empty() || Instant::now() > deadline {
            continue;
        }

        // Apply the subscription's current filter to the unchecked events, as time allows.
        let recipient = Recipient::find(db, &group.subscription_id).await?;
        let events = group.unchecked_events();
        let examined = recipient.examine_stored(db, &events, Some(deadline));
        let examined = examined.await?;
        let matching = examined.iter().flatten().filter(|event| event.is_match);
        let excluded = (examined.len() - matching.count()) as i64;

        summary.unchecked -= examined.len() as i64;
        if group.state == DeliveryState::Failed && filter.operator_sources.is_some() {
            summary.count -= excluded;
        } else {
            summary.excluded += excluded;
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
    /// How many of the deliveries are not known to match the subscription's current filter.
    unchecked: i64,
    /// The sources of up to 1,000 unchecked events.
    sources: Vec<String>,
    /// The sequences of the same events.
    sequences: Vec<i64>,
    /// When they were received.
    received_ats: Vec<OffsetDateTime>,
}

impl RetryGroup {
    /// The unchecked events, in the order that takes the fewest statements to read.
    fn unchecked_events(&self) -> Vec<EventAddress<'_>> {
        let address = |index: usize| EventAddress {
            source: &self.sources[index],
            sequence: self.sequences[index],
            received_at: self.received_ats[index],
        };

        let mut events: Vec<_> = (0..self.sources.len()).map(address).collect();
        events.sort_unstable();
        events
    }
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
