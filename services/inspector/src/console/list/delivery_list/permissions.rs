//! Decides which deliveries of the list the caller may retry or cancel.

use crate::console::list::causes::Causes;
use crate::console::list::count::Count;
use crate::console::list::view::ListView;
use crate::events::undelivered::{UndeliveredEntries, UndeliveredEntry};
use crate::push::rights::may_change;
use hooks_inspector_api::push::Delivery;
use hooks_push_api::SubscriptionState;

/// Whether the delivery's row gets a checkbox.
pub fn can_select(view: &ListView<'_>, delivery: &Delivery) -> bool {
    delivery.is_actionable() && may_change(&view.context.caller, delivery)
}

/// Whether to offer an action for all `count` deliveries of the tab. Bulk actions can't select by
/// an event's content, so they are not offered during a search.
pub fn can_act_on_all(view: &ListView<'_>, count: Count) -> bool {
    view.context.caller.is_operator() && !view.has_search() && !count.is_zero()
}

/// The bulk actions that the Failures tab offers.
pub struct FailureActions {
    pub can_cancel_all: bool,
    pub can_retry_all: bool,
    /// Whether "Retry all" is known to retry every listed delivery, so that it can show their
    /// number. Otherwise only its confirmation page knows the number.
    pub retries_every_row: bool,
}

impl FailureActions {
    pub fn new(
        view: &ListView<'_>,
        causes: &Causes,
        entries: &UndeliveredEntries,
        count: Count,
    ) -> Self {
        let is_allowed = can_act_on_all(view, count);
        let chosen_cause = causes.chosen().map(|chosen| &chosen.group.cause);

        let is_skipped = |entry: &UndeliveredEntry| is_skipped_by_retry(view, entry);
        let skips_all = count.is_exact() && entries.items.iter().all(is_skipped);
        let skips_none = count.is_exact() && !entries.items.iter().any(is_skipped);
        let is_retryable_cause = chosen_cause.is_none_or(|cause| cause.can_retry());

        Self {
            // Deliveries cannot be cancelled by their cause.
            can_cancel_all: is_allowed && chosen_cause.is_none(),
            can_retry_all: is_allowed && !skips_all && is_retryable_cause,
            // Other users may lack the right to change some of the deliveries.
            retries_every_row: skips_none && view.context.caller.is_admin(),
        }
    }
}

/// A bulk retry skips deliveries that are already retrying while their subscription is not active.
fn is_skipped_by_retry(view: &ListView<'_>, entry: &UndeliveredEntry) -> bool {
    let mut subscriptions = view.selected_subscription.iter().chain(&view.subscriptions);
    entry.is_retrying
        && subscriptions.any(|subscription| {
            subscription.id == entry.subscription_id
                && subscription.state != SubscriptionState::Active
        })
}
