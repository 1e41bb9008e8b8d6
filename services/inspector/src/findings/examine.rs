//! Computes a subscription's findings. For each of the most frequent causes of its failures, this
//! reads failed and delivered events, and lets `rule` look for what sets them apart.

use super::parts;
use super::reader::BodyReader;
use super::rule::{MIN_VOTES, Pattern};
use super::samples::{self, MAX_EVENTS};
use super::store::{self, EventTimes};
use super::wording::{self, FailureCounts};
use crate::http::error::Error;
use crate::push::cause::{Cause, ErrorKeys, FailureGroup};
use crate::push::store::deliveries::{FailureRow, failures, group_by_cause};
use crate::state::{AppState, CachedFinding};
use hooks_inspector_api::push::{LastOutcome, Subscription};
use std::cmp::Reverse;
use std::collections::BTreeMap;

/// How many of the most frequent causes are examined.
const MAX_CAUSES: usize = 3;

pub(crate) async fn examine(
    state: &AppState,
    subscription: &Subscription,
) -> Result<Vec<CachedFinding>, Error> {
    let all = failures(&*state.connection().await?, &subscription.id).await?;

    let mut findings = Vec::new();
    for (cause, rows) in group_by_cause(&all.rows).into_iter().take(MAX_CAUSES) {
        if !can_depend_on_event(cause) || rows.len() < MIN_VOTES {
            continue;
        }

        let newest = rows.iter().take(MAX_EVENTS);
        let failed: EventTimes = newest.map(|row| (row.sequence, row.received_at)).collect();
        let errors = sequences_by_error(&rows);
        let (examined, patterns) = find_patterns(state, subscription, failed, &errors).await?;
        let failures = FailureCounts {
            cause,
            examined,
            total: rows.len(),
            is_partial: all.is_partial,
        };

        for pattern in patterns {
            let keys = common_error_key(&rows, &pattern.events).map(ErrorKeys::Only);
            findings.push(CachedFinding {
                group: keys.map(|keys| FailureGroup { cause, keys }),
                has_more_events: pattern.has_more_events,
                finding: wording::finding(failures, pattern),
            });
        }
    }
    Ok(findings)
}

/// Whether an event's content can lead to this cause, which requires that a handler saw the event.
/// A 429 is excluded, because it is caused by the requests before it.
fn can_depend_on_event(cause: Cause) -> bool {
    match cause {
        Cause::Status(status) => status != 429,
        Cause::Outcome(outcome) => {
            matches!(outcome, LastOutcome::Timeout | LastOutcome::NetworkError)
        }
        Cause::Network(kind) => kind.follows_request(),
        Cause::Ended(_) => false,
    }
}

/// Returns how many of the failed events were examined, and their patterns.
async fn find_patterns(
    state: &AppState,
    subscription: &Subscription,
    failed: EventTimes,
    errors: &[Vec<i64>],
) -> Result<(usize, Vec<Pattern>), Error> {
    let source = &subscription.source;
    let db = state.connection().await?;

    let around = store::delivered_around(&db, subscription, &failed).await?;
    let examined = samples::newest(store::events(&db, source, &failed).await?);
    let neighbours = store::events(&db, source, &around).await?;
    drop(db);

    let mut reader = BodyReader::new(state, source, failed, around);
    let patterns = parts::find(&mut reader, &examined, errors, &neighbours).await?;
    Ok((examined.len(), patterns))
}

/// The sequences of the failures for each recorded error, the most frequent first.
fn sequences_by_error(rows: &[&FailureRow]) -> Vec<Vec<i64>> {
    let mut by_key: BTreeMap<i64, Vec<i64>> = BTreeMap::new();
    for row in rows {
        if let Some(key) = row.error_key {
            by_key.entry(key).or_default().push(row.sequence);
        }
    }

    let mut errors = Vec::from_iter(by_key.into_values());
    errors.sort_by_key(|sequences| Reverse(sequences.len()));
    errors
}

/// The `error_key` that at least 90% of these events have failed with, if there is one.
fn common_error_key(rows: &[&FailureRow], sequences: &[i64]) -> Option<i64> {
    let mut counts: BTreeMap<i64, usize> = BTreeMap::new();
    for row in rows {
        if let Some(key) = row.error_key
            && sequences.contains(&row.sequence)
        {
            *counts.entry(key).or_default() += 1;
        }
    }

    let (key, count) = counts.into_iter().max_by_key(|(_, count)| *count)?;
    (10 * count >= 9 * sequences.len()).then_some(key)
}
