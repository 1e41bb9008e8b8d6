//! The lists of sources and of listeners.

use super::rejected::rejected_today;
use super::status::{last_event, provider};
use super::{add_source, status as source_status};
use crate::console::parts::problem_view;
use crate::http::error::Error;
use crate::http::{RequestContext, Response, encode};
use crate::problems::Problems;
use crate::sources::api::sources::{visible, visible_listeners};
use crate::ui::layout::page_with;
use crate::ui::links::SOURCES;
use crate::ui::list_address::ListAddress;
use crate::ui::phrases::counted;
use crate::ui::words::{Tone, grouped, status, time_ago};
use hooks_inspector_api::overview::Rejections;
use hooks_inspector_api::problems::ProblemKind;
use hooks_inspector_api::sources::{Listener, Source};
use maud::{Markup, html};

pub async fn list(context: RequestContext) -> Result<Response, Error> {
    if context.caller.is_admin() && context.query.raw("new").is_some() {
        return Ok(add_source::page(&context));
    }

    let sources = visible(&context).await?;
    let problems = Problems::read(&context, &sources, None).await?;
    let rejected = rejected_today(&context).await?;
    let listeners = visible_listeners(&context, None).await?;

    let unknown_sources = problems
        .of_relay()
        .find(|problem| problem.kind == ProblemKind::UnknownSources);

    let is_admin = context.caller.is_admin();
    let add_button =
        html! { @if is_admin { a.button.primary href="/sources?new" { "Add a source" } } };
    let content = html! {
        (problem_view::attention_list(&context, &problems.all))
        div.card.scroll { table.records {
            thead { tr {
                th { "Source" } th { "Provider" } th { "Status" } th { "Last event" }
                th.num { "Last hour" }
                @if is_admin { th.num { "Rejected (24 h)" } }
                th.num { "Subscriptions" }
            } }
            tbody {
                @for source in &sources { tr {
                    td.lead {
                        a href=(format!("/sources/{}", encode(&source.name))) { (source.name) }
                    }
                    td { (provider(source)) }
                    td { (source_status::short(source, &problems)) }
                    td data-l="last event" { (last_event(source)) }
                    td.num data-l="last hour" { (source.last_hour.map_or("–".to_owned(), grouped)) }
                    @if is_admin {
                        td.num data-l="rejected" { (rejected_count(&rejected, &source.name)) }
                    }
                    td.num data-l="subscriptions" { (source.push_subscriptions) }
                } }
                @if sources.is_empty() { tr {
                    td.none colspan="7" {
                        @if is_admin {
                            "No sources yet. A source receives the webhooks of one provider. "
                            (add_button)
                        }
                        @else { "You do not have access to any source yet. Ask an administrator." }
                    }
                } }
            }
        } }
        @if let Some(problem) = unknown_sources { p.hint { (problem_view::text(problem)) } }
        h2 id="listeners" { "Listeners" }
        p.quiet { "Programs that receive events now, such as " code { "hooksctl forward" } "." }
        (listener_table(&listeners, &sources, None))
    };
    Ok(page_with(&context, SOURCES.0, add_button, content))
}

fn rejected_count(rejected: &[Rejections], source: &str) -> Markup {
    html! { @match rejected.iter().find(|recent| recent.source == source) {
        Some(recent) => a href=(ListAddress::of_source(source).at("/rejected")) {
            (status(Tone::Warning, grouped(recent.requests)))
            @if let Some(note) = recent.note() { " " small { (note) } }
        },
        None => "0",
    } }
}

/// Redirects to the list of listeners, which is part of the page of sources.
pub async fn listeners(_: RequestContext) -> Result<Response, Error> {
    Ok(Response::see_other("/sources#listeners"))
}

/// The listeners of one source, or of all with their sources.
pub(super) fn listener_table(
    listeners: &[Listener],
    sources: &[Source],
    source: Option<&str>,
) -> Markup {
    let example = source
        .or(sources.first().map(|source| source.name.as_str()))
        .unwrap_or("SOURCE");

    html! { div.card.scroll { table.records {
        thead { tr {
            th { "Name" }
            @if source.is_none() { th { "Source" } }
            th { "Status" } th { "Owner" } th { "Connected" } th { "Last event" } th { "Last seen" }
        } }
        tbody {
            @for listener in listeners { tr {
                td.lead { (listener.token_name.as_deref().unwrap_or("Deleted token")) }
                @if source.is_none() {
                    td {
                        a href=(format!("/sources/{}", encode(&listener.source))) {
                            (listener.source)
                        }
                    }
                }
                td {
                    @if listener.behind > 0 {
                        @let events = counted(listener.behind, "event");
                        (status(Tone::Busy, format!("{events} behind")))
                    } @else {
                        (status(Tone::Good, "Up to date"))
                    }
                }
                td data-l="owner" { (listener.owner_email.as_deref().unwrap_or("No owner")) }
                td data-l="connected" { (time_ago(listener.since.0)) }
                td data-l="last event" { (listener.source) "/" (listener.cursor) }
                td data-l="last seen" { (time_ago(listener.seen_at.0)) }
            } }
            @if listeners.is_empty() { tr { td.none colspan="7" {
                "Nobody is connected. To get events on your computer, run "
                code { "hooksctl forward " (example) " --to http://localhost:3000/webhooks" } "."
            } } }
        }
    } } }
}
