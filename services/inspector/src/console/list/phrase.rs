//! Searches for a field's value with spaces, such as a name, when its separate words find nothing.
//!
//! If `name=Ada Lovelace` finds nothing but `name="Ada Lovelace"` does, the browser is redirected to
//! the quoted search, so that exports, replays and the live list all select the same events. The
//! parameter `words` keeps what was typed, and prevents a second redirect.

use super::filter::parse_filter;
use super::view::ListView;
use crate::events;
use crate::http::RequestContext;
use crate::http::error::Error;
use crate::ui::links::with_query;
use crate::ui::list_address::{ListAddress, Param};
use hooks_filter::EventSearch;
use maud::{Html, html};

/// The address of the quoted search, if it finds an event and the separate words don't.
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

/// Whether the search's first page has an event, ignoring the selected tab and cause. An invalid
/// filter counts as no match, because the list reports that error itself.
async fn finds_event(context: &RequestContext, address: &ListAddress) -> Result<bool, Error> {
    let Ok(filter) = parse_filter(context, &address.without(&[Param::Tab, Param::Cause]), 1) else {
        return Ok(false);
    };

    let db = context.read_connection().await?;
    let page = events::list(&db, &context.caller.visible_sources(), &filter).await?;
    Ok(!page.rows.is_empty())
}

/// Tells the user that the list shows the results for the phrase instead of the separate words.
pub(super) fn notice(view: &ListView<'_>) -> Html {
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
