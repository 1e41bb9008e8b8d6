//! Searches for a phrase, such as a name, when its separate words find nothing.
//!
//! The browser is sent to the search in quotes, so that exports, replays and the live list mean the
//! same events. The parameter `words` keeps what was typed, and prevents a second try.

use super::filter::parse_filter;
use super::view::View;
use crate::events;
use crate::http::RequestContext;
use crate::http::error::Error;
use crate::ui::links::with_query;
use crate::ui::list_address::{ListAddress, Param};
use hooks_filter::EventSearch;
use maud::{Markup, html};

/// The address of the search for the phrase, if only that one finds an event.
pub(super) async fn better_search(context: &RequestContext) -> Result<Option<String>, Error> {
    let address = ListAddress::of(&context.query);
    if context.query.has("words") || address.has(Param::Cursor) || context.incoming.is_background()
    {
        return Ok(None);
    }
    let words = address.get(Param::Search).unwrap_or_default();
    let Some(phrase) = as_phrase(words) else {
        return Ok(None);
    };

    let quoted = address.only(&Param::FILTERS).with(Param::Search, &phrase);
    if finds_event(context, &address).await? || !finds_event(context, &quoted).await? {
        return Ok(None);
    }
    Ok(Some(path_with_words(&quoted, words)))
}

fn path_with_words(address: &ListAddress, words: &str) -> String {
    with_query(
        ListAddress::PATH,
        address.query().with("words", Some(words)),
    )
}

fn as_phrase(words: &str) -> Option<String> {
    EventSearch::parse(words).ok()?.as_phrase()
}

/// Whether the first page has an event, in any tab. The list itself reports an invalid filter.
async fn finds_event(context: &RequestContext, address: &ListAddress) -> Result<bool, Error> {
    let Ok(filter) = parse_filter(context, &address.without(&[Param::Tab, Param::Cause]), 1) else {
        return Ok(false);
    };

    let db = context.reader().await?;
    let page = events::list(&db, &context.caller.visible_sources(), &filter).await?;
    Ok(!page.rows.is_empty())
}

/// Says that the list is not the result of what was typed.
pub(super) fn notice(view: &View<'_>) -> Markup {
    let words = view.context.query.get("words").unwrap_or_default();
    let Some(phrase) =
        as_phrase(words).filter(|phrase| view.address.get(Param::Search) == Some(phrase))
    else {
        return html! {};
    };
    let as_typed = view.address.with(Param::Search, words);

    html! { p.note role="status" {
        "The separate words found nothing, so these are the results for " code { (phrase) } ". "
        a href=(path_with_words(&as_typed, words)) { "Search for the words" }
    } }
}
