//! The status of a source in words, for every page that lists or shows sources.

use crate::console::parts::problem_view;
use crate::problems::Problems;
use crate::problems::source::removal_label;
use crate::ui::words::{Tone, date_and_age};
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
