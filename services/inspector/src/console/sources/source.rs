//! The page of a source, with its subscriptions.

use crate::console::parts::status_list::{PAGE_ROWS, StatusList};
use crate::http::error::Error;
use crate::http::{RequestContext, Response};
use crate::problems::Problems;
use crate::sources::api::sources::describe;
use hooks_inspector_api::problems::ProblemQuery;
use hooks_inspector_api::sources::SourceStatus;
use maud::html;

pub async fn show(context: RequestContext) -> Result<Response, Error> {
    let source = describe(&context, context.param("name")).await?;
    let query = ProblemQuery {
        source: Some(source.name.clone()),
        subscription: None,
    };
    let problems = Problems::read(&context, std::slice::from_ref(&source), Some(&query)).await?;
    let list = StatusList::load(&context, &problems, Some(&source.name), 0..PAGE_ROWS).await?;
    let table = list.table(&context, Some(&source.name));

    let exists = source.status != SourceStatus::Deleted;
    let subscriptions = html! { @if exists || !list.rows.is_empty() { section id="subscriptions" {
        div.head {
            h2 { "Subscriptions" } @if exists { (list.add_button(&context, Some(&source.name))) }
        }
        (table)
    } } };

    super::list::show(context, source, &problems, subscriptions).await
}
