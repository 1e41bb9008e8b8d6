//! One event: who received it and who did not, what happened when, and its payload.

use super::detail_data::{EventData, MAX_BODY_BYTES};
use super::event_tab::EventTab;
use super::pane::{Pane, SurroundingList};
use super::payload::Payload;
use super::timeline::{Timeline, recording_offer};
use super::{forwarder, payload, replay, result};
use crate::console::deliveries::delivery;
use crate::console::parts::facts::readable_fact;
use crate::event_log::store::events::ListPosition;
use crate::event_log::titles::Title;
use crate::events::api::find;
use crate::http::error::Error;
use crate::http::{RequestContext, Response, encode};
use crate::ui::confirm;
use crate::ui::fields::{copy_icon, copyable};
use crate::ui::icons::{icon, styled_icon};
use crate::ui::links::{event_path, with_query};
use crate::ui::list_address::ListAddress;
use crate::ui::wording::{date_and_age, date_and_age_or, recent_time, sentence_case};
use hooks_core::config::SYSTEM_SOURCE;
use hooks_filter::BodyFormat;
use maud::{Html, html};

pub(crate) async fn show(context: RequestContext) -> Result<Response, Error> {
    let data = match EventData::read(&context).await {
        Err(Error::EventErased {
            source_name,
            sequence,
        }) => {
            return super::erased::show(&context, &source_name, sequence).await;
        }
        data => data?,
    };

    let event = &data.event;
    let title = Title::of(&context.state.schemes, event);
    let here = event_path(&event.source, event.sequence, "");
    let tab = EventTab::chosen(&context);

    // The payload never changes, so a background refresh doesn't read it again.
    let mut payload = None;
    if tab == EventTab::Payload && !context.incoming.is_background() {
        payload = Some(Payload::read(&context, &data).await?);
    }

    let surrounding = SurroundingList::read(&context, ListPosition::of_event(event)).await?;

    let content = html! {
        section id="result" data-fresh=(data.refresh_seconds()) aria-label="Result" {
            (result::show(&context, &data))
        }
        div.event-bar {
            (tabs(&context, &data, tab))
            @if tab == EventTab::Headers { (copy_icon("body", "Copy the headers")) }
            @if let Some(payload) = &payload { (payload.controls()) }
        }
        @match tab {
            EventTab::Payload => (payload_tab(&context, &data, payload.as_ref())),
            EventTab::Deliveries => (deliveries_tab(&context, &data)),
            EventTab::Headers => (headers_tab(&context, &data)),
        }
    };

    let pane = Pane {
        buttons: html! {
            (forwarder::button(&context, &data, &here)) (replay::link(&context, &here))
        },
        menu: menu(&context, &data, &here),
        facts: about(&context, &data, &title),
        title: title.name,
        content,
    };
    Ok(pane.page(&context, surrounding))
}

fn tabs(context: &RequestContext, data: &EventData, current: EventTab) -> Html {
    let link = |tab: EventTab, key: &str, name: Html| {
        let aria_current = (tab == current).then_some("page");
        html! { a href=(tab.path(context, data)) data-key=(key) aria-current=[aria_current] { (name) } }
    };
    let count = data.deliveries.len();

    html! { nav.tabs aria-label="Parts of the event" {
        (link(EventTab::Payload, "1", html! { "Payload" }))
        (link(EventTab::Deliveries, "2", html! { "Deliveries" @if count > 0 { " " span.count { (count) } } }))
        (link(EventTab::Headers, "3", html! { "Headers" }))
    } }
}

fn menu(context: &RequestContext, data: &EventData, here: &str) -> Html {
    let list = ListAddress::of(&context.query);
    let curl = with_query(here, list.query().with("view", Some("curl")));

    html! {
        a href={ (here) "/compare" } { (icon("compare")) "Compare with previous" }
        a href=(curl) { (icon("terminal")) "Show as curl" }
        @if data.body_bytes > 0 && context.may_read_bodies(&data.event.source) {
            a href={ (here) "/body" } { (icon("download")) "Download" }
        }
        @if context.caller.is_admin() {
            hr;
            (confirm::link(&format!("{here}/erase"), html! { (icon("trash")) "Erase" }, "bad"))
        }
    }
}

/// The payload, and on wide screens a short timeline beside it.
fn payload_tab(context: &RequestContext, data: &EventData, payload: Option<&Payload<'_>>) -> Html {
    html! {
        div.panes {
            @if let Some(payload) = payload { (payload.panel()) }
            section.brief id="brief" data-fresh=(data.refresh_seconds()) {
                h3 { "Timeline" }
                (Timeline::of_event(data).brief(&EventTab::Deliveries.path(context, data)))
            }
        }
        @if let Some(payload) = payload { (payload.foot()) }
    }
}

fn deliveries_tab(context: &RequestContext, data: &EventData) -> Html {
    html! { div.panel tabindex="0" role="group" aria-label="Deliveries" {
        div id="timeline" data-fresh=(data.refresh_seconds()) { (Timeline::of_event(data).full()) }
        (result::exclusions(data))
        (recording_offer(context, data))
        @for detail in &data.deliveries { (delivery::facts(detail)) }
    } }
}

fn headers_tab(context: &RequestContext, data: &EventData) -> Html {
    let event = &data.event;
    let target = context
        .state
        .schemes
        .shown_target(&event.source, &event.target);

    html! {
        div.panel tabindex="0" role="group" aria-label="Headers" {
            (payload::headers(context, event))
            h3 { "Details" }
            (facts(context, data))
        }
        p.foot { code.cut { (event.method) " " (target) } }
    }
}

/// The line below the title: what the event is about, when it arrived, and how it was verified.
fn about(context: &RequestContext, data: &EventData, title: &Title) -> Html {
    let event = &data.event;
    let scheme = context.state.schemes.get(&event.source);

    html! {
        @for fact in &title.facts { li { (readable_fact(fact)) } }
        li {
            a href=(event_path(&event.source, event.sequence, "")) {
                (event.source) "/" (event.sequence)
            }
        }
        li { (recent_time(event.received_at)) }
        @match scheme {
            _ if context.state.is_published(&event.source) => li { "Published by your application" },
            Some(scheme) => li title=(scheme.title()) {
                (styled_icon("shield", "good"))
                @if scheme.body_protected { "Signature verified" } @else { "Verified" }
            },
            None if event.source == SYSTEM_SOURCE => li { "Sent by the relay itself" },
            None => li { "Source no longer configured" },
        }
    }
}

fn facts(context: &RequestContext, data: &EventData) -> Html {
    let event = &data.event;
    let schemes = &context.state.schemes;
    let target = schemes.shown_target(&event.source, &event.target);
    let request = format!("{} {target}", event.method);

    html! { dl.facts {
        dt { "Event id" } dd { (copyable("event-id", &event.event_id)) }
        dt { "Provider's id" } dd { (copyable("provider-id", event.provider_or_event_id())) }
        dt { "Request" } dd { (copyable("request", &request)) }
        dt { "SHA-256" } dd { (copyable("sha256", &hex::encode(&event.body_sha256))) }
        dt { "Provider's time" } dd { (date_and_age_or(event.provider_timestamp, "none given")) }
        dt { "Source" }
        dd { a href=(format!("/sources/{}", encode(&event.source))) { (event.source) } }
        @if let Some(scheme) = schemes.get(&event.source)
            && !context.state.is_published(&event.source)
        {
            dt { "Verification" }
            dd {
                div { (scheme.title()) }
                @for what in &scheme.checks { div { (sentence_case(what)) } }
                @if !scheme.body_protected { div.quiet { "No signature covers the body." } }
                @if !scheme.time_protected {
                    div.quiet { "The time is not signed. An old request could be sent again." }
                }
            }
        }
        @if !data.duplicates.redelivered_at.is_empty() {
            dt { "Redelivered" }
            dd { @for at in &data.duplicates.redelivered_at { div { (date_and_age(*at)) } } }
        }
        @if hooks_core::event::header(&event.headers, "X-Hooks-Recovered").is_some() {
            dt { "Recovered" }
            dd {
                "The provider could not deliver this event. Ingest fetched it from the provider's \
                 API and signed it."
            }
        } @else if !event.has_raw_headers {
            dt { "Headers" } dd { "Order and spelling may differ from the original request." }
        }
    } }
}

/// Serves the body as a download. With `inline`, serves an image for display in the page.
pub(crate) async fn raw(context: RequestContext) -> Result<Response, Error> {
    if !context.query.flag("inline") {
        return crate::events::api::body(context).await;
    }

    let (event, _) = find(&context, MAX_BODY_BYTES).await?;
    context.check_reads_bodies(&event.source)?;
    let media_type = BodyFormat::from_headers(&event.headers).media_type();
    if !crate::ui::body::is_image(&media_type) {
        return crate::events::api::body(context).await;
    }

    Ok(Response::new(200, &media_type, event.body)
        .with_header("Content-Security-Policy", "default-src 'none'; sandbox"))
}
