//! Shows what a filter and an ordering key do with the newest events.

use crate::ui::layout::finding;
use crate::ui::links::event_path;
use crate::ui::phrases::counted;
use crate::ui::words::{Tone, grouped, prose, time_ago};
use hooks_inspector_api::push::{ExampleEvent, ExcludedBy, FilterPreview};
use hooks_push_api::KeyPreview;
use maud::{Markup, html};

/// Renders how many events match a filter, and which conditions exclude the others.
pub fn show(source: &str, preview: &FilterPreview) -> Markup {
    let total = counted(preview.checked, "event");
    let matches = html! {
        strong { (grouped(preview.matching)) " of the last " (total) " match." }
        (examples(source, &preview.examples))
    };

    html! {
        ul.findings {
            (finding(tone(preview.matching), matches, html! {}))
            @for exclusion in &preview.excluded { (exclusion_line(source, exclusion)) }
        }
        (hint(preview.hint.as_deref()))
    }
}

/// Renders the advice on a likely mistake in a filter.
pub fn hint(text: Option<&str>) -> Markup {
    html! { @if let Some(text) = text { p.note { (prose(text)) } } }
}

fn exclusion_line(source: &str, exclusion: &ExcludedBy) -> Markup {
    let words = html! {
        (counted(exclusion.events, "event"))
        @if exclusion.unreadable { " excluded, because " (exclusion.condition) }
        @else { " excluded by " code { (exclusion.condition) } }
        (examples(source, &exclusion.examples))
    };
    finding(Tone::Idle, words, html! {})
}

/// Renders how many events have an ordering key.
pub fn keys(preview: Option<&KeyPreview>) -> Markup {
    html! { @if let Some(preview) = preview { ul.findings {
        (finding(tone(preview.with_key), html! { (preview) }, html! {}))
    } } }
}

fn tone(event_count: i64) -> Tone {
    if event_count > 0 {
        Tone::Good
    } else {
        Tone::Idle
    }
}

fn examples(source: &str, events: &[ExampleEvent]) -> Markup {
    html! { div.examples { @for event in events {
        small {
            a href=(event_path(source, event.sequence, "")) {
                (source) "/" (event.sequence) " " (event.event_type.as_deref().unwrap_or_default())
            }
            " " (time_ago(event.received_at.0)) " "
        }
    } } }
}
