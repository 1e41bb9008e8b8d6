//! Deletes and restores managed sources.

use super::add_source::{self, RESTORE_HINT};
use super::setup::{self, Baseline};
use super::{is_editable, path, settings_path};
use crate::console::parts::source_tile::provider_name;
use crate::http::error::Error;
use crate::http::{Pairs, RequestContext, Response};
use crate::sources::api::sources::describe;
use crate::sources::managed;
use crate::ui::confirm::{self, Confirmation};
use crate::ui::fields::button;
use crate::ui::form_errors::form_again;
use crate::ui::layout::status_line;
use crate::ui::wording::{Tone, grouped, prose};
use hooks_inspector_api::sources::{ManagedBy, NewSource, Source, SourceSettings, SourceStatus};
use maud::{Html, html};

/// What deleting does to a managed source that hooks.yaml overrides.
const OVERRIDDEN: &str = "The settings and secrets of the managed source are erased. The source \
    in hooks.yaml continues unchanged.";

/// The row of the settings page that offers to delete the source.
pub fn option(source: &Source) -> Html {
    let (title, effect) = if source.overrides_managed {
        ("Delete the overridden source", OVERRIDDEN)
    } else {
        (
            "Delete this source",
            "It stops receiving webhooks. Its events stay until their retention ends.",
        )
    };

    html! { div.option {
        span { b { (title) } span.quiet { (effect) } }
        (confirm::link(&format!("{}/delete", path(&source.name)), "Delete", "button danger"))
    } }
}

/// Whether the caller may delete the source. A source in hooks.yaml can't be deleted here. If it
/// overrides a managed source of the same name, that managed source can be deleted.
pub fn is_deletable(context: &RequestContext, source: &Source) -> bool {
    if source.overrides_managed && context.caller.is_admin() {
        return true;
    }
    is_editable(context, source) && source.status != SourceStatus::Deleted
}

/// Asks whether to delete the source.
pub(crate) async fn confirm(context: RequestContext) -> Result<Response, Error> {
    let source = describe(&context, context.param("name")).await?;
    let here = path(&source.name);
    if !is_deletable(&context, &source) {
        return Ok(Response::see_other(here));
    }

    let name = &source.name;
    let mut confirmation = Confirmation {
        action: format!("{here}/delete"),
        back: settings_path(name),
        button: Some(format!("Delete {name}")),
        loses_data: true,
        ..Confirmation::default()
    };
    if source.overrides_managed {
        confirmation.question = format!("Delete the overridden source {name}?");
        confirmation.consequence = html! { (OVERRIDDEN) };
    } else {
        confirmation.question = format!("Delete the source {name}?");
        confirmation.consequence = consequence(&source);
        confirmation.facts = facts(&source);
    }
    Ok(confirmation.respond(&context))
}

fn consequence(source: &Source) -> Html {
    html! {
        @if let Some(name) = provider_name(source) {
            (name) "'s webhooks will get 404, and " (name) " may then disable the endpoint."
        } @else {
            "Requests will get 404, and their sender may then disable the endpoint."
        }
    }
}

fn facts(source: &Source) -> Vec<(&'static str, Html)> {
    let subscriptions = match source.subscriptions {
        0 => "None".to_owned(),
        1 => "Its subscription finishes its backlog".to_owned(),
        2 => "Both finish their backlog".to_owned(),
        count => format!("All {} finish their backlog", grouped(count)),
    };

    vec![
        (
            "Secrets",
            html! { "Erased for good, even if you restore the source" },
        ),
        ("Events", html! { "Readable until their retention ends" }),
        ("Subscriptions", html! { (subscriptions) }),
    ]
}

pub(crate) async fn delete(context: RequestContext) -> Result<Response, Error> {
    let deleted = managed::delete(&context, context.param("name")).await?;
    Ok(Response::see_other(path(&deleted.source.name)))
}

/// The status line (an item of `ul.status-lines`) for a source that was deleted, or removed from
/// hooks.yaml.
pub fn deleted_line(context: &RequestContext, source: &Source) -> Html {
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
    status_line(Tone::Idle, words, actions)
}

/// Creates a deleted source again, with the settings that it had.
pub(crate) async fn restore(context: RequestContext) -> Result<Response, Error> {
    let source = describe(&context, context.param("name")).await?;
    let baseline = Baseline::now(&context, &source).await?;

    let verifier = source.verifier.unwrap_or_default();
    let fields = Pairs::from_slice(&[
        ("name", &source.name),
        ("verifier", &verifier),
        ("restore", "1"),
    ]);
    // Without the setting, the source keeps the retention that its events have now.
    let settings = SourceSettings {
        retention: None,
        ..source.settings.unwrap_or_default()
    };
    let new = NewSource {
        name: source.name,
        restore: true,
        settings,
        ..NewSource::default()
    };

    match managed::create(&context, new).await {
        Ok(restored) => setup::after_change(&context, restored, baseline, "source_restored").await,
        // Some providers need a `verify_token`, which was erased with the secrets, so show the form
        // in which the user can enter it again.
        Err(error) => form_again(error, |error| {
            add_source::form(&context, &fields, Some(error))
        }),
    }
}
