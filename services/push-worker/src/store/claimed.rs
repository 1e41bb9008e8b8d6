//! A claimed delivery, as the claim returns it and as all later steps refer to it.
//!
//! # Invariant: consistent states
//!
//! A row is `processing` if and only if `claim_token` and `claim_expires_at` are set. It is in a
//! final state if and only if `completed_at` is set.

use hooks_core::event::delivery::{DeliveryId, SubscriptionId};
use hooks_postgres::FromRow;
use time::OffsetDateTime;
use uuid::Uuid;

/// Identifies an event in the log.
#[derive(Debug, Clone, PartialEq, Eq, Hash, FromRow)]
pub struct EventKey {
    pub source: String,
    pub sequence: i64,
}

/// A delivery that this worker has claimed. Nobody takes it over before its lease ends.
#[derive(Debug, Clone, PartialEq, FromRow)]
pub struct ClaimedDelivery {
    pub id: DeliveryId,
    #[from_row(rename = "subscription_id")]
    pub subscription: SubscriptionId,
    pub source: String,
    pub sequence: i64,
    pub received_at: OffsetDateTime,
    /// The number of all earlier attempts. Unlike `retry_budget_used`, it is never reset.
    pub attempts: i32,
    /// How much of its retry schedule the delivery has used up: its attempts and unsent failures
    /// since it was last queued.
    pub retry_budget_used: i32,
    /// Proves that this worker owns the delivery (invariant "the token decides ownership").
    #[from_row(rename = "claim_token")]
    pub token: Uuid,
    pub replayed: bool,
    /// The number of consecutive lost claims before this one.
    pub lost_claims: i32,
}

impl ClaimedDelivery {
    /// Returns the source and sequence of the event to deliver.
    pub fn event_key(&self) -> EventKey {
        EventKey {
            source: self.source.clone(),
            sequence: self.sequence,
        }
    }

    /// Whether the delivery was claimed alone. A worker holds only one such delivery at a time,
    /// because after two lost claims in a row, its event may be what kills workers (invariant
    /// "lost claims are bounded").
    pub fn is_alone(&self) -> bool {
        self.lost_claims > 1
    }
}
