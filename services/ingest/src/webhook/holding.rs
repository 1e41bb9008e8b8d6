//! Decides whether a webhook may be held after its 503, and for how long. Holding must never cause a duplicate, nor make a
//! provider's retry useless.

use super::verify::{Checked, recognised_by};
use crate::sources::ReadySource;
use hooks_core::config::DedupeWindow;
use hooks_verify::{Dedupe, Verified};
use std::time::Duration;
use time::OffsetDateTime;

/// The time until which a webhook may be held, at most `limit` after its arrival. None if it must not be held.
pub fn until(
    limit: Duration,
    source: &ReadySource,
    checked: &Checked,
    verified: &Verified,
) -> Option<OffsetDateTime> {
    let (dedupe, DedupeWindow::For(window)) = recognised_by(source, verified, &checked.incoming)?
    else {
        return None;
    };
    // A retry is signed anew, so the signed content does not identify it. The user of an interaction has seen an error.
    if matches!(*dedupe, Dedupe::SignedContent(_)) || verified.is_interaction {
        return None;
    }
    let until = checked.at + limit.min(window / 2);
    // A stale copy would make the fresh retry a duplicate, and streams would skip it.
    let stale_at = verified
        .timestamp
        .zip(source.stale_after)
        .and_then(|(at, age)| at.checked_add(age.try_into().ok()?));
    Some(stale_at.map_or(until, |stale_at| stale_at.min(until)))
}
