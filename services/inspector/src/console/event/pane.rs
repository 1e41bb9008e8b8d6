//! The *pane*, which shows an event or a delivery beside the list. `workspace.js` replaces the pane
//! without reloading the page.

use crate::console::list::filter::parse_filter;
use crate::console::list::workspace::{OpenEvent, Workspace};
use crate::console::parts::source_tile::source_tile;
use crate::event_log::store::events::{EventRow, ListPosition};
use crate::events::neighbour;
use crate::http::error::Error;
use crate::http::{RequestContext, Response};
use crate::ui::icons::icon;
use crate::ui::layout::notice;
use crate::ui::links::event_path;
use crate::ui::list_address::{ListAddress, Param};
use hooks_subscribe_api::Order;
use maud::{Html, html};

/// The list beside an open event, and the event's neighbours in that list.
pub struct SurroundingList<'a> {
    event: ListPosition,
    neighbours: Neighbours,
    workspace: Workspace<'a>,
}

impl<'a> SurroundingList<'a> {
    /// Reads the list and the neighbours, on database connections of its own.
    pub async fn read(context: &'a RequestContext, event: ListPosition) -> Result<Self, Error> {
        Ok(Self {
            neighbours: Neighbours::read(context, &event).await?,
            workspace: Workspace::read(context, Some(&event)).await?,
            event,
        })
    }
}

/// The contents of the pane: an event, an erased event, or a delivery without its event.
#[derive(Debug)]
pub struct Pane {
    pub title: String,
    /// The buttons beside the title.
    pub buttons: Html,
    /// The links in the "More actions" menu.
    pub menu: Html,
    /// The items of the list below the title.
    pub facts: Html,
    pub content: Html,
}

impl Pane {
    /// Renders the whole page: the list, with this pane beside it.
    pub fn page(self, context: &RequestContext, surrounding: SurroundingList<'_>) -> Response {
        let list = ListAddress::of(&context.query)
            .without(&[Param::Recipient])
            .path();
        let menu = html! { (surrounding.neighbours.links(context)) (self.menu) };
        let has_menu = !menu.clone().into_string().is_empty();

        let pane = html! { article.event id="event" aria-labelledby="event-title" {
            header {
                div.line {
                    a.button.plain.square.back href=(list) aria-label="Back to the list" {
                        (icon("left"))
                    }
                    span.line.wide { (source_tile(&context.state.schemes, &surrounding.event.source)) }
                    h2.cut id="event-title" title=(self.title) { (self.title) }
                }
                div.actions {
                    (self.buttons)
                    @if has_menu { details.menu.right id="more" {
                        summary.button.plain.square aria-label="More actions" { (icon("more")) }
                        div { (menu) }
                    } }
                    a.button.plain.square.close href=(list) aria-label="Close the event"
                        title="Close the event"
                    {
                        (icon("x"))
                    }
                }
                ul.facts { (self.facts) }
            }
            (notice(context))
            (self.content)
        } };

        let open = OpenEvent {
            position: surrounding.event,
            title: self.title,
            pane,
        };
        surrounding.workspace.page(Some(open))
    }
}

/// The events above and below the open event in the list. Both are None if the list shows
/// deliveries.
#[derive(Default)]
struct Neighbours {
    newer: Option<EventRow>,
    older: Option<EventRow>,
}

impl Neighbours {
    async fn read(context: &RequestContext, position: &ListPosition) -> Result<Self, Error> {
        let address = ListAddress::of(&context.query);
        if address.lists_deliveries() || context.incoming.is_background() {
            return Ok(Self::default());
        }

        // Without a valid filter, look for the neighbours among all events.
        let filter = parse_filter(context, &address, 1).unwrap_or_default();
        let db = context.read_connection().await?;
        let visible = context.caller.visible_sources();
        Ok(Self {
            newer: neighbour(&db, &visible, &filter, position, Order::OldestFirst).await?,
            older: neighbour(&db, &visible, &filter, position, Order::NewestFirst).await?,
        })
    }

    fn links(&self, context: &RequestContext) -> Html {
        let query = context
            .query
            .only(&[&Param::FILTERS.map(Param::name)[..], &["tab", "view"]].concat())
            .to_string();
        let path = |event: &EventRow| event_path(&event.source, event.sequence, &query);
        html! {
            @if let Some(event) = &self.newer {
                a href=(path(event)) data-key="k" { (icon("left")) "Newer event" }
            }
            @if let Some(event) = &self.older {
                a href=(path(event)) data-key="j" { (icon("right")) "Older event" }
            }
        }
    }
}
