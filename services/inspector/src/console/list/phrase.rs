//! Searches for a phrase, such as a name, when its separate words find nothing.
//!
//! The browser is sent to the search in quotes, so that exports, replays and the live list mean the
//! same events. The parameter `words` keeps what was typed, and prevents a second try.

use super::filter::parse_filter;
use super::view::View;
use crate::events;
use crate::http::error::Error;
use crate::http::{Pairs, RequestContext};
use crate::ui::links::{EVENT_FILTERS, with_query};
use hooks_filter::EventSearch;
use maud::{Markup, html};

/// The address of the search for the phrase, if only that one finds an event.
pub(super) async fn better_search(context: &RequestContext) -> Result<Option<String>, Error> {
    let query = &context.query;
    if query.has("words") || query.has("cursor") || context.incoming.is_background() {
        return Ok(None);
    }
    let words = query.get("q").unwrap_or_default();
    let Some(phrase) = as_phrase(words) else {
        return Ok(None);
    };

    let phrase_query = Pairs::parse(&query.only(&EVENT_FILTERS).with("q", Some(&phrase)));
    if finds_event(context, query).await? || !finds_event(context, &phrase_query).await? {
        return Ok(None);
    }
    Ok(Some(with_query(
        "/events",
        phrase_query.with("words", Some(words)),
    )))
}

fn as_phrase(words: &str) -> Option<String> {
    EventSearch::parse(words).ok()?.as_phrase()
}

/// Whether the first page has an event, in any tab. The list itself reports an invalid filter.
async fn finds_event(context: &RequestContext, query: &Pairs) -> Result<bool, Error> {
    let Ok(filter) = parse_filter(context, &query.without(&["push", "cause"]), 1) else {
        return Ok(false);
    };

    let db = context.reader().await?;
    let page = events::list(&db, &context.caller.visible_sources(), &filter).await?;
    Ok(!page.rows.is_empty())
}

/// Says that the list is not the result of what was typed.
pub(super) fn notice(view: &View<'_>) -> Markup {
    let words = view.context.query.get("words").unwrap_or_default();
    let Some(phrase) = as_phrase(words).filter(|phrase| view.query.get("q") == Some(phrase)) else {
        return html! {};
    };
    let as_typed = Pairs::parse(&view.query.with("q", Some(words))).with("words", Some(words));

    html! { p.note role="status" {
        "The separate words found nothing, so these are the results for " code { (phrase) } ". "
        a href=(with_query("/events", as_typed)) { "Search for the words" }
    } }
}
