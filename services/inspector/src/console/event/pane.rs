//! The frame of whatever is open beside the list. `workspace.js` replaces it without loading the
//! page again.

use crate::console::list::filter::parse_filter;
use crate::console::list::{self, OpenEvent};
use crate::console::parts::source_tile::source_tile;
use crate::event_log::store::events::{EventRow, ListPosition};
use crate::events::{newer, older};
use crate::http::error::Error;
use crate::http::{RequestContext, Response};
use crate::ui::icons::icon;
use crate::ui::layout::notice;
use crate::ui::links::event_path;
use crate::ui::list_address::{ListAddress, Param};
use maud::{Markup, html};

/// An event, what remains of one, or a delivery without its event.
#[derive(Debug)]
pub struct Pane {
    pub event: ListPosition,
    pub title: String,
    /// The buttons beside the title.
    pub buttons: Markup,
    /// The links in the menu beside them.
    pub menu: Markup,
    /// The items of the list below the title.
    pub facts: Markup,
    pub content: Markup,
}

impl Pane {
    /// Renders the workspace with this pane. Takes its own connections.
    pub async fn page(self, context: &RequestContext) -> Result<Response, Error> {
        let list = ListAddress::of(&context.query)
            .without(&[Param::Recipient])
            .path();
        let menu = html! { (neighbours(context, &self.event).await?) (self.menu) };

        let pane = html! { article.event id="event" aria-labelledby="event-title" {
            header {
                div.line {
                    a.button.plain.square.back href=(list) aria-label="Back to the list" {
                        (icon("left"))
                    }
                    span.line.wide { (source_tile(&context.state.schemes, &self.event.source)) }
                    h2.cut id="event-title" title=(self.title) { (self.title) }
                }
                div.actions {
                    (self.buttons)
                    @if !menu.0.is_empty() { details.menu.right id="more" {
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
            position: self.event,
            title: self.title,
            pane,
        };
        list::page(context, Some(open)).await
    }
}

/// Links to the events before and after this one in the list that led here, if its rows are events.
async fn neighbours(context: &RequestContext, position: &ListPosition) -> Result<Markup, Error> {
    let address = ListAddress::of(&context.query);
    if address.lists_deliveries() || context.incoming.is_background() {
        return Ok(html! {});
    }

    // Without a valid filter, the neighbours are those of the whole list.
    let filter = parse_filter(context, &address, 1).unwrap_or_default();
    let db = context.reader().await?;
    let visible = context.caller.visible_sources();
    let newer_event = newer(&db, &visible, &filter, position).await?;
    let older_event = older(&db, &visible, &filter, position).await?;

    let query = context
        .query
        .only(&[&Param::FILTERS.map(Param::name)[..], &["tab", "view"]].concat())
        .to_string();
    let path = |event: &EventRow| event_path(&event.source, event.sequence, &query);
    Ok(html! {
        @if let Some(event) = &newer_event {
            a href=(path(event)) data-key="k" { (icon("left")) "Newer event" }
        }
        @if let Some(event) = &older_event {
            a href=(path(event)) data-key="j" { (icon("right")) "Older event" }
        }
    })
}
