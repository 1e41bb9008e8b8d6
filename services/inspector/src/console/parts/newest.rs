//! The newest events of a source or a subscription, in the same rows as the list of events uses.

use super::own_forward_results::OwnForwardResults;
use super::rows::EventRows;
use crate::event_log::titles::Titles;
use crate::events::{self, EventFilter, EventPage};
use crate::http::RequestContext;
use crate::http::error::Error;
use crate::ui::icons::styled_icon;
use crate::ui::list_address::ListAddress;
use hooks_core::event::delivery::SubscriptionId;
use hooks_postgres::with_short_lock_timeout;
use maud::{Html, html};

/// A few events, with a link to the others.
pub struct NewestEvents {
    pub events: EventPage,
    is_unavailable: bool,
    titles: Titles,
    own_results: OwnForwardResults,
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
        let visible = context.caller.visible_sources();

        // Don't wait for a locked partition. The rest of the page explains that problem, so it must
        // still appear.
        let read = with_short_lock_timeout(&db, events::list(&db, &visible, &filter)).await;
        let is_unavailable = matches!(
            read,
            Err(Error::Unavailable | Error::Busy | Error::TimeLimit)
        );
        let events = if is_unavailable {
            EventPage::default()
        } else {
            read?
        };

        let positions = Vec::from_iter(events.rows.iter().map(|(event, _)| event.position()));
        let titles = Titles::read(&db, &context.state.schemes, &positions).await?;
        let own_results = OwnForwardResults::of_rows(context, &db, &events.rows).await?;

        let list = match subscription {
            Some(id) => ListAddress::of_subscription(id),
            None => ListAddress::of_source(source),
        };
        Ok(Self {
            events,
            is_unavailable,
            titles,
            own_results,
            list,
        })
    }

    /// Renders a heading and a card. `histogram` goes above the rows, and may be empty.
    pub fn render(&self, context: &RequestContext, histogram: Html) -> Html {
        let query = self.list.query().to_string();
        let rows = EventRows {
            schemes: &context.state.schemes,
            titles: &self.titles,
            own_results: &self.own_results,
            query: &query,
            has_checkboxes: false,
            open: None,
        };

        html! {
            div.head {
                h2 { "Newest events" }
                div.buttons {
                    a.link href=(self.list.path()) { "All events" (styled_icon("right", "small")) }
                }
            }
            @if self.events.rows.is_empty() {
                div.card { div.empty { p {
                    @if self.is_unavailable { "The events can’t be read right now." }
                    @else if self.events.next.is_some() { "No recent events." }
                    @else { "No events to show. New ones will be listed here." }
                } } }
            } @else {
                div.list.card {
                    (histogram)
                    ol.rows { @for (event, deliveries) in &self.events.rows {
                        (rows.render(event, deliveries))
                    } }
                }
            }
        }
    }
}
