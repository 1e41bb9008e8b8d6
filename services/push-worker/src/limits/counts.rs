//! Counts deliveries by subscription. An entry is removed when its count reaches zero.

use hooks_core::event::delivery::SubscriptionId;
use std::collections::HashMap;

pub fn increment(counts: &mut HashMap<SubscriptionId, usize>, subscription: &SubscriptionId) {
    *counts.entry(subscription.clone()).or_default() += 1;
}

pub fn decrement(counts: &mut HashMap<SubscriptionId, usize>, subscription: &SubscriptionId) {
    if let Some(count) = counts.get_mut(subscription)
        && *count > 1
    {
        *count -= 1;
    } else {
        counts.remove(subscription);
    }
}
