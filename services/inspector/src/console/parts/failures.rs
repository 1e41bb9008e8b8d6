//! The failures of a subscription by cause, as its page and the workspace show them.

use super::group_name::{OTHER_RESPONSES, headline_of};
use super::outcome::{last_error, preview};
use crate::http::RequestContext;
use crate::http::error::Error;
use crate::push::api::deliveries::details;
use crate::push::cause::{Cause, ErrorKeys, FailureGroup, MAX_ERROR_GROUPS};
use crate::push::store::deliveries::{FailureRow, group_by_cause};
use crate::ui::list_address::{ListAddress, Param};
use crate::ui::phrases::status_name;
use crate::ui::words::grouped;
use hooks_core::db::Connection;
use hooks_core::event::delivery::{DeliveryId, SubscriptionId};
use hooks_inspector_api::push::{DeliveryDetail, MAX_COUNTED, Subscription};
use hooks_push_api::SubscriptionState;
use maud::{Markup, Render, html};
use std::cmp::Reverse;
use std::collections::BTreeMap;

/// How many causes show examples of their errors. The others are not split into groups, which
/// would all look the same.
const MAX_EXAMPLES: usize = 5;
/// How many groups a subscription's page shows. The others are folded.
pub const MAX_OPEN: usize = 3;

/// The listed deliveries of a group.
#[derive(Debug)]
struct CountedGroup {
    group: FailureGroup,
    count: usize,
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

    // The rest keeps its address when two errors only change places.
    keys.sort_unstable();
    parts.push(ErrorKeys::Except(keys));
    parts
}

/// Failures, grouped by their cause and their error.
#[derive(Debug, Default)]
pub struct FailureGroups {
    /// The groups of a cause are neighbours, and the most frequent cause comes first.
    groups: Vec<CountedGroup>,
    /// The newest delivery of each group of the first causes.
    examples: Vec<DeliveryDetail>,
    /// Whether there may be more failures than were read.
    is_partial: bool,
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

    /// Reads the errors that the groups quote.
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

    fn largest(&self) -> Option<&FailureGroup> {
        let counted = self
            .groups
            .iter()
            .min_by_key(|counted| Reverse(counted.count))?;
        Some(&counted.group)
    }

    fn last_of(&self, cause: Cause) -> Option<&FailureGroup> {
        let counted = self
            .groups
            .iter()
            .rfind(|counted| counted.group.cause == cause)?;
        Some(&counted.group)
    }
}

/// Where a [`CauseCard`] stands.
#[derive(Debug, Clone, Copy)]
pub enum Place<'a> {
    /// The subscription's page, which shows every finding.
    Page,
    /// The workspace, which only has room for the findings of the chosen or largest group.
    Workspace { chosen: Option<&'a FailureGroup> },
}

/// One line for each group, above the slot for its findings.
pub struct CauseCard<'a> {
    pub context: &'a RequestContext,
    pub subscription: &'a Subscription,
    pub failures: &'a FailureGroups,
    /// The list of failures, which each line narrows to its group.
    pub list: &'a ListAddress,
    pub place: Place<'a>,
}

impl Render for CauseCard<'_> {
    fn render(&self) -> Markup {
        let groups = &self.failures.groups;
        let open_count = match self.place {
            Place::Page => groups.len().min(MAX_OPEN),
            Place::Workspace { .. } => groups.len(),
        };
        let (open, folded) = groups.split_at(open_count);

        html! { @if !groups.is_empty() {
            section.why.card id="causes" aria-label="Causes" {
                (self.lines(open))
                @if !folded.is_empty() {
                    details.more { summary { (folded.len()) " more" } (self.lines(folded)) }
                }
                @if self.failures.is_partial { div.advice { p.quiet {
                    "Causes are shown for up to " (grouped(MAX_COUNTED)) " deliveries that were \
                     given up, and as many that are retrying. A retry includes all with that cause."
                } } }
            }
            (findings_link(&self.subscription.id))
        } }
    }
}

impl CauseCard<'_> {
    fn lines(&self, groups: &[CountedGroup]) -> Markup {
        html! { ol { @for counted in groups { (self.line(counted)) (self.slots(&counted.group)) } } }
    }

    /// Renders the slots for findings that follow a group's line. A hidden slot keeps its finding
    /// from moving to the slot of the whole cause.
    fn slots(&self, group: &FailureGroup) -> Markup {
        let cause = group.cause;
        let focus = match self.place {
            Place::Page => None,
            Place::Workspace { chosen } => chosen.or(self.failures.largest()),
        };
        let hides_group = focus.is_some_and(|focus| !includes(focus, group));
        let hides_cause = focus.is_some_and(|focus| focus.cause != cause);

        // Without a label, a finding about the whole cause would seem to explain the error above it.
        let is_split = group.keys != ErrorKeys::All;
        let label = is_split.then(|| format!("Among all failures with {}", cause.label()));

        let is_one_error = matches!(group.keys, ErrorKeys::Only(_));

        html! {
            @if is_one_error {
                li data-finding-of=(group.to_string()) hidden[hides_group] {}
            }
            @if self.failures.last_of(cause) == Some(group) {
                li data-finding-of=(cause) data-label=[label] hidden[hides_cause]
                    data-all-groups-listed[is_one_error] {}
            }
        }
    }

    fn is_chosen(&self, group: &FailureGroup) -> bool {
        matches!(self.place, Place::Workspace { chosen: Some(chosen) } if includes(chosen, group))
    }

    fn line(&self, counted: &CountedGroup) -> Markup {
        let group = &counted.group;
        let cause = group.cause;
        let more = if self.failures.is_partial { "+" } else { "" };
        let count = format!("{}{more}", grouped(counted.count as i64));
        let address = self.list.with(Param::Cause, &group.to_string());

        let example = self
            .failures
            .examples
            .iter()
            .find(|detail| detail.delivery.id == counted.newest_id);
        let text = match group.keys {
            ErrorKeys::All => explanation(cause, example),
            ErrorKeys::Only(_) => example.and_then(headline_of).unwrap_or_default(),
            ErrorKeys::Except(_) => OTHER_RESPONSES.to_owned(),
        };
        let is_one_error = matches!(group.keys, ErrorKeys::Only(_));
        let title = is_one_error.then(|| format!("Newest example: {text}"));

        let mut retry_label = format!("Retry the {count} with the cause {}", cause.label());
        if group.keys != ErrorKeys::All {
            retry_label += &format!(" · {text}");
        }

        let may_retry = self.context.caller.is_operator()
            && self.subscription.state == SubscriptionState::Active
            && cause.can_retry();

        html! { li.cause {
            a.line href=(address.path()) aria-current=[self.is_chosen(group).then_some("true")] {
                span.status.bad { (cause.label()) } " "
                samp.cut title=[title] { (text) } " "
                b { (count) }
            }
            @if may_retry {
                a.button.plain href=(address.at("/deliveries/retry")) aria-label=(retry_label)
                    data-dialog
                {
                    "Retry…"
                }
            }
        } }
    }
}

/// Whether `selection` is this group, or its whole cause.
fn includes(selection: &FailureGroup, group: &FailureGroup) -> bool {
    selection == group || *selection == FailureGroup::from(group.cause)
}

/// What the receiver said to an example, or else what the cause means.
fn explanation(cause: Cause, example: Option<&DeliveryDetail>) -> String {
    let error = example.and_then(|example| {
        example
            .queue
            .unsent_reason
            .as_deref()
            .or(last_error(example))
    });

    match (cause, error, example) {
        (Cause::Ended(_), _, Some(example)) => example.status_message.clone(),
        (_, Some(error), _) => preview(error).lines().next().unwrap_or_default().to_owned(),
        (Cause::Status(status), _, _) => status_name(status).unwrap_or_default().to_owned(),
        _ => String::new(),
    }
}

/// The link to the findings. `findings.js` follows it by itself, and fills the elements that have
/// `data-finding-of`.
pub fn findings_link(subscription: &SubscriptionId) -> Markup {
    let path = format!("/subscriptions/{subscription}/findings");
    html! {
        a id="findings-from" href=(path) hidden {}
        noscript { p.advice { a.link href=(path) { "What do the failed events have in common?" } } }
    }
}
