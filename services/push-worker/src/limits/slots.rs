//! Limits how many deliveries a worker has claimed at the same time (README.md, "Reserved
//! capacity").
//!
//! A subscription is *proven* if its last attempt succeeded, and *unproven* otherwise. A delivery
//! is *claimed alone* if it has lost its claim repeatedly. Its event may be what crashes workers,
//! so a worker holds only one such delivery at a time (invariant "lost claims are bounded").

use super::counts;
use hooks_core::event::delivery::SubscriptionId;
use parking_lot::{Mutex, MutexGuard};
use prometheus_client::metrics::gauge::Gauge;
use std::collections::HashMap;
use std::sync::Arc;

/// The capacity of a worker. Every claimed delivery takes one slot. Cheap to clone.
#[derive(Debug, Clone)]
pub struct Slots {
    usage: Arc<Mutex<SlotUsage>>,
    in_flight: Gauge,
    total: usize,
}

#[derive(Debug, Default)]
struct SlotUsage {
    total: usize,
    by_subscription: HashMap<SubscriptionId, usize>,
    /// The slots that each subscription took while it was unproven.
    unproven: HashMap<SubscriptionId, usize>,
    /// Whether the worker has a delivery that was claimed alone.
    has_lone_claim: bool,
}

/// The properties of a delivery that decide which limits its slot counts towards.
#[derive(Debug, Clone, Copy)]
pub struct SlotKind {
    /// Whether the last attempt of its subscription succeeded.
    pub is_proven: bool,
    /// Whether it was claimed alone.
    pub is_alone: bool,
}

/// A slot for one delivery. It becomes free when it is dropped.
#[derive(Debug)]
pub struct Slot {
    slots: Slots,
    subscription: SubscriptionId,
    kind: SlotKind,
}

/// How many deliveries the next claim may take, based on the slots that are free.
#[derive(Debug, Clone)]
pub struct ClaimCapacity {
    /// How many deliveries the claim may take in all.
    pub budget: usize,
    /// Whether only the slots that are reserved for proven subscriptions are free.
    pub only_proven: bool,
    /// The number of free slots, including reserved ones.
    pub free: usize,
    /// How many slots each subscription uses already.
    pub slots_in_use: HashMap<SubscriptionId, usize>,
    /// How many more slots the unproven subscriptions may take between them. The first slot of each
    /// subscription doesn't count.
    pub more_for_unproven: usize,
    /// Whether a delivery may be claimed alone (invariant "lost claims are bounded").
    pub may_reclaim: bool,
}

impl ClaimCapacity {
    /// Returns how many deliveries a proven subscription may take, in a claim for `count`
    /// subscriptions.
    pub fn share(&self, subscription: &SubscriptionId, count: usize) -> usize {
        let even_share = self.budget / count;

        // Slow receivers must never fill a worker. So even if every subscription in the claim takes
        // `share`, one slot must stay free for every three that this subscription uses. That is
        // `free - count * share >= (in_use + share) / 3`, solved for `share` and rounded up.
        let in_use = self.in_use_by(subscription);
        let safe_share = (3 * self.free)
            .saturating_sub(in_use)
            .div_ceil(3 * count + 1);

        let first_slot = usize::from(in_use == 0);
        even_share.min(safe_share.max(first_slot))
    }

    /// Returns how many deliveries an unproven subscription may take, in a claim for `count`
    /// subscriptions of which `unproven_count` are unproven.
    pub fn unproven_share(
        &self,
        subscription: &SubscriptionId,
        count: usize,
        unproven_count: usize,
    ) -> usize {
        let first_slot = usize::from(self.in_use_by(subscription) == 0);
        let limit = first_slot.saturating_add(self.more_for_unproven / unproven_count);

        self.share(subscription, count).min(limit)
    }

    /// Divides the capacity between two claims that run side by side.
    pub fn split(&self) -> [Self; 2] {
        [self.may_reclaim, false].map(|may_reclaim| Self {
            budget: self.budget / 2,
            free: self.free / 2,
            more_for_unproven: self.more_for_unproven / 2,
            may_reclaim,
            ..self.clone()
        })
    }

    fn in_use_by(&self, subscription: &SubscriptionId) -> usize {
        self.slots_in_use.get(subscription).copied().unwrap_or(0)
    }
}

impl Slots {
    pub fn new(total: usize, in_flight: Gauge) -> Self {
        Self {
            usage: Arc::default(),
            in_flight,
            total,
        }
    }

    fn lock(&self) -> MutexGuard<'_, SlotUsage> {
        self.usage.lock()
    }

    /// Whether any slot is free.
    pub fn has_capacity(&self) -> bool {
        self.free() > 0
    }

    /// The number of slots that deliveries hold.
    pub fn used(&self) -> usize {
        self.lock().total
    }

    /// The number of free slots, including reserved ones.
    pub fn free(&self) -> usize {
        self.total.saturating_sub(self.used())
    }

    /// Returns what the next claim may take.
    ///
    /// A quarter of all slots is reserved for proven subscriptions, so that hanging receivers
    /// cannot fill a worker. Each unproven subscription may take one slot, and beyond that they
    /// share another quarter of all slots. That leaves room for other subscriptions to make their
    /// first attempt.
    pub fn capacity(&self) -> ClaimCapacity {
        let usage = self.lock();
        let quarter = self.total / 4;
        let free = self.total.saturating_sub(usage.total);

        let unproven_slots: usize = usage.unproven.values().sum();
        let unproven_beyond_first = unproven_slots - usage.unproven.len();

        let unreserved = self.total - quarter;
        let free_unreserved = unreserved.saturating_sub(unproven_slots).min(free);
        let only_proven = free_unreserved == 0;

        ClaimCapacity {
            budget: if only_proven { free } else { free_unreserved },
            only_proven,
            free,
            slots_in_use: usage.by_subscription.clone(),
            more_for_unproven: quarter.saturating_sub(unproven_beyond_first),
            may_reclaim: !usage.has_lone_claim,
        }
    }

    /// Takes a slot. This needs no check, because the only caller is the claimer, which has claimed
    /// no more than [`Self::capacity`] allowed.
    pub fn take(&self, subscription: &SubscriptionId, kind: SlotKind) -> Slot {
        let mut usage = self.lock();
        usage.total += 1;
        counts::increment(&mut usage.by_subscription, subscription);
        if !kind.is_proven {
            counts::increment(&mut usage.unproven, subscription);
        }
        if kind.is_alone {
            usage.has_lone_claim = true;
        }

        self.in_flight.inc();
        Slot {
            slots: self.clone(),
            subscription: subscription.clone(),
            kind,
        }
    }
}

impl Slot {
    /// Whether its subscription has no other slot in this worker.
    pub fn is_only_one(&self) -> bool {
        self.slots.lock().by_subscription.get(&self.subscription) == Some(&1)
    }
}

impl Drop for Slot {
    fn drop(&mut self) {
        let mut usage = self.slots.lock();
        usage.total -= 1;
        counts::decrement(&mut usage.by_subscription, &self.subscription);
        if !self.kind.is_proven {
            counts::decrement(&mut usage.unproven, &self.subscription);
        }
        if self.kind.is_alone {
            usage.has_lone_claim = false;
        }

        self.slots.in_flight.dec();
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Lets the subscriptions claim together until none gets more.
    fn fill(slots: &Slots, subscriptions: usize, proven: bool) -> Vec<Slot> {
        let kind = SlotKind {
            is_proven: proven,
            is_alone: false,
        };
        let mut occupied = Vec::new();

        loop {
            let capacity = slots.capacity();
            let before = occupied.len();
            for id in (0..subscriptions).map(|n| SubscriptionId::from(format!("{proven} {n}"))) {
                let share = if proven {
                    capacity.share(&id, subscriptions)
                } else {
                    capacity.unproven_share(&id, subscriptions, subscriptions)
                };
                occupied.extend((0..share).map(|_| slots.take(&id, kind)));
            }

            if occupied.len() == before {
                return occupied;
            }
        }
    }

    #[test]
    fn neither_slow_nor_hanging_receivers_fill_a_worker() {
        let slots = Slots::new(1024, Gauge::default());

        for (subscriptions, proven, limit) in [(1, true, 768), (8, true, 990), (20, false, 276)] {
            let occupied = fill(&slots, subscriptions, proven);

            assert!(
                (limit - 20..=limit).contains(&occupied.len()),
                "{subscriptions}: {}",
                occupied.len()
            );
            assert!(slots.capacity().unproven_share(&"another".into(), 1, 1) > 0);
        }

        assert_eq!(slots.capacity().free, 1024);
    }
}
