//! The page after creating a subscription. It shows the signing secret, and offers a test with a
//! real event. The secret can't be shown again, so the test runs without leaving or reloading the
//! page.

mod request;
pub mod test_delivery;
mod verification;

use super::{alerts, new_subscription};
use crate::console::parts::facts::FactColumns;
use crate::console::parts::guide::test_command;
use crate::event_log::titles::PreviewRow;
use crate::http::error::Error;
use crate::http::{Pairs, RequestContext, Response};
use crate::push::api::subscriptions::{listed_url, try_new};
use crate::push::filter::{DEFAULT_EVENTS, FilterDryRun, try_filter};
use crate::push::ordering::PREVIEW_TIME;
use crate::ui::icons::icon;
use crate::ui::layout::{csrf, saved_warnings};
use crate::ui::list_address::{ListAddress, Param, Tab};
use crate::ui::task::{TaskPage, command, heading, section};
use crate::ui::wording::counted;
use crate::ui::wording::{prose, without_scheme};
use hooks_core::Secret;
use hooks_filter::Filter;
use hooks_inspector_api::push::{ScriptResult, Subscription};
use hooks_inspector_api::shell::{can_quote, quoted};
use hooks_inspector_api::sources::UnsentEvents;
use maud::{Html, html};
use serde_json::json;
use tokio::time::timeout;
use verification::VerificationAdvice;

/// The maximum number of events that the test offers. `subscription.css` has one selector for each,
/// so change both together.
const MAX_PICKS: usize = 3;

/// An event that can be delivered as a test.
struct TestCandidate {
    row: PreviewRow,
    /// The request that the handler would get, unless the event is too large.
    request: Option<ScriptResult>,
}

pub(crate) async fn create(context: RequestContext) -> Result<Response, Error> {
    let form = context.form()?;
    if context.query.raw("alerts").is_some() {
        return alerts::create(&context, &form).await;
    }

    let source = form.get("source").unwrap_or_default();
    let unsent = new_subscription::unsent(&context, source).await?;

    match new_subscription::create(&context, &form).await {
        Ok((subscription, secret)) => {
            Ok(page(&context, &subscription, &secret, &form, unsent).await)
        }
        Err(error) if error.is_client_error() => {
            new_subscription::page(&context, &form, Some(error)).await
        }
        Err(error) => Err(error),
    }
}

/// Renders the page. This never fails or waits for long, because the user would lose the secret.
async fn page(
    context: &RequestContext,
    subscription: &Subscription,
    secret: &Secret,
    form: &Pairs,
    unsent: Option<UnsentEvents>,
) -> Response {
    let ((_, warnings), (dry_run, picks)) = tokio::join!(
        try_new(context, subscription),
        find_picks(context, subscription, secret)
    );
    let verification = VerificationAdvice::of(context, subscription);
    let sends_stored_events = form.get("start").is_some_and(|start| start != "latest");
    let picks = if sends_stored_events { &[] } else { &picks[..] };

    let lead = html! {
        @if sends_stored_events { "Stored and new" } @else { "New" }
        " events from " b { (subscription.source) } " now go to "
        b { (without_scheme(&listed_url(subscription))) } "."
    };
    let list = ListAddress::of_subscription(&subscription.id);
    let work = html! {
        (heading("Subscription created", lead))
        (saved_warnings(&warnings))
        @if let Some(dry_run) = &dry_run { (filter_warning(dry_run)) }
        @if let Some(unsent) = unsent && !sends_stored_events {
            (skipped_events(&subscription.source, unsent))
        }
        (verification.top_section(secret))
        @if !picks.is_empty() { (test(context, subscription, picks)) }
        @else if !sends_stored_events { (no_test(context, subscription, form)) }
        (verification.optional_secret(secret))
        div.buttons {
            a.button.primary.large id="watch" href=(list.path()) {
                "Watch events arrive"
            }
            a.button.plain.large href={ "/subscriptions/" (subscription.id) "/settings" } {
                "Edit settings"
            }
        }
    };

    let requests = html! { @if picks.is_empty() {
        div.card { div.empty { p {
            "Each request has the event’s body and headers as they arrived, and the relay’s own "
            code { "X-Hooks-…" } " headers."
        } } }
    } @else {
        div.requests { @for pick in picks {
            (request::card(context, subscription, pick.request.as_ref(), secret))
        } }
    } };
    let effect = html! {
        (section("What your handler receives", requests))
        div id=(test_delivery::RESPONSE_ID) {}
    };

    let page = TaskPage {
        title: "Subscription created",
        work,
        effect_label: "The test",
        effect,
    };
    page.respond(context)
}

/// Dry-runs the filter, and picks a few matching events for the test. Anything that fails or takes
/// too long is left out.
async fn find_picks(
    context: &RequestContext,
    subscription: &Subscription,
    secret: &Secret,
) -> (Option<FilterDryRun>, Vec<TestCandidate>) {
    let setting = subscription.settings.r#where.clone().unwrap_or(json!({}));
    let Ok(filter) = Filter::try_from(&setting) else {
        return (None, Vec::new());
    };
    let scan = try_filter(context, &subscription.source, filter, DEFAULT_EVENTS);
    let Ok(Ok(dry_run)) = timeout(PREVIEW_TIME, scan).await else {
        return (None, Vec::new());
    };

    let mut picks = Vec::new();
    let build_all = async {
        for row in rows_of_varied_types(&dry_run.rows) {
            let request = request::build(context, subscription, row.event.sequence, secret).await;
            if let Ok(request) = request {
                picks.push(TestCandidate { row, request });
            }
        }
    };
    let _ = timeout(PREVIEW_TIME, build_all).await;
    (Some(dry_run), picks)
}

/// Picks up to [`MAX_PICKS`] of the newest rows, preferring different event types.
fn rows_of_varied_types(rows: &[PreviewRow]) -> Vec<PreviewRow> {
    let is_first_of_its_type = |index: usize| {
        let name = &rows[index].title.name;
        !rows[..index]
            .iter()
            .any(|earlier| earlier.title.name == *name)
    };

    let mut order: Vec<usize> = (0..rows.len()).collect();
    order.sort_by_key(|index| !is_first_of_its_type(*index));
    order.truncate(MAX_PICKS);
    order.into_iter().map(|index| rows[index].clone()).collect()
}

/// Offers the stored events that a source's first subscription has skipped. The replay leaves out
/// events with a delivery, such as that of the test, and opens in another tab to keep the secret.
fn skipped_events(source: &str, unsent: UnsentEvents) -> Html {
    let mut list = ListAddress::of_source(source);
    if let Some(tab) = Tab::WithoutDeliveries.value() {
        list = list.with(Param::Tab, tab);
    }

    html! { p.note.wait {
        (unsent.describe(source)) " "
        a href=(list.at("/events/replay")) target="_blank" { "Send the stored events…" }
    } }
}

fn filter_warning(dry_run: &FilterDryRun) -> Html {
    let preview = &dry_run.preview;
    let matches_nothing = preview.checked > 0 && preview.matching == 0;

    html! { @if matches_nothing || preview.hint.is_some() { p.note.wait role="alert" {
        @if matches_nothing {
            "The filter matches none of the newest " (counted(preview.checked, "event")) ". "
        }
        @if let Some(hint) = &preview.hint { (prose(hint)) }
    } } }
}

/// The form that replays an event as a test. Without JavaScript, its result opens in another tab.
fn test(context: &RequestContext, subscription: &Subscription, picks: &[TestCandidate]) -> Html {
    html! { section.block.card {
        span.tile.large { (icon("send")) }
        div {
            h2 { "Test it with a real event" }
            p { "Your handler will act on it, so choose one that is safe to repeat." }
            form id="test-delivery" method="post" action={ "/subscriptions/" (subscription.id) "/test-delivery" } target="_blank" {
                (csrf(&context.caller))
                fieldset.picks {
                    legend.sr { "Event to deliver" }
                    @for (index, TestCandidate { row, .. }) in picks.iter().enumerate() { label {
                        @let FactColumns { about, amount } = FactColumns::of(&row.title.facts);
                        input type="radio" name="sequence" value=(row.event.sequence) checked[index == 0];
                        b.cut { (row.title.name) } " "
                        span.quiet.cut {
                            @if about.is_empty() { (row.event.source) "/" (row.event.sequence) }
                            @else { (about) }
                        }
                        (amount)
                    } }
                }
            }
            div.test-delivery aria-live="polite" {
                button.primary.large id="deliver" form="test-delivery" data-into=(test_delivery::PART_IDS) {
                    (icon("send")) "Deliver this event"
                }
                div id=(test_delivery::RESULT_ID) {}
            }
        }
    } }
}

fn no_test(context: &RequestContext, subscription: &Subscription, form: &Pairs) -> Html {
    let sample = sample_command(context, &subscription.source, form);

    html! { section.block.card {
        span.tile.large { (icon("send")) }
        div {
            h2 { "Test it with the next event" }
            p {
                "No stored event matches, so there is none to repeat. Choose “Watch events arrive” \
                 below, and let the provider send one"
                @if sample.is_some() { ", or send a sample yourself:" } @else { "." }
            }
            @if let Some(sample) = &sample { (command("send", sample)) }
        }
    } }
}

/// The command that sends a sample event, which is offered only in development. If event types are
/// ticked in the form, the sample has one of those types.
fn sample_command(context: &RequestContext, name: &str, form: &Pairs) -> Option<String> {
    context.state.dev.as_ref()?;
    let source = context.state.source(name)?;
    if source.is_published() {
        return Some(test_command(context, name));
    }
    if !hooks_verify::can_sign(&source.verifier) {
        return None;
    }

    let command = test_command(context, name);
    let ticked = form
        .all("type")
        .find(|kind| !kind.is_empty() && !kind.contains(['*', ',']) && can_quote(kind));
    Some(match ticked {
        Some(kind) => format!("{command} --type {}", quoted(kind)),
        None => command,
    })
}
