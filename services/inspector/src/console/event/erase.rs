//! Erases one event from its page.

use crate::erasure::store;
use crate::http::error::Error;
use crate::http::{RequestContext, Response};
use crate::ui::confirm::Confirmation;
use crate::ui::links::event_path;
use crate::ui::wording::prose;
use hooks_inspector_api::erasure::{EventKey, NewErasure};
use maud::html;

fn event_key(context: &RequestContext) -> Result<EventKey, Error> {
    Ok(EventKey {
        source: context.param("source").to_owned(),
        sequence: context.sequence()?,
    })
}

/// Asks before the event is erased.
pub(crate) async fn confirm(context: RequestContext) -> Result<Response, Error> {
    let event = event_key(&context)?;
    let event_page = event_path(&event.source, event.sequence, "");
    let intact_event = store::find(&*context.connection().await?, &event).await?;
    if intact_event.is_none() {
        return Err(Error::NotFound("event, or it is erased already"));
    }

    let facts = [
        (
            "Erased",
            "Its body, headers, path and sender's address, and the responses of receivers",
        ),
        ("Kept", "Its number, ids, type and time"),
        (
            "Deliveries",
            "Cancelled unless they were delivered, and nobody can replay the event",
        ),
        (
            "Rejected requests",
            "Those with the same data stay. `hooksctl events erase --containing` deletes them.",
        ),
    ];

    let confirmation = Confirmation {
        question: format!("Erase {event}?"),
        consequence: html! {
            "You cannot undo this. Backups and receivers keep their copies: see "
            a href="/help/operate/retention#erase-a-persons-data" { "Erase a person's data" } "."
        },
        facts: facts.map(|(name, text)| (name, prose(text))).into(),
        action: format!("{event_page}/erase"),
        back: event_page,
        button: Some("Erase event".to_owned()),
        loses_data: true,
        ..Confirmation::default()
    };
    Ok(confirmation.respond(&context))
}

pub(crate) async fn erase(context: RequestContext) -> Result<Response, Error> {
    let event = event_key(&context)?;
    let event_page = event_path(&event.source, event.sequence, "");
    let erasure = NewErasure {
        events: vec![event],
        ..NewErasure::default()
    };

    crate::erasure::erase(&*context.connection().await?, &context.actor(), &erasure).await?;
    Ok(Response::see_other(event_page))
}
