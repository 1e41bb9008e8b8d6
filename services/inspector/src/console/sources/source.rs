//! The page of a source.

use super::list::listener_table;
use super::rejected::{SourceColumn, rejected_today};
use super::secret_form::{self, SecretOptions};
use super::status::{CUSTOM, last_event, previous_secret, provider};
use super::{is_editable, recovery, rejected, removal, setup};
use crate::console::parts::status_list::{PAGE_ROWS, StatusList};
use crate::console::parts::{guide, problem_view};
use crate::http::error::Error;
use crate::http::{RequestContext, Response, encode};
use crate::problems::Problems;
use crate::sources::api::sources::{describe, last_runs, open_renewal, visible_listeners};
use crate::sources::store::sources::CapturedSecret;
use crate::sources::{series, store};
use crate::ui::fields::{button, copyable};
use crate::ui::form_errors::FormErrors;
use crate::ui::layout::{detail_with, finding};
use crate::ui::links::SOURCES;
use crate::ui::list_address::ListAddress;
use crate::ui::period;
use crate::ui::phrases::counted;
use crate::ui::plot::{self, Unit};
use crate::ui::words::{Tone, date_and_age, time_ago};
use hooks_core::config::SYSTEM_SOURCE;
use hooks_inspector_api::overview::Period;
use hooks_inspector_api::problems::{Problem, ProblemQuery};
use hooks_inspector_api::sources::{ManagedBy, Source, SourceDetail, SourceStatus};
use maud::{Markup, html};
use time::OffsetDateTime;

pub async fn show(context: RequestContext) -> Result<Response, Error> {
    let source = describe(&context, context.param("name")).await?;
    let query = ProblemQuery {
        source: Some(source.name.clone()),
        subscription: None,
    };
    let problems = Problems::read(&context, std::slice::from_ref(&source), Some(&query)).await?;
    let list = StatusList::load(&context, &problems, Some(&source.name), 0..PAGE_ROWS).await?;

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

    let events = ListAddress::of_source(&name);
    let here = format!("/sources/{}", encode(&name));
    let content = html! {
        (findings(&context, &detail.source, &problems, handshake_until))
        @if name != SYSTEM_SOURCE && detail.source.status != SourceStatus::Deleted {
            (address(&context, &detail.source))
        }
        (subscriptions(&context, &detail.source, &list))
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
        a.button href=(events.path()) { "View events" }
        @if context.caller.is_admin() && setup::has_guide(&detail.source) {
            a.button href=(format!("{here}/setup")) { "Setup guide" }
        }
        @if is_editable(&context, &detail.source) {
            a.button href=(format!("{here}/settings")) { "Edit settings" }
        }
    };
    Ok(detail_with(&context, SOURCES, &name, actions, content))
}

fn subscriptions(context: &RequestContext, source: &Source, list: &StatusList) -> Markup {
    let exists = source.status != SourceStatus::Deleted;

    html! { @if exists || !list.rows.is_empty() { section id="subscriptions" {
        div.head {
            h2 { "Subscriptions" } @if exists { (list.add_button(context, Some(&source.name))) }
        }
        (list.table(context, Some(&source.name)))
    } } }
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
