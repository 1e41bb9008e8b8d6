//! The *workspace*: the console's list of events, with room for one open event beside it.
//!
//! The tabs Failures and Waiting have one row for each event and subscription. The other tabs have
//! one row for each event.

mod causes;
mod count;
mod delivery_list;
mod empty;
mod event_list;
pub mod export;
pub(super) mod filter;
mod histogram;
pub mod live;
mod page;
mod phrase;
mod query_bar;
pub mod rejected;
mod tabs;
mod view;
pub(super) mod workspace;

use self::workspace::Workspace;
use crate::console::typed_times;
use crate::http::error::Error;
use crate::http::{RequestContext, Response};
use crate::sources::store::sources::heads;
use crate::ui::links::{event_path, parse_event_number};
use crate::ui::list_address::{ListAddress, Param};

pub(crate) async fn show(context: RequestContext) -> Result<Response, Error> {
    if let Some(redirect) = typed_times::redirect(&context)? {
        return Ok(redirect);
    }
    if let Some(path) = named_event(&context).await? {
        return Ok(Response::see_other(path));
    }
    if let Some(path) = phrase::better_search(&context).await? {
        return Ok(Response::see_other(path));
    }

    let workspace = Workspace::read(&context, None).await?;
    Ok(workspace.page(None))
}

/// If the search names an existing event, such as `stripe/42`, returns that event's path.
async fn named_event(context: &RequestContext) -> Result<Option<String>, Error> {
    let address = ListAddress::of(&context.query);
    let text = address.get(Param::Search).unwrap_or_default();
    let Some((source, sequence)) = parse_event_number(text) else {
        return Ok(None);
    };

    let heads = heads(&*context.read_connection().await?).await?;
    let exists = heads
        .iter()
        .any(|head| head.source == source && (1..=head.sequence).contains(&sequence));
    let is_visible = context.caller.visible_sources().covers(source);
    Ok((exists && is_visible).then(|| event_path(source, sequence, "")))
}
