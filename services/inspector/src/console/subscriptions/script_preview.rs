//! Shows what the transformation script in the subscription's form does with the newest events.

use super::destination;
use crate::http::error::Error;
use crate::http::{Pairs, RequestContext, Response};
use crate::push::api::subscriptions::{find, shown_url};
use crate::push::script_preview;
use crate::ui::layout::{detail, error_note, sentence, status_line};
use crate::ui::links::{SUBSCRIPTIONS, event_path};
use crate::ui::wording::{Tone, grouped, time_ago};
use hooks_inspector_api::push::{
    PreviewedEvent, ScriptPreview, ScriptPreviewRequest, ScriptResult, Subscription,
};
use maud::{Markup, html};

/// Renders the button that previews the form's script.
///
/// If the browser runs JavaScript, the result appears below the form, and otherwise in another tab.
/// The form is never reloaded, because that would lose the secrets that were typed into it.
pub fn button(subscription: &Subscription) -> Markup {
    html! {
        button.large formaction=(format!("/subscriptions/{}/preview", subscription.id)) formtarget="_blank"
            formnovalidate data-into="script-preview" { "Preview script" }
    }
}

pub(crate) async fn show(context: RequestContext) -> Result<Response, Error> {
    let subscription = find(&context).await?;
    let (status, content) = match run(&context, &subscription, &context.form()?).await {
        Ok(preview) => (200, events(&subscription.source, &preview)),
        Err(error) if error.is_client_error() => (error.status(), error_note(&error)),
        Err(error) => return Err(error),
    };

    let title = format!("Preview for {}", subscription.settings.name);
    let content = html! {
        div id="script-preview" aria-live="polite" { (content) }
        p.quiet { "The form is still open in the other tab." }
    };
    Ok(detail(&context, SUBSCRIPTIONS, &title, content).with_status(status))
}

async fn run(
    context: &RequestContext,
    subscription: &Subscription,
    form: &Pairs,
) -> Result<ScriptPreview, Error> {
    let entered = destination::fields_without_secrets(form);
    let script = entered.get("transform").ok_or(Error::invalid(
        "there is no script to preview; enter one under Transformation",
    ))?;

    let request = ScriptPreviewRequest {
        transform: Some(script.to_owned()),
        last: None,
    };
    script_preview::preview(context, subscription, request).await
}

fn events(source: &str, preview: &ScriptPreview) -> Markup {
    html! {
        @if preview.events.is_empty() {
            p.note { "The script is valid, but there is no matching event to try it on." }
        } @else {
            ul.status-lines { @for previewed in &preview.events { (event(source, previewed)) } }
            p.quiet {
                "Nothing was sent or saved. Real requests also get your credentials and a \
                 signature."
            }
        }
    }
}

fn event(source: &str, event: &PreviewedEvent) -> Markup {
    let tone = match event.result {
        ScriptResult::Send { .. } => Tone::Good,
        ScriptResult::Cancel => Tone::Idle,
        ScriptResult::Error { .. } => Tone::Bad,
    };

    let words = html! {
        strong { a href=(event_path(source, event.sequence, "")) target="_blank" {
            (source) "/" (event.sequence) " " (event.event_type.as_deref().unwrap_or_default())
        } }
        " " small { (time_ago(event.received_at)) }
        (result(&event.result))
        @if !event.logs.is_empty() {
            div { small { "console.log" } }
            pre.small tabindex="0" { (event.logs.join("\n")) }
        }
    };
    status_line(tone, words, html! {})
}

fn result(result: &ScriptResult) -> Markup {
    match result {
        ScriptResult::Send {
            method,
            url,
            headers,
            body,
            body_bytes,
        } => html! {
            details {
                summary { code { (method) " " (shown_url(url)) } }
                pre.small tabindex="0" {
                    @for [name, value] in headers { (name) ": " (value) "\n" }
                }
            }
            pre.small tabindex="0" { (body) }
            @if body.len() < *body_bytes {
                small { "This is the beginning of " (grouped(*body_bytes as i64)) " bytes." }
            }
        },
        ScriptResult::Cancel => html! { div { "The script cancels the delivery." } },
        ScriptResult::Error { message } => html! { div { (sentence(message)) } },
    }
}
