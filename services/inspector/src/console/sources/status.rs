//! Descriptions of a source's status that several pages share.

use crate::console::parts::problem_view;
use crate::problems::Problems;
use crate::problems::source::removal_label;
use crate::ui::wording::{Tone, date_and_age};
use hooks_inspector_api::sources::{Source, SourceStatus};
use maud::{Html, html};

/// The status in a word or two.
pub fn short<'a>(source: &Source, problems: &'a Problems) -> (Tone, &'a str) {
    match problems.of_source(&source.name).next() {
        Some(problem) => (problem_view::tone(problem), &problem.label),
        None if source.status == SourceStatus::Deleted => (Tone::Idle, removal_label(source)),
        None => (Tone::Good, "Active"),
    }
}

/// Says when the previous secret expires. Empty except during a rotation.
pub fn previous_secret(source: &Source) -> Html {
    html! { @if let Some(until) = source.previous_secret_expires_at {
        p { "The previous secret stays valid until " (date_and_age(until)) "." }
    } }
}
