//! Finds the events that can be in a state by starting from the deliveries.

use super::EventFilter;
use super::sequences::Sequences;
use crate::event_log::store::events::{self, DeliveryStates};
use hooks_inspector_api::events::EventState;
use hooks_postgres::{Connection, StoreError};
use std::collections::HashMap;

/// The most deliveries that are read for this. If more are in the state, it is cheaper to check
/// the events themselves.
const MAX_DELIVERIES: usize = 10_000;

/// For each source, the events that may be in the filter's state. None if any event may be.
pub(super) async fn candidates(
    db: &Connection,
    filter: &EventFilter,
    sources: &[String],
) -> Result<Option<HashMap<String, Sequences>>, StoreError> {
    use EventState::{Failed, Failures, Pending, Retrying, Unreadable, Waiting};

    // The other states have no index, because each would slow down deliveries.
    let Some(state @ (Failed | Failures | Pending | Retrying | Unreadable | Waiting)) =
        filter.state
    else {
        return Ok(None);
    };
    let states = DeliveryStates {
        failed: matches!(state, Failed | Failures),
        open: matches!(state, Failures | Pending | Retrying | Waiting),
        backlog: matches!(state, Pending | Waiting),
        unreadable: state == Unreadable,
    };

    let subscription = filter.subscription.as_ref();
    let limit = MAX_DELIVERIES as i64 + 1;
    let ranges = events::in_states(db, sources, subscription, states, limit).await?;
    if ranges.len() > MAX_DELIVERIES {
        return Ok(None);
    }
    Ok(Some(Sequences::by_source(ranges)))
}
