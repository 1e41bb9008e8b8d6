//! The results of the command palette: the events, sources, subscriptions, pages and actions that
//! match the typed text, and that the caller may open. `palette.js` shows them while the user
//! types. Without JavaScript, they appear as an ordinary page.

use crate::console::help::best_sections;
use crate::event_log::store::events::{self as store, ListPosition, WITHOUT_BODY};
use crate::event_log::titles::Titles;
use crate::events::search::Search;
use crate::events::{self, EventFilter};
use crate::http::error::Error;
use crate::http::{RequestContext, Response, encode};
use crate::push::store::deliveries;
use crate::push::subscriptions;
use crate::sources::store::sources::heads;
use crate::ui::icons::icon;
use crate::ui::layout::{SETTINGS, page_with};
use crate::ui::links::{event_path, parse_event_number};
use crate::ui::list_address::{ListAddress, Param, Tab};
use hooks_inspector_api::push::Subscription;
use hooks_postgres::Connection;
use maud::{Html, html};

/// The maximum number of results of one kind, such as sources.
const MAX_RESULTS: usize = 5;
/// The maximum number of results from the guide.
const MAX_SECTIONS: usize = 3;
/// The maximum length of the typed text, in characters. The event search box has the same limit.
const MAX_TEXT_CHARS: usize = 1_000;

/// A link in the list of results.
struct JumpResult {
    icon: &'static str,
    text: String,
    path: String,
    /// A note at the end of the line, such as the name of a source or a keyboard shortcut.
    remark: Html,
}

impl JumpResult {
    fn new(icon: &'static str, text: impl Into<String>, path: impl Into<String>) -> Self {
        Self {
            icon,
            text: text.into(),
            path: path.into(),
            remark: html! {},
        }
    }

    fn remark(self, remark: &str) -> Self {
        Self {
            remark: html! { span.end.hint.cut { (remark) } },
            ..self
        }
    }
}

pub(crate) async fn show(context: RequestContext) -> Result<Response, Error> {
    let typed = context.query.get("q").unwrap_or_default();
    let text: String = typed
        .trim()
        .chars()
        .filter(|c| !c.is_control())
        .take(MAX_TEXT_CHARS)
        .collect();

    let db = context.read_connection().await?;
    let visible = context.caller.visible_sources();
    let mut subscriptions = subscriptions::list(&db, None).await?;
    subscriptions.retain(|subscription| visible.covers(&subscription.source));

    let groups = if text.is_empty() {
        vec![
            ("Needs attention", failures(&subscriptions)),
            ("Go to", best_matches(pages(&context), "")),
            ("Actions", actions(&context, "")),
        ]
    } else {
        vec![
            ("Events", event_links(&context, &db, &text).await?),
            ("Sources", best_matches(sources(&context), &text)),
            ("Subscriptions", subscription_links(&subscriptions, &text)),
            ("Go to", best_matches(pages(&context), &text)),
            ("Actions", actions(&context, &text)),
            ("Search", vec![search_link(&text)]),
            ("Guide", guide(&context, &text)),
        ]
    };

    let form = html! { form.lookup action="/jump" role="search" {
        input type="search" name="q" value=(text) aria-label="An id, a name or an action";
        button { "Find" }
    } };
    let results = html! { nav.card.targets id="found" aria-label="Results" {
        @for (heading, links) in groups.iter().filter(|(_, links)| !links.is_empty()) {
            div role="group" aria-label=(heading) {
                h2 { (heading) }
                @for link in links {
                    a href=(link.path) { (icon(link.icon)) span.cut { (emphasize(&link.text, &text)) } (link.remark) }
                }
            }
        }
    } };
    Ok(page_with(&context, "Jump to", form, results))
}

/// Renders `text` with the first occurrence of `typed` in bold.
fn emphasize(text: &str, typed: &str) -> Html {
    let Some(start) = text.to_ascii_lowercase().find(&typed.to_ascii_lowercase()) else {
        return html! { (text) };
    };
    let end = start + typed.len();
    html! { (text[..start]) b { (text[start..end]) } (text[end..]) }
}

/// Keeps the best few links that contain all typed words. An exact match comes first, followed by
/// links that begin with the typed text.
fn best_matches(mut links: Vec<JumpResult>, typed: &str) -> Vec<JumpResult> {
    let typed = typed.to_lowercase();
    links.retain(|link| {
        let text = link.text.to_lowercase();
        typed.split_whitespace().all(|word| text.contains(word))
    });

    links.sort_by_key(|link| {
        let text = link.text.to_lowercase();
        (text != typed, !text.starts_with(&typed))
    });
    links.truncate(MAX_RESULTS);
    links
}

async fn event_links(
    context: &RequestContext,
    db: &Connection,
    text: &str,
) -> Result<Vec<JumpResult>, Error> {
    let mut positions = by_number(context, db, text).await?;
    if !text.contains(char::is_whitespace) {
        positions.extend(by_id(context, db, text).await?);
    }
    positions.dedup();

    let titles = Titles::read(db, &context.state.schemes, &positions).await?;
    let link = |ListPosition {
                    source, sequence, ..
                }: &ListPosition| {
        let number = format!("{source}/{sequence}");
        let title = titles
            .get(source, *sequence)
            .map_or(number.clone(), |title| title.text());
        JumpResult::new("inbox", title, event_path(source, *sequence, "")).remark(&number)
    };
    Ok(positions.iter().map(link).collect())
}

/// Finds an event by its number, such as `demo/42`. A bare `42` finds event 42 of each source.
async fn by_number(
    context: &RequestContext,
    db: &Connection,
    text: &str,
) -> Result<Vec<ListPosition>, Error> {
    let without_source = text.parse().ok().map(|sequence| ("", sequence));
    let Some((source, sequence)) = parse_event_number(text).or(without_source) else {
        return Ok(Vec::new());
    };

    let visible = context.caller.visible_sources();
    let mut heads = heads(db).await?;
    heads.retain(|head| visible.covers(&head.source) && (1..=head.sequence).contains(&sequence));
    heads.retain(|head| source.is_empty() || head.source == source);

    let mut positions = Vec::new();
    for head in heads.into_iter().take(MAX_RESULTS) {
        let stored = store::show(db, &head.source, sequence, WITHOUT_BODY).await?;
        positions.extend(stored.map(|(event, _)| ListPosition::of_event(&event)));
    }
    Ok(positions)
}

/// Finds events by our event id, the provider's id, or the id of one of their deliveries.
async fn by_id(
    context: &RequestContext,
    db: &Connection,
    id: &str,
) -> Result<Vec<ListPosition>, Error> {
    let visible = context.caller.visible_sources();
    let filter = EventFilter {
        search: Search::default().with_key(id),
        schemes: context.state.schemes.clone(),
        limit: MAX_RESULTS,
        ..EventFilter::default()
    };

    // The search also matches event types, so keep only the rows that have this id.
    let page = events::list(db, &visible, &filter).await?;
    let rows = page.rows.iter().map(|(row, _)| row);
    let mut positions: Vec<_> = rows
        .filter(|row| row.ids().contains(&id))
        .map(|row| row.position())
        .collect();

    for delivery in deliveries::by_ids(db, &[id.into()]).await? {
        if visible.covers(&delivery.source) {
            positions.push(ListPosition::of_delivery(&delivery));
        }
    }
    Ok(positions)
}

fn sources(context: &RequestContext) -> Vec<JumpResult> {
    let visible = context.caller.visible_sources();
    let names = context
        .state
        .sources
        .names()
        .filter(|name| visible.covers(name));
    names
        .map(|name| JumpResult::new("bolt", name, format!("/sources/{}", encode(name))))
        .collect()
}

fn subscription_links(subscriptions: &[Subscription], text: &str) -> Vec<JumpResult> {
    let link = |subscription: &Subscription| {
        JumpResult::new(
            "send",
            &subscription.settings.name,
            format!("/subscriptions/{}", subscription.id),
        )
        .remark(&subscription.source)
    };

    match subscriptions
        .iter()
        .find(|subscription| subscription.id.to_string() == text)
    {
        Some(subscription) => vec![link(subscription)],
        None => best_matches(subscriptions.iter().map(link).collect(), text),
    }
}

fn failures(subscriptions: &[Subscription]) -> Vec<JumpResult> {
    let link = |subscription: &Subscription| {
        let text = format!("Failures of {}", subscription.settings.name);
        let list = ListAddress::of_tab(Tab::Failures).with(Param::Subscription, &subscription.id);
        JumpResult::new("failed", text, list.path())
    };

    let failing = subscriptions
        .iter()
        .filter(|subscription| subscription.failed > 0);
    failing.take(MAX_RESULTS).map(link).collect()
}

fn pages(context: &RequestContext) -> Vec<JumpResult> {
    let page = |(path, name, key): (&str, &str, &str)| JumpResult {
        remark: html! { @if !key.is_empty() { span.end.keys aria-hidden="true" { kbd { "G" } kbd { (key) } } } },
        ..JumpResult::new("arrow", name, path)
    };

    let failed = ListAddress::of_tab(Tab::Failures).path();
    let pending = ListAddress::of_tab(Tab::Waiting).path();
    // The pages that everybody may open, each with its shortcut (`g`, followed by this key).
    let common = [
        ("/", "Overview", "O"),
        (ListAddress::PATH, "Events", "E"),
        (failed.as_str(), "Failures", "D"),
        ("/sources", "Sources", "S"),
        ("/subscriptions", "Subscriptions", "U"),
        (pending.as_str(), "Waiting deliveries", ""),
        ("/help", "Guide", ""),
    ];

    let mut links: Vec<_> = common.map(page).into();
    if context.caller.browser.is_some() {
        links.push(JumpResult::new("arrow", "Your account", "/me"));
    }
    if context.caller.is_admin() {
        links.push(JumpResult::new("arrow", "Rejected requests", "/rejected"));
        links.extend(
            SETTINGS.map(|(path, name)| JumpResult::new("arrow", name, path).remark("Settings")),
        );
    }
    links
}

fn actions(context: &RequestContext, text: &str) -> Vec<JumpResult> {
    if !context.caller.is_admin() {
        return Vec::new();
    }

    let mut links = vec![
        JumpResult::new("plus", "New subscription", "/subscriptions/new"),
        JumpResult::new("plus", "Add a source", "/sources?new"),
    ];
    if text.is_empty() {
        return links;
    }

    links.push(JumpResult::new("plus", "New token", "/tokens?new"));
    links.push(JumpResult::new("plus", "Invite a user", "/users?new"));
    if context.state.config.managed_sources {
        links.extend(provider_links(text));
    }
    best_matches(links, text)
}

/// Links that add a source for the providers whose name begins with a typed word.
fn provider_links(text: &str) -> Vec<JumpResult> {
    let text = text.to_lowercase();
    let is_named = |title: &str| {
        let mut words = text.split_whitespace().filter(|word| word.len() > 1);
        words.any(|word| title.to_lowercase().starts_with(word))
    };

    hooks_verify::presets()
        .filter(|preset| !preset.is_synonym && is_named(preset.title))
        .map(|preset| {
            let path = format!("/sources?new&verifier={}", preset.name);
            JumpResult::new("plus", format!("Add a source for {}", preset.title), path)
        })
        .collect()
}

fn search_link(text: &str) -> JumpResult {
    JumpResult::new(
        "search",
        format!("Search events for “{text}”"),
        ListAddress::default().with(Param::Search, text).path(),
    )
}

fn guide(context: &RequestContext, text: &str) -> Vec<JumpResult> {
    let mut links = Vec::new();
    for section in best_sections(context.state.manual, text, MAX_SECTIONS) {
        let document = if section.heading == section.title {
            ""
        } else {
            section.title
        };
        links.push(JumpResult::new("book", section.heading, section.path).remark(document));
    }
    links
}
