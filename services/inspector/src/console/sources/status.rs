//! What both the list and its own page say about a source: status, provider and last event.

use crate::console::parts::problem_view;
use crate::http::encode;
use crate::problems::Problems;
use crate::problems::source::removal_label;
use crate::ui::words::{Tone, date_and_age, time_ago};
use hooks_core::config::SYSTEM_SOURCE;
use hooks_inspector_api::sources::{Source, SourceStatus};
use maud::{Markup, html};

/// The status for a cell of a table.
pub fn short(source: &Source, problems: &Problems) -> Markup {
    match problems.of_source(&source.name).next() {
        Some(problem) => problem_view::badge(problem),
        None if source.status == SourceStatus::Deleted => {
            problem_view::plain_badge(&source.name, Tone::Idle, removal_label(source))
        }
        None => problem_view::plain_badge(&source.name, Tone::Good, "Active"),
    }
}

/// Until when the previous secret works, during a rotation.
pub fn previous_secret(source: &Source) -> Markup {
    html! { @if let Some(until) = source.previous_secret_expires_at {
        p { "The previous secret stays valid until " (date_and_age(until)) "." }
    } }
}

/// The provider of a source whose verifier is not a preset.
pub const CUSTOM: &str = "Custom";

/// The name of the provider, if the verifier is a preset.
pub fn provider(source: &Source) -> &str {
    match source.verifier.as_deref() {
        Some("publish") => "Your application",
        Some(name) => hooks_verify::preset(name).map_or(CUSTOM, |preset| preset.title),
        None if source.name == SYSTEM_SOURCE => "hooks",
        None => "–",
    }
}

/// A link to the newest event, with its age.
pub fn last_event(source: &Source) -> Markup {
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
