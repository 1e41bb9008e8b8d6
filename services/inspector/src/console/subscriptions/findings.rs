//! A page with a subscription's *findings*, which say what its failing events have in common
//! (docs/design/search-and-reports.md#findings). On other pages, `findings.js` loads this page and
//! shows each finding beside the failures that it explains.

use crate::events::search::search_for;
use crate::http::error::Error;
use crate::http::{RequestContext, Response};
use crate::push::api::subscriptions::find;
use crate::state::CachedFinding;
use crate::ui::icons::{icon, styled_icon};
use crate::ui::layout::detail;
use crate::ui::list_address::{ListAddress, Param, Tab};
use crate::ui::wording::prose;
use hooks_inspector_api::push::Subscription;
use maud::{Html, html};

pub(crate) async fn show(context: RequestContext) -> Result<Response, Error> {
    let subscription = find(&context).await?;
    let findings = crate::findings::of(&context.state, &subscription).await?;

    let title = format!(
        "What the failures of {} have in common",
        subscription.settings.name
    );
    let content = html! {
        @for finding in &findings { (render(&subscription, finding)) }
        @if findings.is_empty() { div.card { p {
            "Nothing sets them apart from the delivered events clearly enough. That takes at least \
             eight failures with deliveries between them."
        } } }
    };

    let path = format!("/subscriptions/{}", subscription.id);
    let back = (subscription.settings.name.as_str(), path.as_str());
    Ok(detail(&context, back, &title, content))
}

fn render(subscription: &Subscription, cached: &CachedFinding) -> Html {
    let finding = &cached.finding;
    let group = cached.group.as_ref().map(ToString::to_string);

    // If no search can express the finding, link to its group of failures, which is the closest
    // match that the list can filter by.
    let cause = match (&finding.search, &group) {
        (None, Some(group)) => group,
        _ => &finding.cause,
    };
    let list = ListAddress::of_subscription(&subscription.id)
        .with_tab(Tab::Failures)
        .with(Param::Cause, cause)
        .with_optional(Param::Search, finding.search.as_deref());
    let link_text = if finding.search.is_some() {
        "Show these events"
    } else {
        "Show the failures"
    };

    let sequences: Vec<String> = finding.sequences.iter().map(i64::to_string).collect();
    let line_search = finding.field.as_ref().zip(finding.value.as_ref());
    let line_search = line_search.and_then(|(field, value)| search_for(field, value));

    html! {
        div.finding data-cause=(finding.cause) data-group=[group] data-source=(subscription.source)
            data-sequences=(sequences.join(" ")) data-search=[&finding.search]
            data-field=[&finding.field] data-line-search=[line_search] data-note=(note(cached))
        {
            (icon("pattern"))
            p { strong { (prose(&finding.message)) } }
            div {
                p { (prose(&finding.comparison)) }
                a.link href=(list.path()) { (link_text) (styled_icon("arrow", "small")) }
            }
        }
    }
}

/// The note beside the finding's field in an event's payload, such as "Same in all 12 failed
/// events".
fn note(cached: &CachedFinding) -> String {
    let finding = &cached.finding;
    let likeness = if finding.value.is_some() {
        "Same"
    } else {
        "Alike"
    };
    let count = finding.sequences.len() as i64;

    if count == finding.examined {
        format!("{likeness} in all {count} failed events")
    } else {
        let at_least = if cached.has_more_events {
            "at least "
        } else {
            ""
        };
        format!(
            "{likeness} in {at_least}{count} of {} failed events",
            finding.examined
        )
    }
}
