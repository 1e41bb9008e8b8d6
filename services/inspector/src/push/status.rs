//! Reads the status of subscriptions, for the API and for pages.

use super::status_message::status_message;
use super::store;
use super::store::status::Activity;
use crate::problems::Problems;
use hooks_inspector_api::push::Subscription;
use hooks_postgres::{Connection, StoreError};

/// How many deliveries are read for the recent results and durations of a single subscription.
const NEWEST_OF_ONE: i64 = 200;
/// The same for a list of subscriptions. A few deliveries are enough, because lists don't show
/// those figures.
const NEWEST_OF_MANY: i64 = 20;

/// The status of a subscription, in numbers and in words.
#[derive(Debug)]
pub struct StatusDetails {
    pub activity: Activity,
    /// What the subscription is doing, or what holds it up.
    pub message: String,
}

/// Reads the status of each of these subscriptions, in their order. `problems` must cover them.
pub(crate) async fn read(
    db: &Connection,
    subscriptions: &[Subscription],
    problems: &Problems,
) -> Result<Vec<StatusDetails>, StoreError> {
    let ids: Vec<_> = subscriptions
        .iter()
        .map(|subscription| &subscription.id)
        .collect();
    let newest = if ids.len() == 1 {
        NEWEST_OF_ONE
    } else {
        NEWEST_OF_MANY
    };
    let mut activities = store::status::activity(db, &ids, newest).await?;

    let statuses = subscriptions.iter().map(|subscription| {
        let activity = activities.remove(&subscription.id).unwrap_or_default();
        StatusDetails {
            message: status_message(subscription, &activity, problems),
            activity,
        }
    });
    Ok(statuses.collect())
}
