//! The newest events of a source or a subscription, in the rows of the workspace.

use super::rows::plain_event_row;
use crate::event_log::titles::Titles;
use crate::events::{self, EventFilter, EventPage};
use crate::http::RequestContext;
use crate::http::error::Error;
use crate::ui::icons::styled_icon;
use crate::ui::list_address::ListAddress;
use hooks_core::event::delivery::SubscriptionId;
use maud::{Markup, html};

/// A few events, with a link to the others.
pub struct NewestEvents {
    pub events: EventPage,
    titles: Titles,
    list: ListAddress,
}

impl NewestEvents {
    /// Reads up to `limit` events of a source, or only those with a delivery to `subscription`.
    /// Takes its own connection.
    pub async fn read(
        context: &RequestContext,
        source: &str,
        subscription: Option<&SubscriptionId>,
        limit: usize,
    ) -> Result<Self, Error> {
        let filter = EventFilter {
            source: Some(source.to_owned()),
            subscription: subscription.cloned(),
            limit,
            ..EventFilter::default()
        };
        let db = context.connection().await?;
        let events = events::list(&db, &context.caller.visible_sources(), &filter).await?;

        let positions = Vec::from_iter(events.rows.iter().map(|(event, _)| event.position()));
        let titles = Titles::read(&db, &context.state.schemes, &positions).await?;

        let list = match subscription {
            Some(id) => ListAddress::of_subscription(id),
            None => ListAddress::of_source(source),
        };
        Ok(Self {
            events,
            titles,
            list,
        })
    }

    /// Renders a heading and a card. `histogram` stands above the rows, and may be empty.
    pub fn render(&self, context: &RequestContext, histogram: Markup) -> Markup {
        let query = self.list.query().to_string();

        html! {
            div.head {
                h2 { "Newest events" }
                div.buttons {
                    a.link href=(self.list.path()) { "All events" (styled_icon("right", "small")) }
                }
            }
            @if self.events.rows.is_empty() {
                div.card { p.quiet {
                    @if self.events.next.is_some() { "No recent events." } @else { "No events to show." }
                } }
            } @else {
                div.list.card {
                    (histogram)
                    ol.rows { @for (event, push) in &self.events.rows {
                        (plain_event_row(&context.state.schemes, event, push, &self.titles, &query))
                    } }
                }
            }
        }
    }
}
