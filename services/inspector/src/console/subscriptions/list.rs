//! The list of subscriptions, and the actions on a subscription: pause, resume, test, rotate its
//! secret and delete.

use super::alerts;
use crate::console::parts::outcome::{full_text, response_preview};
use crate::console::parts::problem_view;
use crate::console::parts::source_wiring::{
    self, PageNumber, SUBSCRIPTION_COLUMNS, Wiring, WiringDetail,
};
use crate::console::parts::status_list::StatusRow;
use crate::http::error::Error;
use crate::http::{Pairs, RequestContext, Response, encode};
use crate::problems::Problems;
use crate::push::api::subscriptions::{
    ensure_visible, find, find_test, notes, parse_reason, rotate as rotate_secret, secret_advice,
};
use crate::push::{subscriptions, test_requests};
use crate::sources::api::sources::select;
use crate::ui::fields::{button, copyable};
use crate::ui::icons::icon;
use crate::ui::layout::{detail, page_with, sentence, status_line};
use crate::ui::links::{SUBSCRIPTIONS, new_subscription_path};
use crate::ui::period;
use crate::ui::wording::status_text;
use crate::ui::wording::{Tone, prose, took};
use hooks_core::{ExposeSecret as _, Secret};
use hooks_inspector_api::overview::Period;
use hooks_inspector_api::problems::ProblemQuery;
use hooks_inspector_api::push::{
    REDIRECT_ADVICE, Subscription, SubscriptionTest, TestResult, TestState,
};
use hooks_inspector_api::sources::Source;
use maud::{Html, html};

/// Lists subscriptions. `?alerts` shows administrators a form instead.
pub(crate) async fn list(context: RequestContext) -> Result<Response, Error> {
    if context.caller.is_admin() && context.query.raw("alerts").is_some() {
        return Ok(alerts::page(&context, &Pairs::default(), None));
    }

    let source = context.query.text("source")?;
    let page = PageNumber::of(&context)?;
    let period = period::chosen(&context, Period::Day);

    let query = ProblemQuery {
        source: source.clone(),
        subscription: None,
    };
    let source = source.as_deref();
    let sources = select(&context, source).await?;
    let problems = Problems::read(&context, &sources, Some(&query)).await?;
    let rows = StatusRow::read_page(&context, &problems, source, page.positions()).await?;
    if rows.is_empty() && !page.is_first() {
        return Err(Error::NotFound("page"));
    }

    let total = rows.first().map_or(0, |row| row.subscription.total);
    let shown = group_by_source(&context, &sources, rows, period).await?;

    let list = html! {
        @for wiring in &shown {
            @let problem = problems.of_source(&wiring.source.name).next();
            (wiring.render(&context, problem, &wiring.subscriptions(&context)))
        }
        p.foot { (page.summary(&context, total, "subscription")) }
    };
    let content = html! {
        (problem_view::attention_list(&context, problems.of_relay()))
        @if let Some(source) = source {
            p {
                "Subscriptions of " strong { (source) } ". " a href="/subscriptions" { "Show all" }
            }
        }
        @if total > 0 { (source_wiring::card(SUBSCRIPTION_COLUMNS, list)) } @else { div.card { p {
            "No subscriptions yet. A subscription sends a source's events to a URL, with retries."
            @if !context.caller.is_admin() { " Ask an administrator for one." }
        } } }
    };

    let filter = source.map(|name| format!("&source={}", encode(name)));
    let new_path = source.map_or("/subscriptions/new".to_owned(), new_subscription_path);
    let actions = html! {
        (period::links(SUBSCRIPTIONS.1, &filter.unwrap_or_default(), period))
        @if context.caller.is_admin() {
            a.button.primary href=(new_path) { (icon("plus")) "New subscription" }
        }
    };
    Ok(page_with(&context, SUBSCRIPTIONS.0, actions, content))
}

/// Groups the rows by source, into one [`Wiring`] (a source with its subscriptions) each. Sources
/// appear in the order of their first row.
async fn group_by_source<'a>(
    context: &RequestContext,
    sources: &'a [Source],
    rows: Vec<StatusRow>,
    period: Period,
) -> Result<Vec<Wiring<'a>>, Error> {
    let first_row = |name: &str| rows.iter().position(|row| row.subscription.source == name);
    let mut listed = Vec::from_iter(sources);
    listed.retain(|source| first_row(&source.name).is_some());
    listed.sort_by_key(|source| first_row(&source.name));

    let mut wirings = Wiring::read_all(context, &listed, period, WiringDetail::Full).await?;
    for row in rows {
        let name = &row.subscription.source;
        let wiring = wirings
            .iter_mut()
            .find(|wiring| wiring.source.name == *name);
        if let Some(wiring) = wiring {
            wiring.add_subscription(context, row).await?;
        }
    }
    Ok(wirings)
}

/// Shows a rotated signing secret, which is stored encrypted and never shown again.
fn secret_page(context: &RequestContext, subscription: &Subscription, secret: &Secret) -> Response {
    let notes = notes(context, subscription);
    let secret_advice = secret_advice(context, subscription);
    let path = format!("/subscriptions/{}", subscription.id);

    let content = html! {
        div.card {
            @if let Some(advice) = secret_advice {
                h2 { "Signing secret (optional)" }
                p { (advice) " It is shown only once." }
            } @else {
                h2 { "Signing secret" }
                p { "Copy it to the service that receives the events. It is shown only once." }
            }
            div.command { (copyable("secret", secret.expose_secret())) }
            @for note in notes { p.quiet { (sentence(&note)) } }
        }
        div.buttons { a.button.primary href=(path) { "View subscription" } }
    };

    detail(context, SUBSCRIPTIONS, &subscription.settings.name, content)
}

/// Redirects to the subscription's page. `done` selects the success message.
fn back(context: &RequestContext, done: &str) -> Response {
    Response::see_other(format!(
        "/subscriptions/{}?done={done}",
        encode(context.param("id"))
    ))
}

pub(crate) async fn pause(context: RequestContext) -> Result<Response, Error> {
    ensure_visible(&context).await?;
    let form = context.form()?;
    let reason = parse_reason(form.get("reason"))?;

    let db = context.connection().await?;
    subscriptions::pause(&db, &context.actor(), &context.id(), reason.as_deref()).await?;
    Ok(back(&context, "paused"))
}

pub(crate) async fn resume(context: RequestContext) -> Result<Response, Error> {
    ensure_visible(&context).await?;

    let db = context.connection().await?;
    subscriptions::resume(&db, &context.actor(), &context.id()).await?;
    Ok(back(&context, "resumed"))
}

pub(crate) async fn test(context: RequestContext) -> Result<Response, Error> {
    ensure_visible(&context).await?;

    let db = context.connection().await?;
    let test = test_requests::request(&db, &context.actor(), &context.id()).await?;

    let id = encode(context.param("id"));
    Ok(Response::see_other(format!(
        "/subscriptions/{id}/tests/{test}"
    )))
}

fn test_tone(test: &SubscriptionTest) -> Tone {
    match test.state {
        TestState::Pending | TestState::Sending => Tone::Busy,
        TestState::Finished if test.status.is_some() && test.error.is_none() => Tone::Good,
        TestState::Finished | TestState::Expired => Tone::Bad,
    }
}

fn test_message(test: &SubscriptionTest) -> Html {
    let error = test.error.as_deref().unwrap_or_default();

    match (test.state, test.status) {
        (TestState::Pending, _) => sentence("Waiting for a push-worker."),
        (TestState::Sending, _) => sentence("Sending."),
        (TestState::Expired, _) => {
            sentence("No push-worker sent the test. Check that one is running.")
        }
        (TestState::Finished, None) => sentence(error),
        (TestState::Finished, Some(300..400)) if test.error.is_some() => sentence(error),
        (TestState::Finished, Some(status)) => sentence(&format!(
            "The receiver responded with {} in {}.",
            status_text(status),
            took(test.duration_ms.unwrap_or_default())
        )),
    }
}

pub(crate) async fn show_test(context: RequestContext) -> Result<Response, Error> {
    let subscription = find(&context).await?;
    let TestResult { test, note, advice } = find_test(&context, &subscription).await?;

    let tone = test_tone(&test);
    let refresh_seconds = if tone == Tone::Busy { 1 } else { 15 };
    let is_redirect = tone == Tone::Bad && matches!(test.status, Some(300..400));
    let words = html! {
        strong { (test_message(&test)) }
        @for text in note.iter().chain(&advice) { " " (prose(text)) }
        @if is_redirect && context.caller.is_admin() { " " (prose(REDIRECT_ADVICE)) }
    };
    let test_path = format!("/subscriptions/{}/test", subscription.id);
    let repeat_button = button(&context, &test_path, "Send another test", "");

    let content = html! {
        section id="result" data-fresh=(refresh_seconds) aria-label="Result" {
            ul.status-lines { (status_line(tone, words, repeat_button)) }
            @if let Some(response) = &test.response {
                @let preview = response_preview(test.status, &response.0);
                pre.small tabindex="0" { (preview) } (full_text(&response.0, &preview))
            }
            @if let Some(note) = test.body_note() { p.note { (note) } }
        }
        p.quiet {
            "A test is one request with the type hooks.test. It is not retried, and does not \
             affect other deliveries."
        }
        div.buttons {
            a.button href=(format!("/subscriptions/{}", subscription.id)) { "View subscription" }
        }
    };

    let title = format!("Test of {}", subscription.settings.name);
    Ok(detail(&context, SUBSCRIPTIONS, &title, content))
}

pub(crate) async fn rotate(context: RequestContext) -> Result<Response, Error> {
    ensure_visible(&context).await?;
    let ends_now = context.form()?.get("previous") == Some("now");
    let overlap_seconds = ends_now.then_some(0);

    let (subscription, secret) = rotate_secret(&context, None, overlap_seconds).await?;
    Ok(secret_page(&context, &subscription, &secret))
}

pub(crate) async fn delete(context: RequestContext) -> Result<Response, Error> {
    ensure_visible(&context).await?;

    let db = context.connection().await?;
    subscriptions::delete(&db, &context.actor(), &context.id()).await?;
    Ok(Response::see_other("/subscriptions?done=deleted"))
}
