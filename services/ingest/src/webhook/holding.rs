//! Decides whether a webhook may be *held*, and for how long. A held webhook got 503 because it
//! couldn't be stored in time, but ingest keeps it in memory and still tries to store it.
//!
//! A duplicate or a stale copy is better than a loss, so by default only memory limits holding.

use crate::sources::ReadySource;
use crate::writer::HoldLimit;
use hooks_ingest_api::config::{HoldFor, IngestSettings};
use hooks_verify::VerifiedEvent;
use std::time::Duration;
use time::OffsetDateTime;

/// How long a webhook that was verified at `verified_at` may be held.
pub fn limit(
    settings: &IngestSettings,
    source: &ReadySource,
    verified: &VerifiedEvent,
    verified_at: OffsetDateTime,
) -> HoldLimit {
    // A person was waiting for the response and has already seen an error, so storing the request
    // later would be useless.
    if verified.is_interaction {
        return HoldLimit::NotHeld;
    }

    let configured_end = match settings.hold_for {
        HoldFor::Off => return HoldLimit::NotHeld,
        HoldFor::Unlimited => None,
        HoldFor::AtMost(duration) => {
            let responded_at = saturating_add(verified_at, settings.commit_deadline);
            Some(saturating_add(responded_at, duration))
        }
    };

    // Stop holding when a one-time token expires. From then on, retention may delete the event that
    // first used the token, so a second use would go unnoticed.
    let token_expiry = match (verified.timestamp, source.token_max_age) {
        (Some(signed_at), Some(max_age)) => Some(saturating_add(signed_at, max_age)),
        _ => None,
    };

    match [configured_end, token_expiry].into_iter().flatten().min() {
        Some(end) => HoldLimit::Until(end),
        None => HoldLimit::Unlimited,
    }
}

/// Adds without overflowing, because a configured duration can reach beyond the latest valid date.
fn saturating_add(start: OffsetDateTime, duration: Duration) -> OffsetDateTime {
    start.saturating_add(duration.try_into().unwrap_or(time::Duration::MAX))
}
