//! Assembles the workspace: the search bar, the tabs, the rows, and the open event beside them.

use super::causes::Causes;
use super::count::{Count, NewestUndelivered, Received};
use super::delivery_list::{self, DeliveryList};
use super::event_list::{self, EventList};
use super::filter::parse_filter;
use super::page::{ListPage, PAGE_ROWS};
use super::phrase;
use super::query_bar::{self, FilterMenus};
use super::tabs::{ListSummary, TabCounts, tabs};
use super::view::ListView;
use crate::console::deliveries::retried::RetryOutcome;
use crate::console::parts::own_forward_results::OwnForwardResults;
use crate::event_log::store::events::ListPosition;
use crate::events::EventFilter;
use crate::http::error::Error;
use crate::http::{RequestContext, Response};
use crate::ui::icons::styled_icon;
use crate::ui::layout::{full_page, notice};
use crate::ui::list_address::{ListAddress, Tab};
use crate::ui::wording::{grouped, prose};
use hooks_postgres::Connection;
use maud::{Html, html};

/// The event that is open beside the list.
#[derive(Debug)]
pub struct OpenEvent {
    pub position: ListPosition,
    pub title: String,
    pub pane: Html,
}

/// Everything that the page shows, except for the open event.
pub struct Workspace<'a> {
    context: &'a RequestContext,
    content: WorkspaceContent<'a>,
}

enum WorkspaceContent<'a> {
    List(Box<List<'a>>),
    /// The requested filters are invalid. Holds a view without filters, and the error to show.
    InvalidFilter(Box<ListView<'a>>, Error),
    /// Only the open row. The browser already shows the list, and just updates that row's result.
    OpenRow(Option<OpenRow>),
}

enum OpenRow {
    Event(Box<event_list::OpenRow>),
    Delivery(Box<delivery_list::OpenRow>),
}

impl<'a> Workspace<'a> {
    /// Reads the list, alone or beside the event at `open`, on a database connection of its own.
    pub async fn read(
        context: &'a RequestContext,
        open: Option<&ListPosition>,
    ) -> Result<Self, Error> {
        let content = match open {
            Some(open) if browser_has_list(context) => {
                WorkspaceContent::OpenRow(read_open_row(context, open).await?)
            }
            _ => read_list(context, open).await?,
        };
        Ok(Self { context, content })
    }

    /// Renders the workspace, with or without an event.
    pub fn page(&self, open: Option<OpenEvent>) -> Response {
        let context = self.context;
        let list = match &self.content {
            WorkspaceContent::List(list) => list.render(open.as_ref().map(|open| &open.position)),
            WorkspaceContent::InvalidFilter(view, error) => invalid_filter(view, error),
            WorkspaceContent::OpenRow(row) => hidden_list(context, row.as_ref()),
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
        full_page(context, &title, main)
    }
}

/// Whether the browser already shows the list. That is so for a background refresh, and when
/// `workspace.js` opens an event and sends `X-Hooks-Without-List`.
fn browser_has_list(context: &RequestContext) -> bool {
    context.incoming.is_background() || context.incoming.header("x-hooks-without-list").is_some()
}

async fn read_open_row(
    context: &RequestContext,
    event: &ListPosition,
) -> Result<Option<OpenRow>, Error> {
    let address = ListAddress::of(&context.query);
    let (tab, filter) = match (address.tab(), parse_filter(context, &address, 1)) {
        (Some(tab), Ok(filter)) => (tab, filter),
        _ => (Tab::All, EventFilter::default()),
    };

    if tab.lists_events() {
        let row = event_list::OpenRow::read(context, &filter, event).await?;
        Ok(row.map(Box::new).map(OpenRow::Event))
    } else {
        let row = delivery_list::OpenRow::read(context, tab, event).await?;
        Ok(row.map(Box::new).map(OpenRow::Delivery))
    }
}

async fn read_list<'a>(
    context: &'a RequestContext,
    open: Option<&ListPosition>,
) -> Result<WorkspaceContent<'a>, Error> {
    // Read the retry's outcome before the rows, so that the rows include every failure that the
    // outcome counts.
    let outcome = RetryOutcome::read(context).await?;

    let address = ListAddress::filters_of(&context.query);
    // People retry and cancel deliveries from these tabs, so read them from the primary instead of
    // a standby.
    let db = if address.lists_deliveries() {
        context.connection().await?
    } else {
        context.read_connection().await?
    };

    if let Err(error) = parse_filter(context, &address, PAGE_ROWS) {
        let view = ListView::read(context, &db, ListAddress::default()).await?;
        return Ok(WorkspaceContent::InvalidFilter(Box::new(view), error));
    }

    let view = ListView::read(context, &db, address).await?;
    let list = List::read(view, &db, open, outcome).await?;
    Ok(WorkspaceContent::List(Box::new(list)))
}

fn hidden_list(context: &RequestContext, row: Option<&OpenRow>) -> Html {
    html! { ol id="own-row" hidden { @match row {
        Some(OpenRow::Event(row)) => (row.render(context)),
        Some(OpenRow::Delivery(row)) => (row.render(context)),
        None => {},
    } } }
}

fn invalid_filter(view: &ListView<'_>, error: &Error) -> Html {
    html! {
        (query_bar::for_invalid_filter(view.context))
        section.list id="list" aria-label="Events" {
            (tabs(view, Some(view.tab), &TabCounts::default(), None))
            p.note.bad role="alert" { (prose(&error.to_string())) }
        }
    }
}

/// A page of rows, with the search and the tabs above them.
struct List<'a> {
    view: ListView<'a>,
    undelivered: NewestUndelivered,
    causes: Causes,
    rows: Rows,
    summary: ListSummary,
    menus: FilterMenus,
}

enum Rows {
    Events(EventList),
    Deliveries(DeliveryList),
}

impl Rows {
    fn page(&self) -> &ListPage {
        match self {
            Self::Events(list) => &list.page,
            Self::Deliveries(list) => &list.page,
        }
    }

    fn own_results(&self) -> Option<&OwnForwardResults> {
        match self {
            Self::Events(list) => Some(&list.own_results),
            Self::Deliveries(_) => None,
        }
    }
}

impl<'a> List<'a> {
    async fn read(
        view: ListView<'a>,
        db: &Connection,
        open: Option<&ListPosition>,
        outcome: Option<RetryOutcome>,
    ) -> Result<Self, Error> {
        let (causes, undelivered) = Causes::read(&view, db).await?;
        let rows = match view.tab {
            Tab::Failures => Rows::Deliveries(
                delivery_list::read_failures(&view, db, &undelivered, &causes).await?,
            ),
            Tab::Waiting => {
                Rows::Deliveries(delivery_list::read_waiting(&view, db, &undelivered).await?)
            }
            _ => Rows::Events(event_list::read(&view, db, open).await?),
        };

        let page = rows.page();
        let received = Received::read(&view, db).await?;
        let all = received.as_ref().and_then(|counts| counts.listed(&view));
        let summary = ListSummary::read(&view, db, &undelivered, all, page, outcome).await?;
        let menus = FilterMenus::read(&view, db, page, received).await?;
        Ok(Self {
            view,
            undelivered,
            causes,
            rows,
            summary,
            menus,
        })
    }

    fn render(&self, open: Option<&ListPosition>) -> Html {
        let view = &self.view;
        let page = self.rows.page();
        let own_results = self.rows.own_results();
        let rows = match &self.rows {
            Rows::Events(list) => event_list::render(view, list, open),
            Rows::Deliveries(list) => delivery_list::render(
                view,
                list,
                &self.undelivered,
                &self.causes,
                &self.summary,
                open,
            ),
        };

        html! {
            (query_bar::show(view, &self.menus, &self.undelivered, self.causes.chosen(), page))
            section.list id="list" aria-label="Events" {
                @if open.is_none() { (notice(view.context)) }
                (phrase::notice(view))
                (self.summary.render(view, own_results))
                (self.causes.card(view, &self.undelivered))
                (rows)
                (foot(view, page, self.summary.total, own_results))
            }
        }
    }
}

fn foot(
    view: &ListView<'_>,
    page: &ListPage,
    total: Option<Count>,
    own_results: Option<&OwnForwardResults>,
) -> Html {
    let shown = grouped(page.times.len() as i64);

    html! { div.foot {
        span.keys data-script hidden { kbd { "J" } kbd { "K" } "Move" }
        span.keys data-script hidden { kbd { "X" } "Select" }
        @if view.tab == Tab::Failures && view.context.caller.is_operator() {
            span.keys data-script hidden { kbd { "T" } "Retry" }
        } @else if own_results.is_some_and(OwnForwardResults::is_connected) {
            span.keys data-script hidden { kbd { "L" } "Replay to my laptop" }
        } @else {
            button.keys type="button" data-shortcuts data-script hidden { kbd { "?" } "All keys" }
        }
        (query_bar::actions(view, page, "link only-narrow"))

        span.end.num id="shown" {
            @if let Some(total) = total && !page.times.is_empty() {
                span data-shown { (shown) } " of " (total.live())
            }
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
