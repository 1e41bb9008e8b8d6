//! Decides whether a webhook may be *held*, and for how long. A held webhook got 503 because it
//! couldn't be stored in time, but ingest keeps it in memory and still tries to store it.
//!
//! Storing an event twice is better than losing it, so most webhooks are held. But holding must
//! never make the provider's own retry useless.

use super::verify::{CheckedRequest, dedupe_rule};
use crate::sources::ReadySource;
use hooks_core::config::DedupeWindow;
use hooks_verify::{Dedupe, DuplicatePolicy, VerifiedEvent};
use std::time::Duration;
use time::OffsetDateTime;

/// The time until which a webhook may be held, at most `limit` after its arrival. None if it must
/// not be held.
pub fn deadline(
    mut limit: Duration,
    source: &ReadySource,
    checked: &CheckedRequest,
    verified: &VerifiedEvent,
) -> Option<OffsetDateTime> {
    // A person was waiting for the response and has already seen an error, so storing the request
    // later would be useless.
    if verified.is_interaction {
        return None;
    }

    let rule = dedupe_rule(source, verified, &checked.incoming);
    let identity = match &rule {
        Some(rule) => Some(rule.dedupe.as_ref()),
        None => verified.dedupe.as_ref(),
    };

    // If only the signed content identifies the webhook, a retry with a new signature is not
    // recognised as a duplicate, so holding would turn every retry into another event.
    let provider_retries = verified.duplicate_policy != DuplicatePolicy::Redelivery;
    if provider_retries && matches!(identity, Some(Dedupe::SignedContent(_))) {
        return None;
    }

    if let Some(rule) = rule
        && let DedupeWindow::For(window) = rule.window
    {
        limit = limit.min(window / 2);
    }
    let mut until = saturating_add(checked.at, limit);

    // Stop holding when the signature becomes stale. Listeners would skip the stale event, and the
    // provider's fresh retry would be discarded as its duplicate.
    if let Some(signed_at) = verified.timestamp
        && let Some(max_age) = source.stale_after
    {
        until = until.min(saturating_add(signed_at, max_age));
    }

    // Stop holding when a one-time token expires. From then on, retention may delete the event that
    // first used the token, so a second use would go unnoticed.
    if let Some(signed_at) = verified.timestamp
        && let Some(max_age) = source.token_max_age
    {
        until = until.min(saturating_add(signed_at, max_age));
    }
    Some(until)
}

/// Adds without overflowing, because a configured duration can reach beyond the latest valid date.
fn saturating_add(start: OffsetDateTime, duration: Duration) -> OffsetDateTime {
    start.saturating_add(duration.try_into().unwrap_or(time::Duration::MAX))
}
