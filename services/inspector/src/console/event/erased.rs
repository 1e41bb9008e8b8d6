//! The page of an erased event: what remains of it, and who had received it.

use super::pane::{Pane, SurroundingList};
use super::timeline::Timeline;
use crate::console::deliveries::delivery;
use crate::console::parts::outcome::{ResultCard, buttons, card};
use crate::event_log::store::erased::ErasedEvent;
use crate::event_log::store::events::ListPosition;
use crate::events::api::find_erased;
use crate::http::error::Error;
use crate::http::{RequestContext, Response};
use crate::push::api::deliveries::details;
use crate::push::store::deliveries::ids_by_event;
use crate::ui::fields::copyable;
use crate::ui::links::event_name;
use crate::ui::wording::{Tone, date_and_age, date_and_age_or, recent_time, time_ago};
use hooks_core::Timestamp;
use hooks_inspector_api::erasure::{EventKey, ReceiptLine};
use maud::html;

pub(crate) async fn show(
    context: &RequestContext,
    source: &str,
    sequence: i64,
) -> Result<Response, Error> {
    let ErasedEvent { event, erased_at } = find_erased(context, source, sequence).await?;
    let deliveries = {
        let db = context.connection().await?;
        let ids = ids_by_event(&db, source, sequence).await?;
        details(context, &db, &ids).await?
    };

    let surrounding = SurroundingList::read(context, ListPosition::of_event(&event)).await?;

    let receipt = ReceiptLine {
        event: EventKey {
            source: source.to_owned(),
            sequence,
        },
        received_at: Timestamp(event.received_at),
    };

    let notice = ResultCard::new(
        Tone::Idle,
        html! { "This event was erased " (time_ago(erased_at)) },
        html! { "Its body, headers, path and sender are gone, and it cannot be sent again." },
    );
    let content = html! {
        section id="result" data-erased aria-label="Result" {
            (notice)
            @for detail in deliveries.iter().filter(|detail| !detail.delivery.is_delivered()) {
                (card(detail).with_buttons(buttons(context, detail, false)))
            }
        }
        div.panel tabindex="0" role="group" aria-label="What remains" {
            (Timeline::of_deliveries(event.received_at, &deliveries).full())
            dl.facts {
                dt { "Event id" } dd { (copyable("event-id", &event.event_id)) }
                dt { "Provider's id" } dd { (copyable("provider-id", event.provider_or_event_id())) }
                dt { "Provider's time" } dd {
                    (date_and_age_or(event.provider_timestamp, "none given"))
                }
                dt { "Erased" } dd { (date_and_age(erased_at)) }
                dt { "Receipt" } dd {
                    (copyable("receipt", &receipt.to_string()))
                    p.hint {
                        "Keep this line in a file, so that you can "
                        a href="/help/operate/retention#erase-again-after-a-restore" {
                            "erase the event again after a restore"
                        } "."
                    }
                }
            }
            @for detail in &deliveries { (delivery::facts(detail)) }
        }
    };

    let pane = Pane {
        title: event_name(event.event_type.as_deref(), &event.method),
        buttons: html! {},
        menu: html! {},
        facts: html! { li { (source) "/" (sequence) } li { (recent_time(event.received_at)) } },
        content,
    };
    Ok(pane.page(context, surrounding))
}
