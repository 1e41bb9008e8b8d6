//! What a maintenance run did, as numbers and as one line of text.

use hooks_core::event::delivery::SubscriptionId;
use std::collections::BTreeSet;
use std::fmt;
use time::Date;

/// What a maintenance run did.
#[derive(Debug, Default, Clone, PartialEq, Eq)]
pub struct MaintenanceReport {
    /// Days whose partition was created.
    pub partitions_created: Vec<Date>,
    /// Days whose partition was dropped.
    pub partitions_dropped: Vec<Date>,
    /// Days whose partition has expired but is locked or needed by a replay. The next run tries
    /// again.
    pub partitions_postponed: Vec<Date>,
    /// Days whose unused space was reclaimed.
    pub partitions_compacted: Vec<Date>,
    /// Days that need compaction but are still in use. The next run tries again.
    pub compactions_postponed: Vec<Date>,

    /// Events that were deleted as rows, and not by dropping their partition.
    pub events: u64,
    /// The expired events that were not deleted.
    pub kept: KeptEvents,
    /// Deliveries and events that reached the backlog limit before they were delivered.
    pub expired_backlog: u64,
    /// Finished deliveries that were deleted.
    pub deliveries: u64,
    /// Rows of the audit log that were deleted.
    pub audit: u64,
    /// Expired and revoked tokens that were deleted.
    pub tokens: u64,
    /// Old replay requests that were deleted.
    pub replay_requests: u64,
    /// Old results of `hooksctl forward` that were deleted.
    pub forward_results: u64,
    /// Rows that were deleted because their process or listener has ended.
    pub stale_instances: u64,
    /// Old handshakes that were deleted.
    pub handshakes: u64,
    /// Ended sessions, pairings and invites that were deleted.
    pub sign_ins: u64,

    /// Steps that were left for the next run, because another session held a lock. The run is then
    /// not complete.
    pub blocked: u64,
    /// Whether hooks.yaml disagrees with a retention that the services have recorded.
    pub has_conflicts: bool,
    /// Messages that ask an operator to do something.
    pub warnings: Vec<String>,
}

/// Expired events that subscriptions still need.
#[derive(Debug, Default, Clone, PartialEq, Eq)]
pub struct KeptEvents {
    pub events: i64,
    pub bytes: i64,
    pub subscriptions: BTreeSet<SubscriptionId>,
}

impl MaintenanceReport {
    /// Whether the run had nothing to do.
    pub fn is_empty(&self) -> bool {
        *self == Self::default()
    }
}

impl fmt::Display for MaintenanceReport {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let counts = [
            (self.partitions_created.len() as u64, "partitions created"),
            (self.partitions_dropped.len() as u64, "partitions dropped"),
            (
                self.partitions_postponed.len() as u64,
                "partitions still in use, left for the next run",
            ),
            (
                self.partitions_compacted.len() as u64,
                "partitions compacted",
            ),
            (
                self.compactions_postponed.len() as u64,
                "partitions to compact once deliveries and older transactions have ended",
            ),
            (self.events, "events deleted"),
            (
                self.kept.events.unsigned_abs(),
                "expired events kept for subscriptions",
            ),
            (self.expired_backlog, "undelivered events expired"),
            (self.deliveries, "finished deliveries deleted"),
            (self.audit, "audit rows deleted"),
            (self.tokens, "ended tokens deleted"),
            (self.replay_requests, "replay requests deleted"),
            (self.forward_results, "results of forward deleted"),
            (
                self.stale_instances,
                "stale instances and listeners deleted",
            ),
            (self.handshakes, "old handshakes deleted"),
            (
                self.sign_ins,
                "ended sessions, pairings and invites deleted",
            ),
            (self.blocked, "steps blocked by locks of other sessions"),
            (self.warnings.len() as u64, "warnings"),
        ];

        let phrases: Vec<String> = counts
            .iter()
            .filter(|(count, _)| *count > 0)
            .map(|(count, label)| format!("{count} {label}"))
            .collect();
        if phrases.is_empty() {
            f.write_str("nothing to do")
        } else {
            f.write_str(&phrases.join(", "))
        }
    }
}
