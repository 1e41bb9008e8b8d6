//! Why the deliveries of the chosen subscription fail.

use super::count::{Count, Undelivered};
use super::filter::chosen_cause;
use super::view::View;
use crate::console::parts::failures::{findings_link, limit_note};
use crate::console::parts::group_name::{NamedGroup, OTHER_RESPONSES, headline_of};
use crate::console::parts::outcome::{last_error, preview};
use crate::events::undelivered::{Entries, Entry};
use crate::http::error::Error;
use crate::push::api::deliveries::details;
use crate::push::cause::{Cause, ErrorKeys, FailureGroup, MAX_ERROR_GROUPS};
use crate::push::store::deliveries::{FailureRow, failures};
use crate::ui::icons::styled_icon;
use crate::ui::list_address::{Param, Tab};
use crate::ui::phrases::status_text;
use crate::ui::words::grouped;
use hooks_core::db::Connection;
use hooks_core::event::delivery::DeliveryId;
use hooks_inspector_api::push::DeliveryDetail;
use hooks_push_api::SubscriptionState;
use maud::{Markup, html};
use std::cmp::Reverse;
use std::collections::{BTreeMap, HashMap};

/// How many causes show examples of their errors. The others are not split into groups, which
/// would all look the same.
const MAX_EXAMPLES: usize = 5;
/// How many subscriptions get a link to their causes. The menu of subscriptions has the others.
const MAX_SUBSCRIPTIONS: usize = 3;

/// The causes of the newest failures. Only the tab Failed of one subscription has any.
#[derive(Debug, Default)]
pub(super) struct Causes {
    by_delivery: HashMap<DeliveryId, FailureRow>,
    /// Whether there may be more failures than were read.
    is_partial: bool,
    chosen: Option<NamedGroup>,
    /// The groups of each cause, the most frequent cause first.
    groups: Vec<(Cause, Vec<CountedGroup>)>,
    /// The newest delivery of each group of the first causes.
    examples: Vec<DeliveryDetail>,
}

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

impl Causes {
    pub async fn read(
        view: &View<'_>,
        db: &Connection,
        undelivered: &Undelivered,
    ) -> Result<Self, Error> {
        let (Tab::Failed, Some(subscription)) = (view.tab, &view.chosen) else {
            return Ok(Self::default());
        };

        let failures = failures(db, &subscription.id).await?;
        let mut chosen = None;
        if let Some(group) = chosen_cause(&view.address)? {
            chosen = Some(NamedGroup::read(view.context, db, group, &failures.rows).await?);
        }

        let with_id = failures.rows.into_iter().map(|row| (row.id.clone(), row));
        let mut causes = Self {
            by_delivery: with_id.collect(),
            is_partial: failures.is_partial,
            chosen,
            ..Self::default()
        };
        causes.groups = causes.group(&undelivered.failed);

        if !causes.groups.is_empty() && !view.has_search() {
            let newest_ids: Vec<_> = causes
                .groups
                .iter()
                .take(MAX_EXAMPLES)
                .flat_map(|(_, groups)| groups)
                .map(|counted| counted.newest_id.clone())
                .collect();
            causes.examples = details(view.context, db, &newest_ids).await?;
        }
        Ok(causes)
    }

    fn group(&self, failed: &Entries) -> Vec<(Cause, Vec<CountedGroup>)> {
        let mut by_cause: BTreeMap<Cause, Vec<&FailureRow>> = BTreeMap::new();
        for row in failed.items.iter().filter_map(|entry| self.row_of(entry)) {
            if let Some(cause) = row.cause {
                by_cause.entry(cause).or_default().push(row);
            }
        }

        let mut causes = Vec::from_iter(by_cause);
        causes.sort_by_key(|(_, rows)| Reverse(rows.len()));

        let mut groups = Vec::new();
        for (rank, (cause, rows)) in causes.into_iter().enumerate() {
            let parts = if rank < MAX_EXAMPLES {
                split_by_error(&rows)
            } else {
                vec![ErrorKeys::All]
            };
            let counted: Vec<_> = parts
                .into_iter()
                .filter_map(|keys| CountedGroup::among(&rows, FailureGroup { cause, keys }))
                .collect();
            groups.push((cause, counted));
        }
        groups
    }

    fn row_of(&self, entry: &Entry) -> Option<&FailureRow> {
        self.by_delivery.get(entry.delivery_id.as_ref()?)
    }

    /// The group that the list is limited to.
    pub fn chosen(&self) -> Option<&NamedGroup> {
        self.chosen.as_ref()
    }

    /// Whether the list is limited to this group, or to its whole cause.
    fn is_chosen(&self, group: &FailureGroup) -> bool {
        let whole_cause = FailureGroup::from(group.cause);
        self.chosen()
            .is_some_and(|chosen| [group, &whole_cause].contains(&&chosen.group))
    }

    /// The entries that have the chosen cause, or all if none is chosen.
    pub fn narrow(&self, entries: &Entries) -> Entries {
        let mut entries = entries.clone();
        if let Some(chosen) = &self.chosen {
            let is_member = |row: &FailureRow| chosen.group.contains(row.cause, row.error_key);
            entries
                .items
                .retain(|entry| self.row_of(entry).is_some_and(is_member));
        }
        entries
    }

    /// Renders one line for each group, the most frequent first. A search has no lines, because it
    /// reads only as many events as its page needs.
    pub fn card(&self, view: &View<'_>, undelivered: &Undelivered) -> Markup {
        if view.tab == Tab::Failed && view.chosen.is_none() && !view.has_search() {
            return failing_subscriptions(view, undelivered);
        }

        let Some(subscription) = view.chosen.as_ref().filter(|_| !self.groups.is_empty()) else {
            return html! {};
        };

        let findings = findings_link(&subscription.id);
        if view.has_search() {
            // The link of a finding leads here.
            return html! {
                @if let Some(chosen) = &self.chosen {
                    div.why.card data-finding-of=(chosen.group.to_string()) {}
                }
                (findings)
            };
        }

        let is_split = self.groups.iter().any(|(_, groups)| groups.len() > 1);
        html! {
            section.why.card id="causes" aria-label="Why they fail" {
                ul { @for (cause, groups) in &self.groups {
                    @for counted in groups {
                        (self.line(view, counted))
                        @if matches!(counted.group.keys, ErrorKeys::Only(_)) {
                            li data-finding-of=(counted.group.to_string()) {}
                        }
                    }
                    li data-finding-of=(cause) {}
                } }
                @if is_split { div.advice { p.quiet { "Each group quotes its newest example." } } }
                @if self.is_partial { div.advice { (limit_note()) } }
            }
            (findings)
        }
    }

    fn line(&self, view: &View<'_>, counted: &CountedGroup) -> Markup {
        let group = &counted.group;
        let cause = group.cause;
        let more = if self.is_partial { "+" } else { "" };
        let count = format!("{}{more}", grouped(counted.count as i64));
        let address = view.address.with(Param::Cause, &group.to_string());

        let example = self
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

        let state = view.chosen.as_ref().map(|subscription| subscription.state);
        let may_retry = view.context.caller.is_operator()
            && state == Some(SubscriptionState::Active)
            && cause.can_retry();

        html! { li.cause {
            a href=(address.path()) aria-current=[self.is_chosen(group).then_some("true")] {
                span.status.bad { (cause.label()) } " "
                samp.cut title=[title] { (text) } " "
                b { (count) }
            }
            @if may_retry {
                a.button.plain href=(address.at("/deliveries/retry")) aria-label=(retry_label) {
                    "Retry…"
                }
            }
        } }
    }
}

/// Leads to the causes of the subscriptions with the most failures, because only the list of one
/// subscription has causes and findings.
fn failing_subscriptions(view: &View<'_>, undelivered: &Undelivered) -> Markup {
    let mut counts = HashMap::new();
    for entry in &undelivered.failed.items {
        *counts.entry(&entry.subscription_id).or_insert(0) += 1;
    }

    let mut failing: Vec<_> = view
        .subscriptions
        .iter()
        .filter(|subscription| view.visible.covers(&subscription.source))
        .filter_map(|subscription| Some((subscription, *counts.get(&subscription.id)?)))
        .collect();
    failing.sort_by_key(|(_, count)| Reverse(*count));
    failing.truncate(MAX_SUBSCRIPTIONS);
    let may_be_more = undelivered.count_failed(&undelivered.failed).may_be_more;

    html! { @if !failing.is_empty() {
        section.why.card id="causes" aria-label="Where they fail" {
            ul { @for (subscription, count) in failing { li.cause {
                a href=(view.path_with(Param::Subscription, Some(subscription.id.as_str()))) {
                    span.cut { (subscription.settings.name) } " "
                    span.count.bad { (Count::exactly(count).or_more_if(may_be_more)) } " "
                    span.link.end { "See why" (styled_icon("right", "small")) }
                }
            } } }
        }
    } }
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
        (Cause::Status(status), _, _) => status_text(status),
        _ => String::new(),
    }
}
