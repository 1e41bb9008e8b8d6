//! The tab Rejected. Only administrators see it, because a rejected request can contain anything.

use super::count::NewestUndelivered;
use super::query_bar;
use super::tabs::{TabCounts, tabs};
use super::view::ListView;
use crate::console::sources::rejected::{cause_table, request_table};
use crate::http::error::Error;
use crate::http::{RequestContext, Response, paging};
use crate::sources::store;
use crate::sources::store::rejected::{MAX_STORED, RejectionCause};
use crate::ui::fields::paging as paging_links;
use crate::ui::layout::full_page;
use crate::ui::list_address::{ListAddress, Param};
use hooks_inspector_api::sources::RejectedRequest;
use maud::html;

/// The rows of one page.
enum Rows<'a> {
    Causes(Vec<RejectionCause>),
    /// One cause of rejection (its *verdict*), and the requests that were rejected for it.
    Requests(&'a str, Vec<RejectedRequest>),
}

/// The rejected requests of all sources or of one, grouped by cause. `?cause=` lists the requests
/// with one cause.
pub(crate) async fn list(context: RequestContext) -> Result<Response, Error> {
    let address = ListAddress::of(&context.query);
    let source = address.text(Param::Source)?;
    let source = source.as_deref();
    let verdict = address.text(Param::Cause)?;
    let before: Option<i64> = paging::decode(context.query.get("cursor"))?;

    let db = context.connection().await?;
    let (rows, ids): (Rows<'_>, Vec<i64>) = if let Some(verdict) = &verdict {
        let requests = store::rejected::list(&db, source, Some(verdict), before).await?;
        let ids = requests.iter().map(|request| request.id).collect();
        (Rows::Requests(verdict, requests), ids)
    } else {
        let causes = store::rejected::causes(&db, source, before).await?;
        let ids = causes.iter().map(|cause| cause.newest.id).collect();
        (Rows::Causes(causes), ids)
    };
    let view = ListView::read(&context, &db, address.only(&[Param::Source])).await?;
    let undelivered = NewestUndelivered::read(&view, &db).await?;
    let counts = TabCounts::read(&view, &db, &undelivered).await?;
    drop(db);

    let is_full_page = ids.len() as i64 == MAX_STORED;
    // At most `MAX_STORED` requests are kept for each source, so a single source has no next page.
    let next = match ids.last() {
        Some(last) if is_full_page && source.is_none() => Some(paging::link(&context, last)),
        _ => None,
    };

    let table = match &rows {
        Rows::Causes(causes) => cause_table(&context, source, causes),
        Rows::Requests(verdict, requests) => request_table(source, verdict, requests),
    };
    let main = html! { main.workspace.alone id="main" {
        h1.sr { "Rejected requests" }
        (query_bar::for_rejected(&view))
        section.list aria-label="Rejected requests" {
            (tabs(&view, None, &counts, None))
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
