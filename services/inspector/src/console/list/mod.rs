//! The workspace: the only list of events, with room for one event beside it.
//!
//! The parameter `push` names the tab. Failed and Pending list one row for each event and
//! subscription, and the other tabs list events.

mod causes;
mod count;
mod delivery_list;
mod empty;
mod event_list;
pub mod export;
mod histogram;
pub mod live;
mod phrase;
mod query_bar;
pub mod rejected;
mod tab;
mod tabs;

use self::count::Undelivered;
use self::tab::Tab;
use crate::event_log::store::events::ListPosition;
use crate::event_log::titles::Titles;
use crate::events::EventFilter;
use crate::events::api::event_filter;
use crate::events::undelivered::Scope;
use crate::http::caller::VisibleSources;
use crate::http::error::Error;
use crate::http::{Pairs, RequestContext, Response};
use crate::push::store::undelivered::with_replays_from;
use crate::push::subscriptions;
use crate::sources::store::sources::{Head, heads};
use crate::ui::icons::styled_icon;
use crate::ui::layout::{full_page, notice};
use crate::ui::links::{EVENT_FILTERS, event_path, parse_event_number, with_query};
use crate::ui::words::{grouped, prose};
use hooks_core::db::Connection;
use hooks_inspector_api::push::Subscription;
use maud::{Markup, html};
use time::OffsetDateTime;

/// How many rows a page of the list has.
const PAGE_ROWS: usize = 50;

/// The event that is open beside the list.
#[derive(Debug)]
pub struct OpenEvent {
    pub position: ListPosition,
    pub title: String,
    pub pane: Markup,
}

/// What all parts of the workspace need to know about the request.
#[derive(Debug)]
pub struct View<'a> {
    context: &'a RequestContext,
    /// The filters of the list.
    query: Pairs,
    tab: Tab,
    /// The filters without the page.
    filter: EventFilter,
    visible: VisibleSources,
    /// The heads of the visible sources. They are read before the rows, so that the live stream may
    /// repeat an event but never skips one.
    heads: Vec<Head>,
    /// The subscriptions whose deliveries the caller may see.
    subscriptions: Vec<Subscription>,
    /// The subscription that the list is limited to. It can be a deleted one.
    chosen: Option<Subscription>,
}

impl<'a> View<'a> {
    /// Reads what the filters in `query` refer to.
    pub async fn read(
        context: &'a RequestContext,
        db: &Connection,
        query: Pairs,
    ) -> Result<Self, Error> {
        let filter = parse_filter(context, &query, PAGE_ROWS)?;
        let visible = context.caller.visible_sources();
        let mut heads = heads(db).await?;
        heads.retain(|head| visible.covers(&head.source));

        let chosen = match filter.find_subscription(db, &visible).await? {
            Some(choice) => Some(subscriptions::show(db, &choice.id).await?),
            None => None,
        };

        Ok(Self {
            context,
            tab: Tab::of(filter.push),
            subscriptions: visible_subscriptions(db, &visible).await?,
            query,
            filter,
            visible,
            heads,
            chosen,
        })
    }

    /// The deliveries that this filter lists in Failed and Pending.
    fn scope<'b>(&'b self, filter: &'b EventFilter) -> Scope<'b> {
        let subscriptions = match &self.chosen {
            Some(chosen) => std::slice::from_ref(chosen),
            None => &self.subscriptions,
        };
        Scope {
            subscriptions,
            visible: &self.visible,
            filter,
        }
    }

    /// The heads of the sources whose events the tab All lists.
    fn listed_heads(&self) -> Vec<Head> {
        let heads = self
            .heads
            .iter()
            .filter(|head| self.filter.covers(&head.source));
        heads.cloned().collect()
    }

    fn has_search(&self) -> bool {
        !self.filter.search.is_empty()
    }

    fn has_period(&self) -> bool {
        self.filter.from.is_some() || self.filter.until.is_some()
    }

    fn is_first_page(&self) -> bool {
        !self.context.query.has("cursor")
    }

    /// The address of the newest page of the list.
    fn path(&self) -> String {
        with_query("/events", &self.query)
    }

    /// The address of the list with one parameter changed.
    fn path_with(&self, name: &str, value: Option<&str>) -> String {
        with_query("/events", self.query.with(name, value))
    }

    /// The address of the list with another period, or with none.
    fn path_with_period(&self, period: &[(&str, &str)]) -> String {
        let others = self.query.without(&["last", "from", "until"]);
        let query = Pairs::parse(&format!("{others}&{}", Pairs::from_slice(period)));
        with_query("/events", query)
    }
}

/// The subscriptions of the visible sources, and those to which their events were replayed.
async fn visible_subscriptions(
    db: &Connection,
    visible: &VisibleSources,
) -> Result<Vec<Subscription>, Error> {
    let mut all = subscriptions::list(db, None).await?;
    let Some(sources) = visible.names() else {
        return Ok(all);
    };

    let hidden_ids: Vec<_> = all
        .iter()
        .filter(|subscription| !visible.covers(&subscription.source))
        .filter(|subscription| subscription.failed > 0 || subscription.open > 0)
        .map(|subscription| &subscription.id)
        .collect();
    let recipients = with_replays_from(db, &hidden_ids, sources).await?;

    all.retain(|subscription| {
        visible.covers(&subscription.source) || recipients.contains(&subscription.id)
    });
    Ok(all)
}

/// One page of a tab.
struct ListPage {
    /// The form with the rows.
    listing: Markup,
    titles: Titles,
    /// When the event of each row was received.
    times: Vec<OffsetDateTime>,
    is_first: bool,
    /// The address of the next page.
    next: Option<String>,
}

impl ListPage {
    fn is_whole_list(&self) -> bool {
        self.is_first && self.next.is_none()
    }
}

pub async fn show(context: RequestContext) -> Result<Response, Error> {
    if let Some(path) = named_event(&context).await? {
        return Ok(Response::see_other(path));
    }
    if let Some(path) = phrase::better_search(&context).await? {
        return Ok(Response::see_other(path));
    }
    page(&context, None).await
}

/// The page of the event that the search names.
async fn named_event(context: &RequestContext) -> Result<Option<String>, Error> {
    let text = context.query.get("q").unwrap_or_default();
    let Some((source, sequence)) = parse_event_number(text) else {
        return Ok(None);
    };

    let heads = heads(&*context.reader().await?).await?;
    let exists = heads
        .iter()
        .any(|head| head.source == source && (1..=head.sequence).contains(&sequence));
    let is_visible = context.caller.visible_sources().covers(source);
    Ok((exists && is_visible).then(|| event_path(source, sequence, "")))
}

/// Renders the workspace, with or without an event.
pub async fn page(context: &RequestContext, open: Option<OpenEvent>) -> Result<Response, Error> {
    let position = open.as_ref().map(|open| &open.position);
    let list = match position {
        Some(position) if browser_has_list(context) => own_row(context, position).await?,
        _ => bar_and_list(context, position).await?,
    };

    let title = match &open {
        Some(open) => format!("{} · Events", open.title),
        None => "Events".to_owned(),
    };
    let main = html! { main.workspace.alone[open.is_none()] id="main" {
        h1.sr { "Events" }
        (list)
        @if let Some(open) = &open { (open.pane) }
    } };
    Ok(full_page(context, &title, main))
}

/// Whether the browser shows the list already. `workspace.js` then sends the header.
fn browser_has_list(context: &RequestContext) -> bool {
    context.incoming.is_background() || context.incoming.header("x-hooks-without-list").is_some()
}

/// A hidden list with the open row, from which the browser updates that row's result.
async fn own_row(context: &RequestContext, event: &ListPosition) -> Result<Markup, Error> {
    let filter = parse_filter(context, &context.query, 1).unwrap_or_default();
    let tab = Tab::of(filter.push);

    let row = if tab.lists_events() {
        event_list::own_row(context, &filter, event).await?
    } else {
        delivery_list::own_row(context, tab, event).await?
    };
    Ok(html! { ol id="own-row" hidden { (row) } })
}

/// Renders the search and the list. If a filter is invalid, the list says why instead.
async fn bar_and_list(
    context: &RequestContext,
    open: Option<&ListPosition>,
) -> Result<Markup, Error> {
    let query = context.query.only(&EVENT_FILTERS);
    // People act on these tabs, so they must not show an older state.
    let db = if matches!(query.get("push"), Some("failed" | "pending")) {
        context.connection().await?
    } else {
        context.reader().await?
    };

    if let Err(error) = parse_filter(context, &query, PAGE_ROWS) {
        let view = View::read(context, &db, Pairs::default()).await?;
        return Ok(html! {
            (query_bar::for_invalid_filter(context))
            section.list id="list" aria-label="Events" {
                (tabs::without_counts(&view))
                p.note.bad role="alert" { (prose(&error.to_string())) }
            }
        });
    }

    let view = View::read(context, &db, query).await?;
    let undelivered = Undelivered::read(&view, &db).await?;
    let causes = causes::Causes::read(&view, &db).await?;
    let page = match view.tab {
        Tab::Failed => delivery_list::failed(&view, &db, &undelivered, &causes, open).await?,
        Tab::Pending => delivery_list::pending(&view, &db, &undelivered, open).await?,
        _ => event_list::page(&view, &db, open).await?,
    };

    let summary = tabs::summary(&view, &db, &undelivered, &page).await?;
    let why = causes.card(&view, &db, &undelivered).await?;
    let bar = query_bar::show(&view, &db, &undelivered, &page).await?;

    Ok(html! {
        (bar)
        section.list id="list" aria-label="Events" {
            @if open.is_none() { (notice(context)) }
            (phrase::notice(&view))
            (summary.markup)
            (why)
            (page.listing)
            (foot(&view, &page, summary.total))
        }
    })
}

fn foot(view: &View<'_>, page: &ListPage, total: Option<count::Count>) -> Markup {
    let shown = grouped(page.times.len() as i64);

    html! { div.foot {
        span.keys data-script hidden { kbd { "J" } kbd { "K" } "Move" }
        span.keys data-script hidden { kbd { "X" } "Select" }
        @if view.tab == Tab::Failed && view.context.caller.is_operator() {
            span.keys data-script hidden { kbd { "T" } "Retry" }
        } @else {
            button.keys type="button" data-shortcuts data-script hidden { kbd { "?" } "All keys" }
        }
        (query_bar::actions(view, page, "link only-narrow"))

        span.end.num {
            @if let Some(total) = total && !page.times.is_empty() { (shown) " of " (total) }
        }
        @if !page.is_first { a.link href=(view.path()) { "Newest" } }
        @if let Some(next) = &page.next {
            a.link id="older" href=(next) rel="next" { "Older" (styled_icon("right", "small")) }
        } @else if page.is_first && view.tab == Tab::All {
            // `older-link.js` shows it once new events have pushed rows off this page.
            a.link id="older" href=(view.path()) hidden { "Older" (styled_icon("right", "small")) }
        }
    } }
}

/// Reads the filter of the list. It leaves out the relay's own events, unless their source or a
/// subscription is chosen.
pub fn parse_filter(
    context: &RequestContext,
    query: &Pairs,
    limit: usize,
) -> Result<EventFilter, Error> {
    causes::chosen(query)?;

    Ok(EventFilter {
        without_system: !query.has("subscription"),
        includes_skipped: true,
        limit,
        ..event_filter(context, query.only(&EVENT_FILTERS).deserialize()?)?
    })
}
