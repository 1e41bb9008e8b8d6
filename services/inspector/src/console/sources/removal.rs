//! Deletes and restores managed sources.

use super::add_source::{self, RESTORE_HINT};
use super::setup::{self, Baseline};
use super::{form_again, is_editable, path};
use crate::http::error::Error;
use crate::http::{Pairs, RequestContext, Response};
use crate::sources::api::sources::describe;
use crate::sources::managed;
use crate::ui::fields::button;
use crate::ui::layout::{detail, finding};
use crate::ui::words::{Tone, prose};
use hooks_inspector_api::sources::{ManagedBy, NewSource, Source, SourceStatus};
use maud::{Markup, html};

/// What deleting does to a managed source that hooks.yaml overrides.
const OVERRIDDEN: &str = "Erases the settings and secrets of the managed source. The source in \
    hooks.yaml continues unchanged.";

/// The last section of a source's page.
pub fn danger_zone(context: &RequestContext, source: &Source) -> Markup {
    html! { @if is_deletable(context, source) {
        h2 { "Danger zone" }
        ul.findings.danger { li {
            @if source.overrides_managed {
                div { strong { "Delete the overridden source" } br; (OVERRIDDEN) }
            } @else {
                div {
                    strong { "Delete source" } br;
                    "Stops receiving and erases its secrets. Its events stay."
                }
            }
            div.buttons { a.button href=(format!("{}/delete", path(&source.name))) { "Delete…" } }
        } }
    } }
}

fn is_deletable(context: &RequestContext, source: &Source) -> bool {
    if source.overrides_managed && context.caller.is_admin() {
        return true;
    }
    is_editable(context, source) && source.status != SourceStatus::Deleted
}

/// Asks whether to delete the source. It is a page of its own, because a dialog needs scripts.
pub async fn confirm(context: RequestContext) -> Result<Response, Error> {
    let source = describe(&context, context.param("name")).await?;
    let here = path(&source.name);
    if !is_deletable(&context, &source) {
        return Ok(Response::see_other(here));
    }

    let content = html! { div.card {
        @if source.overrides_managed { p { (OVERRIDDEN) } } @else { ul {
            li { "Webhooks get 404. Some providers then disable the endpoint." }
            li { "Its secrets are erased. You can restore the source, but not its secrets." }
            li {
                "Its events stay readable until their retention ends, and pending deliveries \
                 finish."
            }
        } }
        div.buttons {
            (button(&context, &format!("{here}/delete"), "Delete source", "danger"))
            a.button href=(here) { "Back" }
        }
    } };

    let title = format!("Delete {}?", source.name);
    Ok(detail(&context, (&source.name, &here), &title, content))
}

pub async fn delete(context: RequestContext) -> Result<Response, Error> {
    let deleted = managed::delete(&context, context.param("name")).await?;
    Ok(Response::see_other(path(&deleted.source.name)))
}

/// The line of a `ul.findings` for a source that was deleted, or removed from the file.
pub fn deleted_finding(context: &RequestContext, source: &Source) -> Markup {
    let can_restore = is_editable(context, source);
    let words = html! {
        @match (&source.status_reason, source.managed_by) {
            (Some(reason), _) => { "Turned off, because " (prose(reason)) "." },
            (None, ManagedBy::Api) => "Deleted.",
            (None, ManagedBy::File) => "Not in hooks.yaml any more.",
        }
        " It receives nothing new. Its subscriptions continue with past events until you delete \
         them."
        @if can_restore { p.reason.quiet { "You can restore it. " (RESTORE_HINT) } }
    };

    let restore_path = format!("{}/restore", path(&source.name));
    let actions = html! { @if can_restore { (button(context, &restore_path, "Restore", "")) } };
    finding(Tone::Idle, words, actions)
}

/// Creates a deleted source again, with the settings that it had.
pub async fn restore(context: RequestContext) -> Result<Response, Error> {
    let source = describe(&context, context.param("name")).await?;
    let baseline = Baseline::now(&context, &source).await?;

    let verifier = source.verifier.unwrap_or_default();
    let fields = Pairs::from_slice(&[
        ("name", &source.name),
        ("verifier", &verifier),
        ("restore", "1"),
    ]);
    let settings = source.settings.unwrap_or_default();
    let new = NewSource {
        name: source.name,
        restore: true,
        settings,
        ..NewSource::default()
    };

    match managed::create(&context, new).await {
        Ok(restored) => setup::after_change(&context, restored, baseline, "source_restored").await,
        // Some providers need a `verify_token`, which was erased with the secrets.
        Err(error) => form_again(error, |error| {
            add_source::form(&context, &fields, Some(error))
        }),
    }
}
