//! Shows what the transformation script in the subscription's form does with the newest events.

use super::destination;
use super::form::FormInput;
use crate::http::error::Error;
use crate::http::{RequestContext, Response};
use crate::push::api::subscriptions::{find, shown_url};
use crate::push::script_preview::{self, ScriptTarget};
use crate::ui::layout::{detail, error_note, sentence, status_line};
use crate::ui::links::{SUBSCRIPTIONS, event_path};
use crate::ui::wording::{Tone, grouped, time_ago};
use hooks_inspector_api::push::{
    PreviewedEvent, ScriptPreview, ScriptPreviewRequest, ScriptResult, Subscription,
};
use maud::{Html, html};

/// Takes the place of the id in the path, for a subscription that doesn't exist yet.
const NEW: &str = "new";

/// Renders the button that previews the form's script. `subscription` is None if it is new.
///
/// If the browser runs JavaScript, the result appears below the form, and otherwise in another tab.
pub fn button(subscription: Option<&Subscription>) -> Html {
    let id = subscription.map_or(NEW, |subscription| &*subscription.id);
    html! {
        button.large formaction=(format!("/subscriptions/{id}/preview")) formtarget="_blank"
            formnovalidate data-into="script-preview" { "Preview script" }
    }
}

pub(crate) async fn show(context: RequestContext) -> Result<Response, Error> {
    let form = context.form()?;
    let subscription = match context.param("id") {
        NEW => None,
        _ => Some(find(&context).await?),
    };
    let entered = match &subscription {
        Some(subscription) => FormInput::editing(&context, subscription, &form),
        None => FormInput::new(&context, form.get("source").unwrap_or_default(), &form),
    };

    let (status, content) = match run(&context, &entered).await {
        Ok(preview) => (200, events(entered.source, &preview)),
        Err(error) if error.is_client_error() => (error.status(), error_note(&error)),
        Err(error) => return Err(error),
    };

    let title = match &subscription {
        Some(subscription) => format!("Preview for {}", subscription.settings.name),
        None => "Preview for the new subscription".to_owned(),
    };
    let content = html! {
        div id="script-preview" aria-live="polite" { (content) }
        p.quiet { "The form is still open in the other tab." }
    };
    Ok(detail(&context, SUBSCRIPTIONS, &title, content).with_status(status))
}

/// Runs the script with the URL, the filter and the other settings that the form has now.
async fn run(context: &RequestContext, entered: &FormInput<'_>) -> Result<ScriptPreview, Error> {
    if entered.subscription.is_none() && !context.state.knows_source(entered.source) {
        return Err(Error::NotFound("source"));
    }
    let script = destination::text(entered.sent, "transform");
    if script.is_empty() {
        return Err(Error::invalid(
            "there is no script to preview; enter one under Transformation",
        ));
    }

    entered.filter_change()?;
    let mut settings = entered.settings();
    settings.url = destination::without_user(&settings.url);
    if settings.url.is_empty() {
        return Err(Error::invalid(
            "enter the URL first, because a script can use it",
        ));
    }

    let target = ScriptTarget {
        key: context.param("id"),
        source: entered.source,
        settings: &settings,
    };
    let request = ScriptPreviewRequest {
        transform: Some(script),
        last: None,
    };
    script_preview::preview(context, target, request).await
}

fn events(source: &str, preview: &ScriptPreview) -> Html {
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

fn event(source: &str, event: &PreviewedEvent) -> Html {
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

fn result(result: &ScriptResult) -> Html {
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
