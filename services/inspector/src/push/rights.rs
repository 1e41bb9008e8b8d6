//! Which actions a caller is offered (docs/design/console.md#operators). Each action checks the
//! rights again when it runs.

pub use hooks_inspector_domain::push::rights::{
    IGNORE_FILTER_NEEDS_ADMIN, SKIP_BACKLOG_NEEDS_ADMIN,
};

use crate::http::caller::Caller;
use hooks_inspector_api::push::{Delivery, Subscription};

/// Whether a page offers to retry or cancel a delivery that it shows.
pub fn may_change(caller: &Caller, delivery: &Delivery) -> bool {
    caller.is_admin() || (caller.is_operator() && !delivery.from_other_source)
}

/// The only source whose deliveries to this subscription the caller may change. None if the caller
/// may also change those that were replayed from other sources.
pub fn only_source<'a>(caller: &Caller, subscription: &'a Subscription) -> Option<&'a str> {
    if caller.is_admin() {
        return None;
    }
    Some(&subscription.source)
}
