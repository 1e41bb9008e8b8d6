//! The row that a claim returns, and that every later step refers to.
//!
//! # Invariant: consistent states
//!
//! A row is `processing` if and only if `claim_token` and `claim_expires_at` are set. It is in a
//! final state if and only if `completed_at` is set.

use hooks_core::db::FromRow;
use hooks_core::event::delivery::{DeliveryId, SubscriptionId};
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
    /// The number of earlier attempts, in all cycles.
    pub attempts: i32,
    /// How much of its retry schedule it has used up: the attempts of the current cycle, and the
    /// failures that sent no request.
    pub retry_budget_used: i32,
    /// Proves that this worker owns the delivery (invariant "the token decides ownership").
    #[from_row(rename = "claim_token")]
    pub token: Uuid,
    pub replayed: bool,
    /// The number of consecutive lost claims before this one.
    pub lost_claims: i32,
}

impl ClaimedDelivery {
    /// Returns the key of the event to deliver.
    pub fn event_key(&self) -> EventKey {
        EventKey {
            source: self.source.clone(),
            sequence: self.sequence,
        }
    }

    /// Whether this claim was made alone.
    pub fn is_alone(&self) -> bool {
        self.lost_claims > 1
    }
}
