//! Erases one event from its page.

use crate::erasure::store;
use crate::http::error::Error;
use crate::http::{RequestContext, Response};
use crate::ui::fields::button;
use crate::ui::layout::detail;
use crate::ui::links::event_path;
use hooks_inspector_api::erasure::{EventKey, NewErasure};
use maud::html;

fn event_key(context: &RequestContext) -> Result<EventKey, Error> {
    Ok(EventKey {
        source: context.param("source").to_owned(),
        sequence: context.sequence()?,
    })
}

/// Asks for a confirmation. It has a page of its own, because a dialog needs scripts.
pub async fn confirm(context: RequestContext) -> Result<Response, Error> {
    let event = event_key(&context)?;
    let event_page = event_path(&event.source, event.sequence, "");
    let intact_event = store::find(&*context.connection().await?, &event).await?;
    if intact_event.is_none() {
        return Err(Error::NotFound("event, or it is erased already"));
    }

    let content = html! { div.card {
        ul {
            li {
                "Its body, headers, path and sender's address are erased, with the responses of \
                 receivers."
            }
            li { "Its waiting, retrying and given-up deliveries are cancelled, and nobody can replay it." }
            li { "Its number, ids, type and time stay." }
            li {
                "Rejected requests with the same data stay. "
                code { "hooksctl events erase --containing" } " deletes them."
            }
        }
        p {
            "You cannot undo this. Backups and receivers keep their copies: see "
            a href="/help/guides/erase" { "Erase a person's data" } "."
        }
        div.buttons {
            (button(&context, &format!("{event_page}/erase"), "Erase event", "danger", None))
            a.button href=(event_page) { "Cancel" }
        }
    } };

    Ok(detail(
        &context,
        (&event.to_string(), &event_page),
        &format!("Erase {event}?"),
        content,
    ))
}

pub async fn erase(context: RequestContext) -> Result<Response, Error> {
    let event = event_key(&context)?;
    let event_page = event_path(&event.source, event.sequence, "");
    let erasure = NewErasure {
        events: vec![event],
        ..NewErasure::default()
    };

    crate::erasure::erase(&*context.connection().await?, &context.actor(), &erasure).await?;
    Ok(Response::see_other(event_page))
}
