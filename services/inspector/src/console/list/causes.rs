//! Groups the chosen subscription's failures by their *cause*, such as `500` or `timeout`.

use super::count::{Count, NewestUndelivered};
use super::filter::chosen_cause;
use super::view::ListView;
use crate::console::parts::failures::{CardLocation, CauseCard, findings_link};
use crate::console::parts::group_name::NamedGroup;
use crate::events::undelivered::{UndeliveredEntries, UndeliveredEntry};
use crate::http::error::Error;
use crate::push::failure_groups::FailureGroups;
use crate::push::store::deliveries::{FailureRow, failures};
use crate::ui::icons::styled_icon;
use crate::ui::list_address::{Param, Tab};
use hooks_core::event::delivery::DeliveryId;
use hooks_postgres::{Connection, in_one_snapshot};
use maud::{Html, ToHtml, html};
use std::cmp::Reverse;
use std::collections::HashMap;

/// The maximum number of subscriptions that get a link to their causes. The Subscription menu has
/// the others.
const MAX_SUBSCRIPTIONS: usize = 3;

/// The causes of the newest failures. Empty except in the Failures tab with a subscription chosen.
#[derive(Debug, Default)]
pub(super) struct Causes {
    by_delivery: HashMap<DeliveryId, FailureRow>,
    chosen: Option<NamedGroup>,
    groups: FailureGroups,
}

impl Causes {
    /// Reads the causes, and the deliveries that the tabs count. Both come from one snapshot, so
    /// that the causes add up to the count of Failures.
    pub async fn read(
        view: &ListView<'_>,
        db: &Connection,
    ) -> Result<(Self, NewestUndelivered), Error> {
        let (Tab::Failures, Some(subscription)) = (view.tab, &view.selected_subscription) else {
            return Ok((Self::default(), NewestUndelivered::read(view, db).await?));
        };

        let (undelivered, failures) = in_one_snapshot(db, async {
            let undelivered = NewestUndelivered::read(view, db).await?;
            Ok::<_, Error>((undelivered, failures(db, &subscription.id).await?))
        })
        .await?;

        let mut chosen = None;
        if let Some(group) = chosen_cause(&view.address)? {
            chosen = Some(NamedGroup::read(view.context, db, group, &failures.rows).await?);
        }

        let with_id = failures.rows.into_iter().map(|row| (row.id.clone(), row));
        let mut causes = Self {
            by_delivery: with_id.collect(),
            chosen,
            ..Self::default()
        };

        let entries = undelivered.failed.items.iter();
        let listed = entries.filter_map(|entry| causes.row_of(entry));
        causes.groups = FailureGroups::of(listed, failures.is_partial);
        if !view.has_search() {
            causes.groups.read_examples(view.context, db).await?;
        }
        Ok((causes, undelivered))
    }

    fn row_of(&self, entry: &UndeliveredEntry) -> Option<&FailureRow> {
        self.by_delivery.get(entry.delivery_id.as_ref()?)
    }

    /// The group that the list is limited to.
    pub fn chosen(&self) -> Option<&NamedGroup> {
        self.chosen.as_ref()
    }

    /// The entries that have the chosen cause, or all if none is chosen.
    pub fn narrow(&self, entries: &UndeliveredEntries) -> UndeliveredEntries {
        let mut entries = entries.clone();
        if let Some(chosen) = &self.chosen {
            let is_member = |row: &FailureRow| chosen.group.contains(row.cause, row.error_key);
            entries
                .items
                .retain(|entry| self.row_of(entry).is_some_and(is_member));
        }
        entries
    }

    /// Renders one line for each group, the most frequent first. A search gets no such lines,
    /// because it reads only enough events for one page, and so can't count the groups.
    pub fn card(&self, view: &ListView<'_>, undelivered: &NewestUndelivered) -> Html {
        if view.tab == Tab::Failures && view.selected_subscription.is_none() && !view.has_search() {
            return failing_subscriptions(view, undelivered);
        }

        let Some(subscription) = view
            .selected_subscription
            .as_ref()
            .filter(|_| self.groups.count() > 0)
        else {
            return html! {};
        };

        if view.has_search() {
            // A finding links to a search, so leave an empty element in which `findings.js` can
            // show the finding.
            return html! {
                @if let Some(chosen) = &self.chosen {
                    div.why.card data-finding-of=(chosen.group.to_string()) {}
                }
                (findings_link(&subscription.id))
            };
        }

        let chosen = self.chosen().map(|chosen| &chosen.group);
        let card = CauseCard {
            context: view.context,
            subscription,
            failures: &self.groups,
            list: &view.address,
            location: CardLocation::Workspace { chosen },
        };
        card.to_html()
    }
}

/// Links to the subscriptions with the most failures, because causes and findings are only shown
/// once a subscription is chosen.
fn failing_subscriptions(view: &ListView<'_>, undelivered: &NewestUndelivered) -> Html {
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
