//! The tab Rejected. Only administrators see it, because a rejected request can contain anything.

use super::view::View;
use super::{query_bar, tabs};
use crate::console::sources::rejected::{SourceColumn, cause_table, request_table};
use crate::http::error::Error;
use crate::http::{RequestContext, Response, paging};
use crate::sources::store;
use crate::sources::store::rejected::MAX_STORED;
use crate::ui::fields::paging as paging_links;
use crate::ui::layout::full_page;
use crate::ui::list_address::{ListAddress, Param};
use maud::{Markup, html};

/// The rejected requests of all sources or of one, grouped by cause. `?cause=` lists those of one
/// cause.
pub async fn list(context: RequestContext) -> Result<Response, Error> {
    let address = ListAddress::of(&context.query);
    let source = address.text(Param::Source)?;
    let source = source.as_deref();
    let verdict = address.text(Param::Cause)?;
    let before: Option<i64> = paging::cursor(&context)?;

    let db = context.connection().await?;
    let (table, ids): (Markup, Vec<i64>) = if let Some(verdict) = &verdict {
        let requests = store::rejected::list(&db, source, Some(verdict), before).await?;
        let ids = requests.iter().map(|request| request.id).collect();
        (request_table(source, verdict, &requests), ids)
    } else {
        let causes = store::rejected::causes(&db, source, before).await?;
        let ids = causes.iter().map(|cause| cause.newest.id).collect();
        (
            cause_table(&context, source, &causes, SourceColumn::Shown),
            ids,
        )
    };
    let view = View::read(&context, &db, address.only(&[Param::Source])).await?;
    let tabs = tabs::for_rejected(&view, &db).await?;
    drop(db);

    let is_full_page = ids.len() as i64 == MAX_STORED;
    // One source has no more than a page.
    let next = match ids.last() {
        Some(last) if is_full_page && source.is_none() => Some(paging::link(&context, last)),
        _ => None,
    };

    let main = html! { main.workspace.alone id="main" {
        h1.sr { "Rejected requests" }
        (query_bar::for_rejected(&view))
        section.list aria-label="Rejected requests" {
            (tabs)
            div.rows {
                (table)
                @if !ids.is_empty() {
                    p.hint.advice {
                        "These are samples: one per second and cause, and the newest 100 of each source."
                    }
                }
                div.advice { (paging_links(&context, next.as_deref())) }
            }
        }
    } };
    Ok(full_page(&context, "Rejected requests", main))
}
