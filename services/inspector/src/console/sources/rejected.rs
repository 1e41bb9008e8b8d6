//! Rejected requests and why they were rejected. Only for administrators, because such a request
//! can contain anything.

use super::{path, rejection_path};
use crate::http::error::Error;
use crate::http::{RequestContext, Response};
use crate::problems::store::rejections;
use crate::sources::managed::{SecretUse, secret_use};
use crate::sources::store;
use crate::sources::store::rejected::{RejectionCause, RequestContent};
use crate::ui::body::{BodyView, DisplayedBody};
use crate::ui::fields::copyable;
use crate::ui::layout::{detail, sentence, status_line};
use crate::ui::list_address::{ListAddress, Param};
use crate::ui::wording::counted;
use crate::ui::wording::{Tone, date_and_age, prose, sentence_case, size, time_ago};
use hooks_core::config::Source;
use hooks_inspector_api::overview::Rejections;
use hooks_inspector_api::sources::RejectedRequest;
use hooks_verify::Locations;
use hooks_verify::mask::MASK;
use maud::{Html, html};
use time::{Duration, OffsetDateTime};

/// A table of the causes of rejections, for one source or for all. Each row explains the newest
/// request with that cause.
pub fn cause_table(
    context: &RequestContext,
    source: Option<&str>,
    causes: &[RejectionCause],
) -> Html {
    html! { div.card.scroll { table.records {
        thead { tr {
            th { "Cause" } th { "Source" }
            th.num { "Response" } th.num { "Samples" } th { "Newest" }
        } }
        tbody {
            @for RejectionCause { newest, samples } in causes { tr {
                td.lead.wrap {
                    a href=(rejection_path(newest)) { (verdict_name(&newest.verdict)) }
                    small { (explanation(newest)) }
                }
                td { (newest.source) }
                td.num data-l="response" { (newest.status) }
                td.num { a.more href=(cause_path(newest)) { (counted(*samples, "request")) } }
                td { (time_ago(newest.at)) }
            } }
            @if causes.is_empty() { tr { td.none colspan="5" {
                @match source {
                    Some(source) if !context.state.keeps_rejected(source) => {
                        "This source does not record rejected requests ("
                        code { "record_rejected: false" } ")."
                    },
                    _ => "No rejected requests. Those that fail verification, for example, appear \
                        here. The newest 100 of each source are kept for a day.",
                }
            } } }
        }
    } } }
}

/// Rejected requests of the last day, by source. Only administrators may see them.
pub(super) async fn rejected_today(context: &RequestContext) -> Result<Vec<Rejections>, Error> {
    if !context.caller.is_admin() {
        return Ok(Vec::new());
    }

    let day_ago = OffsetDateTime::now_utc() - Duration::DAY;
    Ok(rejections(&*context.connection().await?, day_ago).await?)
}

/// A table of the requests that were rejected with one verdict, such as `bad_signature`.
pub fn request_table(source: Option<&str>, verdict: &str, requests: &[RejectedRequest]) -> Html {
    let all_causes = match source {
        Some(source) => ListAddress::of_source(source).at("/rejected"),
        None => "/rejected".to_owned(),
    };

    html! {
        p.rows-head {
            span { "Cause: " b { (verdict_name(verdict)) } } " "
            a.link href=(all_causes) { "Show all causes" }
        }
        div.card.scroll { table.records {
            thead { tr {
                th { "Explanation" } th { "Source" }
                th.num { "Response" } th.num { "Size" } th { "Received" }
            } }
            tbody {
                @for request in requests { tr {
                    td.lead.wrap { a href=(rejection_path(request)) { (explanation(request)) } }
                    td { (request.source) }
                    td.num data-l="response" { (request.status) }
                    td.num { (size(request.body_bytes.unsigned_abs())) }
                    td { (time_ago(request.at)) }
                } }
                @if requests.is_empty() { tr {
                    td.none colspan="5" { "No rejected requests have this cause." }
                } }
            }
        } }
    }
}

/// A verdict in words, such as `Bad signature`.
fn verdict_name(verdict: &str) -> String {
    sentence_case(&verdict.replace('_', " "))
}

/// The path of the list of all rejected requests with the same source and verdict as `rejection`.
fn cause_path(rejection: &RejectedRequest) -> String {
    ListAddress::of_source(&rejection.source)
        .with(Param::Cause, &rejection.verdict)
        .at("/rejected")
}

/// Says why a request was rejected. If there are several reasons, it shows the first, which is the
/// most helpful.
pub(super) fn explanation(rejection: &RejectedRequest) -> Html {
    html! {
        @match rejection.reasons.first() {
            Some(first) => (sentence(first)),
            None => (sentence(&rejection.verdict.replace('_', " "))),
        }
        @if !rejection.certain { " " span.quiet { "(likely)" } }
    }
}

pub(crate) async fn show(context: RequestContext) -> Result<Response, Error> {
    let id = context
        .param("id")
        .parse()
        .map_err(|_| Error::NotFound("rejected request"))?;
    let source = context.param("source").to_owned();
    // PostgreSQL rejects text with NUL.
    if source.contains('\0') {
        return Err(Error::NotFound("rejected request"));
    }

    let row = store::rejected::show(&*context.connection().await?, &source, Some(id)).await?;
    let (rejection, request) = row.ok_or(Error::NotFound("rejected request"))?;

    let headline = html! {
        strong { (verdict_name(&rejection.verdict)) "." }
        " Responded with " (rejection.status) ", " (time_ago(rejection.at)) "."
    };
    let content = html! {
        ul.status-lines { (status_line(Tone::Bad, headline, html! {})) }
        div.columns {
            section {
                h2 { @if rejection.certain { "Cause" } @else { "Likely cause" } }
                div.card {
                    @for reason in &rejection.reasons { p { (sentence(reason)) } }
                    @if rejection.reasons.is_empty() { p { "Unknown." } }
                }
            }
            section { h2 { "What to do" } (steps(&context, &rejection)) }
        }
        (facts(&context, &source, &rejection, &request))
        h2 { "Headers" }
        (headers(&context, &source, &request))
        h2 { "Body" }
        (body_card(&rejection, &request))
    };

    let path = path(&source);
    Ok(detail(
        &context,
        (&source, &path),
        "Rejected request",
        content,
    ))
}

/// The title of the source's provider, or a general word for it.
fn provider_title(source: Option<&Source>) -> &'static str {
    let preset = source.and_then(|source| hooks_verify::preset(source.verifier.as_str()?));
    preset.map_or("the provider", |preset| preset.title)
}

/// Says how to fix the cause of a verdict.
fn advice(source: Option<&Source>, verdict: &str) -> String {
    let is_managed = source.is_some_and(|source| source.managed.is_some());
    let settings = if is_managed {
        "the source's settings"
    } else {
        "hooks.yaml"
    };
    let provider = provider_title(source);
    let secret = source
        .map(|source| source.secret_names.join(" and "))
        .filter(|names| !names.is_empty())
        .unwrap_or_else(|| "hooks.yaml".to_owned());

    let has_no_secret = source.is_some_and(|source| {
        !hooks_verify::can_sign(&source.verifier) && secret_use(&source.verifier) == SecretUse::None
    });

    match verdict {
        "needs_secret" => "Set the source's secret, if it still has none.".to_owned(),
        "bad_signature" | "missing_header" if has_no_secret => {
            format!("Check that `verifier` in {settings} matches what you entered at {provider}.")
        }
        "config_error" if has_no_secret => {
            "Check that ingest can reach the provider over HTTPS, to fetch its keys.".to_owned()
        }
        "bad_signature" if is_managed => {
            format!(
                "Check that {provider} and this source have the same secret. If in doubt, set it \
                 again."
            )
        }
        "bad_signature" => format!(
            "Check that {provider} uses the secret in {secret}. If {provider} does not \
             show its secret, enter it there again."
        ),
        "missing_header" => format!(
            "Check that a secret is set at {provider}. Without one, it does not \
             sign its requests."
        ),
        "stale" | "future" => {
            "Compare the clock of this server with the real time. If it is right, ask the provider \
             to send the event again."
                .to_owned()
        }
        "ip_denied" => {
            format!(
                "If the address below belongs to the provider, add it to `allow` in {settings}."
            )
        }
        "headers_too_large" | "invalid_http" | "repeated_content_type" => {
            "Correct the request at its sender or in your proxy, as the cause describes.".to_owned()
        }
        "config_error" => "Run `hooksctl sources check` and fix what it reports.".to_owned(),
        _ => format!(
            "Check that {provider} sends to the right source, and that its `verifier` in \
             {settings} is right."
        ),
    }
}

/// The steps after a rejection: fix the cause, check the fix, and get the event again.
fn steps(context: &RequestContext, rejection: &RejectedRequest) -> Html {
    let source = context.state.source(&rejection.source);
    let is_managed = source.is_some_and(|source| source.managed.is_some());
    let provider = provider_title(source);
    let setup_path = format!("{}/setup", super::path(&rejection.source));

    html! { div.card { ol.numbered {
        li {
            (prose(&advice(source, &rejection.verdict)))
            @if is_managed { " " a href=(setup_path) { "Open the setup guide" } "." }
        }
        // Outside of development, `hooksctl` cannot read the secret of a managed source.
        @if !is_managed || context.state.dev.is_some() { li {
            "Check this request again with the current secret. Run this where "
            code { "hooks.yaml" } " is:"
            div.command {
                (copyable(
                    "explain",
                    &format!("hooksctl sources explain {} {}", rejection.source, rejection.id),
                ))
            }
        } }
        li { @match super::recovery::link(context, &rejection.source) {
            Some(link) => { (link) ", or send the event again from there." },
            None => { "Send the event again from " (provider) "." },
        } }
    } } }
}

fn facts(
    context: &RequestContext,
    source: &str,
    rejection: &RejectedRequest,
    request: &RequestContent,
) -> Html {
    html! {
        h2 { "Request" }
        div.card { dl.facts {
            dt { "Received" } dd { (date_and_age(rejection.at)) }
            dt { "Request" }
            dd {
                code {
                    (rejection.method) " "
                    (context.state.schemes.shown_target(source, &request.target))
                }
            }
            dt { "IP address" } dd { (request.remote_addr.as_deref().unwrap_or("unknown")) }
            dt { "Body" } dd { (size(rejection.body_bytes.unsigned_abs())) }
        } }
    }
}

fn headers(context: &RequestContext, source: &str, request: &RequestContent) -> Html {
    let schemes = &context.state.schemes;
    let headers = schemes.shown_headers(source, &request.target, &request.headers);

    html! { div.card.scroll { table.records {
        thead { tr { th { "Name" } th { "Value" } } }
        tbody { @for (name, value) in headers {
            tr {
                td.lead.name { code { (name) } }
                td.wrap {
                    code { (value) }
                    @if value == MASK { " " span.quiet { "hidden, because it is a credential" } }
                }
            }
        } }
    } } }
}

/// Shows the stored part of the body.
///
/// Images are shown as bytes, because no route serves the body of a rejected request, so an `img`
/// element couldn't load it.
fn body_card(rejection: &RejectedRequest, request: &RequestContent) -> Html {
    let stored = bytes::Bytes::copy_from_slice(&request.body);
    let body = DisplayedBody::read(&request.headers, &stored, None, &Locations::default());

    // Ingest masked only the secrets that it could see in the raw bytes, and this page can't mask
    // any others. Decompressing, decoding or converting from UTF-16 could therefore reveal a
    // secret, so the page does none of these.
    let may_be_utf16 = stored.contains(&0);
    let view = match body
        .views()
        .into_iter()
        .find(|view| *view != BodyView::Image)
    {
        Some(view) if !may_be_utf16 => view,
        _ => BodyView::Hex,
    };
    let stored_bytes = request.body.len() as i64;

    html! { div.card {
        @if stored_bytes < rejection.body_bytes {
            p.quiet {
                "The first " (size(stored_bytes.unsigned_abs())) " of "
                (size(rejection.body_bytes.unsigned_abs())) "."
            }
        }
        (body.show(view, ""))
    } }
}
