//! Gets hints about why a search has found nothing. They come from the inspector or from subscribe,
//! because only the services know which fields the stored events have.

use crate::args::Global;
use crate::output::{hooksctl, printable, quoted, with_commands};
use anyhow::Result;
use hooks_core::api::SearchHint;
use hooks_filter::{EventSearch, RecentEvents};

/// Returns the hints for a search, ready to print. If no service has any, this falls back to hints
/// that are based on the search text alone.
pub(crate) async fn search_hints(
    global: &Global,
    source: Option<&str>,
    text: Option<&str>,
) -> Vec<String> {
    let Some(text) = text else {
        return Vec::new();
    };

    // A listener's token can ask only the subscribe service, which needs a source.
    let hints = match (from_inspector(global, source, text).await, source) {
        (Some(hints), _) => hints,
        (None, Some(source)) => from_subscribe(global, source, text)
            .await
            .unwrap_or_default(),
        (None, None) => Vec::new(),
    };
    if !hints.is_empty() {
        return hints.iter().map(|hint| describe(hint, source)).collect();
    }

    let search = EventSearch::parse(text).unwrap_or_default();
    let hints = search.hints(&RecentEvents::default());
    hints
        .iter()
        .map(|hint| printable(&hint.text).to_string())
        .collect()
}

/// Formats a hint. If it suggests another search that its message doesn't already quote, this adds
/// the command that runs that search.
fn describe(hint: &SearchHint, source: Option<&str>) -> String {
    let message = printable(&hint.message).to_string();
    let Some(search) = &hint.search else {
        return message;
    };
    if hint.message.contains(search) {
        return message;
    }

    let search = quoted(&printable(search));
    let list = hooksctl!("events list {} {search}", source.unwrap_or("--search"));
    with_commands(&message, &[("", &list)])
}

async fn from_inspector(
    global: &Global,
    source: Option<&str>,
    text: &str,
) -> Option<Vec<SearchHint>> {
    if global.may_mix_relays() {
        return None;
    }

    let query = hooks_inspector_api::events::SearchQuery {
        source: source.map(str::to_owned),
        q: Some(text.to_owned()),
        limit: Some(1),
        ..Default::default()
    };
    let inspector = global.inspector().ok()?;
    inspector.search_events(&query).ok()?.hints().await.ok()
}

async fn from_subscribe(global: &Global, source: &str, text: &str) -> Result<Vec<SearchHint>> {
    let query = hooks_subscribe_api::ListQuery {
        q: Some(text.to_owned()),
        limit: Some(1),
        ..Default::default()
    };
    global
        .subscribe()?
        .event_pages(source, &query)?
        .hints()
        .await
}
