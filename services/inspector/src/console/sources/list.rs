//! Sources, with their listeners.

use super::rejected::SourceColumn;
use super::secret_form::{self, SecretOptions};
use super::status::previous_secret;
use super::{add_source, is_editable, recovery, rejected, removal, setup, status as source_status};
use crate::console::parts::guide;
use crate::console::parts::problem_view;
use crate::http::error::Error;
use crate::http::{RequestContext, Response, encode};
use crate::problems::Problems;
use crate::problems::store::rejections;
use crate::sources::api::sources::{last_runs, open_renewal, visible, visible_listeners};
use crate::sources::store::sources::CapturedSecret;
use crate::sources::{series, store};
use crate::ui::fields::{button, copyable};
use crate::ui::form_errors::FormErrors;
use crate::ui::layout::{detail_with, finding, page_with};
use crate::ui::links::SOURCES;
use crate::ui::period;
use crate::ui::phrases::counted;
use crate::ui::plot::{self, Unit};
use crate::ui::words::{Tone, date_and_age, grouped, status, time_ago};
use hooks_core::config::SYSTEM_SOURCE;
use hooks_inspector_api::overview::{Period, Rejections};
use hooks_inspector_api::problems::{Problem, ProblemKind};
use hooks_inspector_api::sources::{Listener, ManagedBy, Source, SourceDetail, SourceStatus};
use maud::{Markup, html};
use time::{Duration, OffsetDateTime};

/// The provider of a source whose verifier is not a preset.
const CUSTOM: &str = "Custom";

/// The name of the provider, if the verifier is a preset.
pub fn provider(source: &Source) -> &str {
    match source.verifier.as_deref() {
        Some("publish") => "Your application",
        Some(name) => hooks_verify::preset(name).map_or(CUSTOM, |preset| preset.title),
        None if source.name == SYSTEM_SOURCE => "hooks",
        None => "–",
    }
}

/// Rejected requests of the last day, by source. Only administrators may see them.
async fn rejected_today(context: &RequestContext) -> Result<Vec<Rejections>, Error> {
    if !context.caller.is_admin() {
        return Ok(Vec::new());
    }

    let day_ago = OffsetDateTime::now_utc() - Duration::DAY;
    Ok(rejections(&*context.connection().await?, day_ago).await?)
}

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

fn last_event(source: &Source) -> Markup {
    html! { @match source.last_received_at {
        Some(at) if source.last_sequence > 0 => {
            a href=(format!("/events/{}/{}", encode(&source.name), source.last_sequence)) {
                (source.name) "/" (source.last_sequence)
            }
            ", " (time_ago(at.0))
        },
        _ => span.quiet { "none yet" },
    } }
}

fn rejected_count(rejected: &[Rejections], source: &str) -> Markup {
    html! { @match rejected.iter().find(|recent| recent.source == source) {
        Some(recent) => a href=(format!("/rejected?source={}", encode(source))) {
            (status(Tone::Warning, grouped(recent.requests)))
            @if let Some(note) = recent.note() { " " small { (note) } }
        },
        None => "0",
    } }
}

/// Renders the page of one source. `subscriptions` is the section that lists its push
/// subscriptions.
pub async fn show(
    context: RequestContext,
    source: Source,
    problems: &Problems,
    subscriptions: Markup,
) -> Result<Response, Error> {
    let name = source.name.clone();
    let listeners = visible_listeners(&context, Some(&name)).await?;
    let rejections_today = rejected_today(&context)
        .await?
        .into_iter()
        .find(|recent| recent.source == name);

    let db = context.connection().await?;
    let captured = store::sources::captured_secret(&db, &name).await?;
    let handshake_until = store::sources::first_handshake_until(&db, &name).await?;
    let rejected = if context.caller.is_admin() {
        Some(store::rejected::causes(&db, Some(&name), None).await?)
    } else {
        None
    };

    let period = period::chosen(&context, Period::Day);
    let span = series::span(&db, "sequence", &[name.as_str()], period).await?;
    let rate = series::rate(&db, "sequence", &[name.as_str()], span).await?;

    let recovery = last_runs(&context, &db, &name).await?;
    let detail = SourceDetail {
        source,
        handshakes: store::sources::handshakes(&db, &name).await?,
        rate,
        recovery,
    };
    drop(db);

    let events = format!("/events?source={}", encode(&name));
    let here = format!("/sources/{}", encode(&name));
    let content = html! {
        (findings(&context, &detail.source, problems, handshake_until))
        @if name != SYSTEM_SOURCE && detail.source.status != SourceStatus::Deleted {
            (address(&context, &detail.source))
        }
        (subscriptions)
        (rotation(&context, &detail.source))
        (recovery::section(&context, &detail))
        div.head id="activity" { h2 { "Activity" } (period::links(&here, "#activity", period)) }
        div.plots {
            (plot::lines("Events per minute", &detail.rate, ("", &[]), Unit::Number, span, &events))
        }
        @if let Some(rejected) = &rejected && name != SYSTEM_SOURCE {
            h2 { "Rejected requests" }
            @if let Some(recent) = &rejections_today { p.quiet {
                (counted(recent.requests, "request")) " rejected in the last 24 hours"
                (recent.qualifier()) "."
            } }
            (rejected::cause_table(&context, Some(&name), rejected, SourceColumn::Hidden))
        }
        (handshake(&context, &detail, captured.as_ref()))
        h2 { "Listeners" }
        (listener_table(&listeners, &[], Some(&name)))
        (removal::danger_zone(&context, &detail.source))
    };

    let actions = html! {
        a.button href=(events) { "View events" }
        @if context.caller.is_admin() && setup::has_guide(&detail.source) {
            a.button href=(format!("{here}/setup")) { "Setup guide" }
        }
        @if is_editable(&context, &detail.source) {
            a.button href=(format!("{here}/settings")) { "Edit settings" }
        }
    };
    Ok(detail_with(&context, SOURCES, &name, actions, content))
}

/// The form that rotates the secret. A source gets its first one on the page of its guide.
fn rotation(context: &RequestContext, source: &Source) -> Markup {
    if source.status == SourceStatus::NeedsSecret {
        return html! {};
    }

    html! { @if let Some(options) = SecretOptions::of(context, source) { div.card {
        h2 { "Secret" }
        (previous_secret(source))
        details {
            summary { "Rotate the secret" }
            (secret_form::form(context, source, options, &FormErrors::default()))
        }
    } } }
}

/// Where the source is defined, and so where to change it.
fn management(source: &Source) -> Markup {
    html! {
        dt { "Managed" }
        dd {
            @match source.managed_by {
                ManagedBy::Api => {
                    "By administrators: on this page, with " code { "hooksctl" }
                    " or through the API."
                },
                ManagedBy::File => {
                    "In " code { "hooks.yaml" }
                    ". It is read-only here; edit the file to change it."
                },
            }
            @if source.overrides_managed {
                " The file overrides a managed source of the same name."
            }
        }
    }
}

/// Whether the source receives events, and what is wrong if it does not.
fn findings(
    context: &RequestContext,
    source: &Source,
    problems: &Problems,
    handshake_until: Option<OffsetDateTime>,
) -> Markup {
    let mut relevant = problems.of_source(&source.name).chain(problems.of_relay());
    let is_healthy =
        source.status == SourceStatus::Active && !relevant.any(Problem::needs_attention);
    let tone = if source.last_provider_sequence.is_some() && is_healthy {
        Tone::Good
    } else {
        Tone::Idle
    };

    html! { ul.findings {
        @for problem in problems.of_source(&source.name) { (problem_view::line(context, problem)) }
        @for problem in problems.of_relay() { (problem_view::line(context, problem)) }
        @if source.status == SourceStatus::Deleted { (removal::deleted_finding(context, source)) }
        @else if let Some(until) = handshake_until {
            (first_handshake(context, &source.name, until))
        }
        (finding(
            tone,
            html! {
                @if source.last_sequence > 0 { "Last event: " (last_event(source)) }
                @else { "No events yet." }
            },
            html! {},
        ))
    } }
}

/// The address to which an application publishes its events.
fn publish_address(context: &RequestContext, source: &Source) -> Markup {
    let url = source
        .url
        .clone()
        .unwrap_or_else(|| format!("https://YOUR-HOST/publish/{}", source.name));

    html! { div.card {
        h2 { "Address for your application" }
        div.command { (copyable("url", &url)) }
        p {
            "Requests need a publish token. This source accepts no webhooks. To publish a test \
             event:"
        }
        div.command { (copyable("send", &guide::test_command(context, &source.name))) }
        dl.facts { (management(source)) }
    } }
}

/// The address to enter at the provider, and what its signature protects.
fn address(context: &RequestContext, source: &Source) -> Markup {
    if context.state.is_published(&source.name) {
        return publish_address(context, source);
    }

    let url = source
        .url
        .clone()
        .unwrap_or_else(|| guide::address(context, &source.name));
    html! { div.card {
        h2 { "Address" @if provider(source) != CUSTOM { " for " (provider(source)) } }
        div.command { (copyable("url", &url)) }
        (guide::public_address_hint(context))
        dl.facts {
            dt { "Verification" }
            dd {
                @for check in &source.checks { div { (check) } }
                @if source.verifier.is_some() { div.quiet { (protection(source)) } }
            }
            (management(source))
        }
    } }
}

fn protection(source: &Source) -> &'static str {
    match (source.body_protected, source.time_protected) {
        (true, true) => "The signature covers the body and the time.",
        (true, false) => {
            "The signature covers the body, not the time. An old request could be sent again."
        }
        (false, true) => {
            "The signature covers the time, not the body. The body could be changed on the way."
        }
        (false, false) => {
            "No signature covers the body. Whoever sees one request can forge others."
        }
    }
}

/// The provider's challenges, and the secret that it may have sent with one.
fn handshake(
    context: &RequestContext,
    detail: &SourceDetail,
    captured: Option<&CapturedSecret>,
) -> Markup {
    let expects_handshakes = context
        .state
        .schemes
        .get(&detail.source.name)
        .is_some_and(|scheme| !scheme.handshakes.is_empty());
    if !expects_handshakes && captured.is_none() && detail.handshakes.is_empty() {
        return html! {};
    }

    let renewable_until = captured
        .and_then(|secret| secret.renewable_until)
        .filter(|until| *until > OffsetDateTime::now_utc());

    html! {
        h2 { "Handshakes" }
        p.quiet { (hooks_verify::HANDSHAKE_NOTE) }
        @if let Some(secret) = captured { div.card {
            dl.facts {
                dt { "Secret received" } dd { (date_and_age(secret.captured_at)) }
                dt { "New secret" }
                dd { @match renewable_until {
                    Some(until) => { "accepted until " (date_and_age(until)) },
                    None => "rejected: only the first one is accepted",
                } }
            }
            @if renewable_until.is_none() && context.caller.is_admin() {
                div.buttons { (renewal_button(context, &detail.source.name)) }
            }
        } }
        div.card.scroll { table.records {
            thead { tr { th { "Time" } th { "Kind" } th { "Result" } } }
            tbody {
                @for handshake in &detail.handshakes { tr {
                    td { (time_ago(handshake.at.0)) } td { (handshake.kind) }
                    td.wrap { (handshake.outcome) }
                } }
                @if detail.handshakes.is_empty() { tr { td.none colspan="3" {
                    "None yet. " (provider(&detail.source))
                    " sends one when you enter the address there."
                } } }
            }
        } }
    }
}

/// Whether the provider can still send the first secret.
fn first_handshake(context: &RequestContext, source: &str, until: OffsetDateTime) -> Markup {
    if until > OffsetDateTime::now_utc() {
        let words = html! {
            "The provider's handshake is accepted until " (date_and_age(until)) "."
        };
        return finding(Tone::Idle, words, html! {});
    }

    let words = html! {
        "The time for the provider's handshake expired at " (date_and_age(until))
        ". An administrator can open it again here or with "
        code { "hooksctl sources set-secret --from-provider " (source) } "."
    };
    let actions = html! { @if context.caller.is_admin() { (renewal_button(context, source)) } };
    finding(Tone::Warning, words, actions)
}

fn renewal_button(context: &RequestContext, source: &str) -> Markup {
    let path = format!("/sources/{}/renew-secret", encode(source));
    let question = "Accept a new secret for ten minutes? Anybody who sends a handshake in that \
        time can set it. A current secret stays valid until then.";
    button(context, &path, "Accept a new secret", "", Some(question))
}

pub async fn renew_secret(context: RequestContext) -> Result<Response, Error> {
    open_renewal(&context).await?;
    Ok(Response::see_other(format!(
        "/sources/{}?done=renewable",
        encode(context.param("source"))
    )))
}

/// Redirects to the list of listeners, which is part of the page of sources.
pub async fn listeners(_: RequestContext) -> Result<Response, Error> {
    Ok(Response::see_other("/sources#listeners"))
}

/// The listeners of one source, or of all with their sources.
fn listener_table(listeners: &[Listener], sources: &[Source], source: Option<&str>) -> Markup {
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
