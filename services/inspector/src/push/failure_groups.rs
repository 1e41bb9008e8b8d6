//! Groups the failures of a subscription by their *cause*, such as status 500, and within a cause
//! by the *error* that the handler responded with. Problems and pages show the same groups.

use super::api::deliveries::details;
use super::cause::{Cause, ErrorKeys, FailureGroup, MAX_ERROR_GROUPS};
use super::store::deliveries::{FailureRow, failures, group_by_cause};
use crate::http::RequestContext;
use crate::http::error::Error;
use crate::ui::wording::status_name;
use hooks_core::event::delivery::{DeliveryId, DeliveryState, SubscriptionId};
use hooks_inspector_api::problems::FrequentError;
use hooks_inspector_api::push::{Attempt, DeliveryDetail};
use hooks_outgoing::handler_error::{first_function, headline};
use hooks_postgres::Connection;
use hooks_push_api::Outcome;
use std::cmp::Reverse;
use std::collections::BTreeMap;

/// The name of the group that collects a status's less frequent errors.
pub const OTHER_RESPONSES: &str = "Other responses";
/// The maximum number of causes whose example responses are read. The other causes are not split by
/// error, because without examples their groups would all look the same.
const MAX_EXAMPLES: usize = 5;

/// A group of failures, with the number of its deliveries among those that were read.
#[derive(Debug)]
pub struct CountedGroup {
    pub group: FailureGroup,
    pub count: usize,
    newest_id: DeliveryId,
}

impl CountedGroup {
    /// Counts the group among `rows`, which begin with the newest. Returns None if it is empty.
    fn among(rows: &[&FailureRow], group: FailureGroup) -> Option<Self> {
        let mut members = rows
            .iter()
            .filter(|row| group.contains(row.cause, row.error_key));
        let newest_id = members.next()?.id.clone();
        let count = 1 + members.count();

        Some(Self {
            group,
            count,
            newest_id,
        })
    }
}

/// Splits the failures of one cause into its most frequent errors, and the rest.
fn split_by_error(rows: &[&FailureRow]) -> Vec<ErrorKeys> {
    let mut counts: BTreeMap<i64, usize> = BTreeMap::new();
    for key in rows.iter().filter_map(|row| row.error_key) {
        *counts.entry(key).or_default() += 1;
    }
    if counts.is_empty() {
        return vec![ErrorKeys::All];
    }

    let mut keys: Vec<i64> = counts.keys().copied().collect();
    keys.sort_by_key(|key| Reverse(counts[key]));
    keys.truncate(MAX_ERROR_GROUPS);
    let mut parts: Vec<_> = keys.iter().copied().map(ErrorKeys::Only).collect();

    // Sort the keys, so that the id of the remaining group doesn't change when two errors swap
    // ranks.
    keys.sort_unstable();
    parts.push(ErrorKeys::Except(keys));
    parts
}

/// Failures, grouped by their cause and their error.
#[derive(Debug, Default)]
pub struct FailureGroups {
    /// The groups of one cause are adjacent, and the most frequent cause comes first.
    pub groups: Vec<CountedGroup>,
    /// The newest delivery of each group, for the first [`MAX_EXAMPLES`] causes.
    examples: Vec<DeliveryDetail>,
    /// Whether there may be more failures than were read.
    pub is_partial: bool,
}

impl FailureGroups {
    /// Groups `rows`, which begin with the newest.
    pub fn of<'a>(rows: impl IntoIterator<Item = &'a FailureRow>, is_partial: bool) -> Self {
        let mut groups = Vec::new();
        for (rank, (cause, rows)) in group_by_cause(rows).into_iter().enumerate() {
            let parts = if rank < MAX_EXAMPLES {
                split_by_error(&rows)
            } else {
                vec![ErrorKeys::All]
            };
            for keys in parts {
                groups.extend(CountedGroup::among(&rows, FailureGroup { cause, keys }));
            }
        }

        Self {
            groups,
            examples: Vec::new(),
            is_partial,
        }
    }

    /// Counts a subscription's failures, without the errors that the groups quote.
    pub async fn read(db: &Connection, id: &SubscriptionId) -> Result<Self, Error> {
        let failures = failures(db, id).await?;
        Ok(Self::of(&failures.rows, failures.is_partial))
    }

    /// Reads the errors that the groups quote. `db` must not be in a transaction.
    pub async fn read_examples(
        &mut self,
        context: &RequestContext,
        db: &Connection,
    ) -> Result<(), Error> {
        let newest_ids: Vec<DeliveryId> = self
            .groups
            .chunk_by(|one, next| one.group.cause == next.group.cause)
            .take(MAX_EXAMPLES)
            .flatten()
            .map(|counted| counted.newest_id.clone())
            .collect();

        if !newest_ids.is_empty() {
            self.examples = details(context, db, &newest_ids).await?;
        }
        Ok(())
    }

    /// The largest groups, as a problem lists them. `db` must not be in a transaction.
    pub async fn into_frequent_errors(
        mut self,
        context: &RequestContext,
        db: &Connection,
    ) -> Result<Vec<FrequentError>, Error> {
        self.groups.sort_by_key(|counted| Reverse(counted.count));
        self.groups.truncate(MAX_EXAMPLES);
        self.read_examples(context, db).await?;

        let describe = |counted: &CountedGroup| FrequentError {
            id: counted.group.to_string(),
            count: counted.count as i64,
            cause: counted.group.cause.label(),
            text: self.text(counted),
        };
        Ok(self.groups.iter().map(describe).collect())
    }

    /// A group in one line: what the receiver said to its newest delivery, or what the cause means.
    pub fn text(&self, counted: &CountedGroup) -> String {
        let example = self.example(counted);
        match counted.group.keys {
            ErrorKeys::All => explanation(counted.group.cause, example),
            ErrorKeys::Only(_) => example
                .map(|example| self.error(example))
                .unwrap_or_default(),
            ErrorKeys::Except(_) => OTHER_RESPONSES.to_owned(),
        }
    }

    fn example(&self, counted: &CountedGroup) -> Option<&DeliveryDetail> {
        let mut examples = self.examples.iter();
        examples.find(|detail| detail.delivery.id == counted.newest_id)
    }

    /// The headline of an example's error. If another example has the same headline, the function
    /// that raised the error is added. It goes in front, because long lines are cut at their end.
    fn error(&self, example: &DeliveryDetail) -> String {
        let text = headline_of(example).unwrap_or_default();
        let headlines = self.examples.iter().filter_map(headline_of);
        let is_ambiguous = headlines.filter(|other| *other == text).count() > 1;

        match last_error(example).and_then(first_function) {
            Some(function) if is_ambiguous => format!("In {function}: {text}"),
            _ => text,
        }
    }

    /// The number of groups.
    pub fn count(&self) -> usize {
        self.groups.len()
    }

    /// Whether the receiver has responded to any of the failures.
    pub fn has_response(&self) -> bool {
        self.groups
            .iter()
            .any(|counted| matches!(counted.group.cause, Cause::Status(_)))
    }

    /// The group with the most failures.
    pub fn largest(&self) -> Option<&FailureGroup> {
        let counted = self
            .groups
            .iter()
            .min_by_key(|counted| Reverse(counted.count))?;
        Some(&counted.group)
    }

    /// The last group of a cause.
    pub fn last_of(&self, cause: Cause) -> Option<&FailureGroup> {
        let counted = self
            .groups
            .iter()
            .rfind(|counted| counted.group.cause == cause)?;
        Some(&counted.group)
    }
}

/// What the receiver said to an example, or else what the cause means.
fn explanation(cause: Cause, example: Option<&DeliveryDetail>) -> String {
    if let (Cause::Ended(_), Some(example)) = (cause, example) {
        return example.status_message.clone();
    }

    let unsent_reason = example.and_then(|example| example.queue.unsent_reason.as_deref());
    let error = unsent_reason.or(example.and_then(last_error));
    let text = error.map(headline).unwrap_or_default();
    match cause {
        Cause::Status(status) if text.is_empty() => {
            status_name(status).unwrap_or_default().to_owned()
        }
        _ => text,
    }
}

/// The headline of a delivery's last response.
pub fn headline_of(example: &DeliveryDetail) -> Option<String> {
    last_error(example).map(headline)
}

/// The text of the response, or why there was no response.
pub fn text_of(attempt: &Attempt) -> Option<&str> {
    let text = match &attempt.response {
        Some(response) => Some(response.0.as_str()),
        None if attempt.status.is_none() => attempt.error.as_deref(),
        None => None,
    };
    text.filter(|text| !text.is_empty())
}

/// The error of the last request, while the delivery is given up or retried because of it. That
/// request may be a late one, because the database groups failures by it too.
fn last_error(detail: &DeliveryDetail) -> Option<&str> {
    let is_undelivered = matches!(
        detail.delivery.state,
        DeliveryState::Pending | DeliveryState::Processing | DeliveryState::Failed
    );
    if !is_undelivered || detail.queue.unsent_reason.is_some() {
        return None;
    }

    let last_attempt = detail.attempt_history.last()?;
    if last_attempt.outcome == Outcome::Succeeded {
        return None;
    }
    text_of(last_attempt)
}
