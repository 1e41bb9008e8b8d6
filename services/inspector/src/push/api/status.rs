//! The status of a subscription, and what holds it up.

use super::subscriptions::find;
use crate::http::error::Error;
use crate::http::{Json, RequestContext};
use crate::problems::Problems;
use crate::push::status::{self, StatusDetails};
use hooks_core::Timestamp;
use hooks_inspector_api::push::SubscriptionStatus;
use hooks_inspector_domain::push::ordering::blocked_keys;

pub(crate) async fn show(context: RequestContext) -> Result<Json<SubscriptionStatus>, Error> {
    let subscription = find(&context).await?;
    let problems = Problems::read_one(&context, &subscription.id).await?;

    let db = context.connection().await?;
    let mut statuses = status::read(&db, std::slice::from_ref(&subscription), &problems).await?;
    let StatusDetails {
        activity, message, ..
    } = statuses.pop().ok_or(Error::Internal)?;

    Ok(Json(SubscriptionStatus {
        status_message: message,
        pending: subscription.pending(),
        in_flight: activity.in_flight,
        next_due: activity.next_due.map(Timestamp),
        lag_seconds: subscription.lag.oldest_seconds,
        tried: activity.tried,
        delivered: activity.delivered,
        attempts: activity.attempts,
        succeeded: activity.succeeded,
        median_ms: activity.median_ms,
        p95_ms: activity.p95_ms,
        blocked_by: activity.blocked_by,
        blocked_keys: blocked_keys(&db, &context.state.schemes, &subscription).await?,
        id: subscription.id,
    }))
}
