//! The page of a delivery whose event is no longer stored, or was replayed to a subscription of
//! another source. Any other delivery redirects to the page of its event.

use super::pane::{Pane, SurroundingList};
use super::timeline::Timeline;
use crate::console::deliveries::delivery::{facts, is_shown_by_event, titles};
use crate::console::parts::outcome;
use crate::event_log::store::events::ListPosition;
use crate::http::error::Error;
use crate::http::{RequestContext, Response};
use crate::push::api::deliveries::find;
use crate::ui::links::event_path;
use crate::ui::list_address::Param;
use crate::ui::wording::date_time;
use maud::html;

pub(crate) async fn show(context: RequestContext) -> Result<Response, Error> {
    let detail = find(&context).await?;
    let delivery = &detail.delivery;
    let deliveries = std::slice::from_ref(delivery);
    let titles = titles(&context, &*context.connection().await?, deliveries).await?;

    let event = format!("{}/{}", delivery.source, delivery.sequence);
    if is_shown_by_event(delivery, &titles) {
        let kept = context.query.without(&["tab"]);
        let query =
            kept.with(Param::Recipient.name(), Some(&delivery.subscription_id)) + "&tab=deliveries";
        let path = event_path(&delivery.source, delivery.sequence, &query);
        return Ok(Response::see_other(path));
    }

    let surrounding = SurroundingList::read(&context, ListPosition::of_delivery(delivery)).await?;

    let refresh_seconds = if delivery.state.is_final() { 15 } else { 2 };
    let card = outcome::card(&detail).with_buttons(outcome::buttons(&context, &detail, true));
    let timeline = Timeline::of_deliveries(delivery.received_at.0, std::slice::from_ref(&detail));

    let pane = Pane {
        title: format!("{event} → {}", delivery.subscription_name),
        buttons: html! {},
        menu: html! {},
        facts: html! {
            @match titles.get(&delivery.source, delivery.sequence) {
                Some(title) => li {
                    a href=(event_path(&delivery.source, delivery.sequence, "")) { (title.text()) }
                },
                None => li { "The event is no longer stored" },
            }
            li { (date_time(delivery.received_at)) }
        },
        content: html! {
            section id="result" data-fresh=(refresh_seconds) aria-label="Result" { (card) }
            div.panel tabindex="0" role="group" aria-label="Attempts" {
                div id="timeline" data-fresh=(refresh_seconds) { (timeline.full()) }
                (facts(&detail))
            }
        },
    };
    Ok(pane.page(&context, surrounding))
}
