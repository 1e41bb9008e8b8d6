//! The failures of a subscription, grouped by cause, as its page and the list of events (the
//! *workspace*) show them.
//!
//! A *cause* is a status or an error such as `timeout`, and may be split into several *groups* by
//! the text of the response. A *finding* says what the failing events have in common. The card only
//! has empty *slots* for findings, which `findings.js` fills later.

use crate::http::RequestContext;
use crate::push::cause::{ErrorKeys, FailureGroup};
use crate::push::failure_groups::{CountedGroup, FailureGroups};
use crate::ui::list_address::{ListAddress, Param};
use crate::ui::wording::grouped;
use hooks_core::event::delivery::SubscriptionId;
use hooks_inspector_api::push::{MAX_COUNTED, Subscription};
use hooks_push_api::SubscriptionState;
use maud::{Html, Output, ToHtml, html};

/// The maximum number of groups that a subscription's page shows. The others are collapsed.
pub const MAX_EXPANDED_GROUPS: usize = 3;

/// The page on which a [`CauseCard`] is shown.
#[derive(Debug, Clone, Copy)]
pub enum CardLocation<'a> {
    /// The subscription's page, which shows every finding.
    Page,
    /// The workspace, which only has room for the findings of the chosen or largest group.
    Workspace { chosen: Option<&'a FailureGroup> },
}

/// A card with one line for each group of failures, followed by the slots for its findings.
pub struct CauseCard<'a> {
    pub context: &'a RequestContext,
    pub subscription: &'a Subscription,
    pub failures: &'a FailureGroups,
    /// The list of failures, which each line narrows to its group.
    pub list: &'a ListAddress,
    pub location: CardLocation<'a>,
}

impl ToHtml for CauseCard<'_> {
    fn append_html_to(&self, output: &mut Output) {
        let groups = &self.failures.groups;
        let open_count = match self.location {
            CardLocation::Page => groups.len().min(MAX_EXPANDED_GROUPS),
            CardLocation::Workspace { .. } => groups.len(),
        };
        let (open, folded) = groups.split_at(open_count);

        output.push(html! { @if !groups.is_empty() {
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
        } });
    }
}

impl CauseCard<'_> {
    fn lines(&self, groups: &[CountedGroup]) -> Html {
        html! { ol { @for counted in groups { (self.line(counted)) (self.slots(&counted.group)) } } }
    }

    /// Renders the slots for findings that follow a group's line. An unwanted slot is hidden
    /// instead of left out, because `findings.js` would otherwise show the group's finding in the
    /// slot of the whole cause.
    fn slots(&self, group: &FailureGroup) -> Html {
        let cause = group.cause;
        let focus = match self.location {
            CardLocation::Page => None,
            CardLocation::Workspace { chosen } => chosen.or(self.failures.largest()),
        };
        let hides_group = focus.is_some_and(|focus| !includes(focus, group));
        let hides_cause = focus.is_some_and(|focus| focus.cause != cause);

        // Without a label, a finding about the whole cause would seem to explain only the error on
        // the line above.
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
        matches!(self.location, CardLocation::Workspace { chosen: Some(chosen) } if includes(chosen, group))
    }

    fn line(&self, counted: &CountedGroup) -> Html {
        let group = &counted.group;
        let cause = group.cause;
        let more = if self.failures.is_partial { "+" } else { "" };
        let count = format!("{}{more}", grouped(counted.count as i64));
        let address = self.list.with(Param::Cause, &group.to_string());

        let text = self.failures.text(counted);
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

/// Whether `selection` is either this group, or the whole cause to which the group belongs.
fn includes(selection: &FailureGroup, group: &FailureGroup) -> bool {
    selection == group || *selection == FailureGroup::from(group.cause)
}

/// A hidden link to the findings. `findings.js` loads it, and fills the elements that have
/// `data-finding-of`.
pub fn findings_link(subscription: &SubscriptionId) -> Html {
    let path = format!("/subscriptions/{subscription}/findings");
    html! {
        a id="findings-from" href=(path) hidden {}
        noscript { p.advice { a.link href=(path) { "What do the failed events have in common?" } } }
    }
}
