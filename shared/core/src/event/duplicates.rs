//! How often a provider has sent an event again.

use crate::Timestamp;
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

/// Duplicates of an event.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[cfg_attr(feature = "service", derive(postgres_from_row::FromRow))]
pub struct Duplicates {
    /// How many duplicates have arrived.
    pub count: i64,
    /// When the latest duplicates arrived, newest first.
    pub latest: Vec<Timestamp>,
    /// When duplicates caused the event to be delivered again, newest first.
    pub redelivered_at: Vec<Timestamp>,
}
