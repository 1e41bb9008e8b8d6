//! Decides whether a webhook may be held after its 503, and for how long. A duplicate is better
//! than a loss, but holding must never make a provider's retry useless.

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
    // The user of an interaction has already seen an error.
    if verified.is_interaction {
        return None;
    }

    let rule = dedupe_rule(source, verified, &checked.incoming);
    let identity = match &rule {
        Some(rule) => Some(rule.dedupe.as_ref()),
        None => verified.dedupe.as_ref(),
    };

    // If only the signed content identifies the webhook, each newly signed retry would become
    // another event.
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

    // A stale copy would make the fresh retry a duplicate, and streams would skip it.
    if let Some(signed_at) = verified.timestamp
        && let Some(max_age) = source.stale_after
    {
        until = until.min(saturating_add(signed_at, max_age));
    }

    // Once a token has expired, retention may delete the event that shows that it was used.
    if let Some(signed_at) = verified.timestamp
        && let Some(max_age) = source.token_max_age
    {
        until = until.min(saturating_add(signed_at, max_age));
    }
    Some(until)
}

/// Adds a duration from the configuration, which can be too long for a date.
fn saturating_add(start: OffsetDateTime, duration: Duration) -> OffsetDateTime {
    start.saturating_add(duration.try_into().unwrap_or(time::Duration::MAX))
}
