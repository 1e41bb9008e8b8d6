//! `GET /api/report`: the totals or the events, as JSON or as CSV.

use super::Scope;
use super::listing::{Listing, ListingPage};
use super::totals::Count;
use crate::accounts;
use crate::event_log::store::events::ListPosition;
use crate::events::api::{cursor_key, event_filter};
use crate::http::error::Error;
use crate::http::{Output, Query, RequestContext, Response, paging, steps};
use crate::push::api::deliveries::operator_sources;
use bytes::Bytes;
use futures_util::future::ready;
use futures_util::{Stream, StreamExt as _, TryStreamExt as _, stream};
use hooks_core::Timestamp;
use hooks_input::duration;
use hooks_input::moment::Zone;
use hooks_inspector_api::events::SearchQuery;
use hooks_inspector_api::push::StateFilter;
use hooks_inspector_api::report::{
    CommaList, EventOutcome, EventSheet, Grouping, MAX_PAGE_ROWS, Report, ReportFormat,
    ReportQuery, ReportedEvents,
};
use hooks_inspector_api::spreadsheet;
use hooks_inspector_domain::push::bulk_retry::{self, BulkFilter};
use hooks_server::routes::Operation;
use hooks_subscribe_api::Order;
use serde::Serialize;
use std::time::{Duration, Instant};
use utoipa::ToSchema;

/// How long a count runs before the response shows a sign of life.
const STEP_TIME: Duration = Duration::from_secs(5);
/// How long a report may spend finding out which retries would select exactly what it has counted.
const RETRY_CHECK_TIME: Duration = Duration::from_secs(3);

/// The totals, or with `events` a page of events. Line breaks precede totals that take long.
#[derive(Debug, Serialize, ToSchema)]
#[serde(untagged)]
enum ReportBody {
    Totals(Report),
    Events(ReportedEvents),
}

/// A response that is described as a [`ReportBody`], although it may be streamed.
#[derive(Debug)]
pub(crate) struct ReportResponse(Response);

impl Output for ReportResponse {
    fn into_response(self) -> Response {
        self.0
    }

    fn describe(operation: &mut Operation) {
        operation.add_json::<ReportBody>();
    }
}

pub(crate) async fn show(
    context: RequestContext,
    Query(query): Query<ReportQuery>,
) -> Result<ReportResponse, Error> {
    check_combination(&query)?;
    let zone = query.zone.as_deref().map_or(Ok(Zone::UTC), Zone::parse);
    let zone = zone.map_err(|error| error.within("zone"))?;
    let format = query.format.unwrap_or(ReportFormat::Json);

    let filter = event_filter(&context, selection(&query))?;
    let below = filter.below.clone();
    let scope = Scope::of_request(&context, filter).await?;
    if query.events != Some(true) {
        let by = CommaList::values(query.by.as_ref()).to_vec();
        let count = Count::new(scope, by, zone);
        return Ok(ReportResponse(totals(context, count, format).await?));
    }

    let outcomes = CommaList::values(query.outcome.as_ref()).to_vec();
    let fields = CommaList::values(query.fields.as_ref()).to_vec();
    let late = query.late.as_deref().map(duration::parse).transpose();
    let late = late.map_err(|error| error.within("late"))?;
    let listing = Listing::new(scope, Order::OldestFirst, outcomes).with_late(late);
    let listing = listing.with_fields(&context, &fields)?;

    let response = match format {
        ReportFormat::Json => {
            let limit = query.limit.unwrap_or(paging::DEFAULT_LIMIT) as usize;
            page_of_events(&context, &listing, below, limit).await?
        }
        ReportFormat::Csv => sheet_of_events(context, listing, EventSheet { fields, zone }),
    };
    Ok(ReportResponse(response))
}

/// Rejects parameters that the requested form would ignore.
fn check_combination(query: &ReportQuery) -> Result<(), Error> {
    let lists_events = query.events == Some(true);
    let has_pages = lists_events && query.format != Some(ReportFormat::Csv);
    let groupings = CommaList::values(query.by.as_ref()).len();

    let (name, message) = if groupings > Grouping::MAX {
        ("by", "takes one or two values")
    } else if lists_events && groupings > 0 {
        ("by", "is only for the totals, and not for `events`")
    } else if !lists_events && query.outcome.is_some() {
        ("outcome", "needs `events`")
    } else if !lists_events && query.late.is_some() {
        ("late", "needs `events`")
    } else if !lists_events && query.fields.is_some() {
        ("fields", "needs `events`")
    } else if !has_pages && query.limit.is_some() {
        ("limit", "needs `events` as JSON")
    } else if !has_pages && query.cursor.is_some() {
        ("cursor", "needs `events` as JSON")
    } else {
        return Ok(());
    };
    Err(Error::invalid_field(name, message))
}

/// The parameters that mean the same as in the list of events.
fn selection(query: &ReportQuery) -> SearchQuery {
    SearchQuery {
        source: query.source.clone(),
        subscription: query.subscription.clone(),
        q: query.q.clone(),
        whole_values: query.whole_values,
        event_type: query.event_type.clone(),
        provider_id: query.provider_id.clone(),
        last: query.last.clone(),
        from: query.from,
        until: query.until,
        cursor: query.cursor.clone(),
        ..SearchQuery::default()
    }
}

/// Responds with the totals. If they take longer than one step, the response begins at once and is
/// completed later, so that it has no time limit.
async fn totals(
    context: RequestContext,
    mut count: Count,
    format: ReportFormat,
) -> Result<Response, Error> {
    if count.advance(STEP_TIME).await? {
        let body = encode_totals(&context, count, format).await?;
        return Ok(with_format(format, |media| Response::new(200, media, body)));
    }

    // JSON may begin with line breaks, which keep proxies from giving up.
    let sign_of_life = match format {
        ReportFormat::Json => "\n",
        ReportFormat::Csv => "",
    };
    let runtime = context.state.runtime.clone();
    let parts = steps(
        runtime,
        (context, count),
        move |(context, mut count)| async move {
            check_access(&context).await?;
            if !count.advance(STEP_TIME).await? {
                return Ok((sign_of_life.into(), Some((context, count))));
            }
            Ok((encode_totals(&context, count, format).await?, None))
        },
    );
    Ok(streamed(format, parts))
}

async fn encode_totals(
    context: &RequestContext,
    count: Count,
    format: ReportFormat,
) -> Result<Vec<u8>, Error> {
    let mut report = count.finish().await?;
    if format == ReportFormat::Csv {
        return Ok(report.to_csv());
    }

    check_retries(context, &mut report).await?;
    let mut body = serde_json::to_vec(&ReportBody::Totals(report)).map_err(|_| Error::Internal)?;
    body.push(b'\n');
    Ok(body)
}

/// Asks the retry itself how many deliveries it would select. It selects all that are counted as
/// given up, so an equal number means the same ones. It selects more if the report has a search, or
/// if a replay was given up after its event had arrived.
async fn check_retries(context: &RequestContext, report: &mut Report) -> Result<(), Error> {
    let deadline = Instant::now() + RETRY_CHECK_TIME;
    let subscriptions = report.sources.iter_mut();

    for subscription in subscriptions.flat_map(|source| &mut source.subscriptions) {
        let given_up = subscription.total.count(EventOutcome::GivenUp);
        if given_up == 0 || Instant::now() > deadline {
            continue;
        }

        let filter = BulkFilter {
            subscription: Some(subscription.id.clone()),
            from: report.from.map(Into::into),
            until: report.until.map(Into::into),
            state: Some(StateFilter::Failed),
            operator_sources: operator_sources(context),
            ..BulkFilter::default()
        };
        // Counting millions of failures can take too long, which must not cost the report.
        let plan = bulk_retry::plan(&*context.connection().await?, &filter).await;
        subscription.is_retry_exact = plan.is_ok_and(|plan| plan.count == given_up);
    }
    Ok(())
}

async fn page_of_events(
    context: &RequestContext,
    listing: &Listing,
    below: Option<ListPosition>,
    limit: usize,
) -> Result<Response, Error> {
    let ListingPage { rows, next } = listing.page(below, limit).await?;

    let page = ReportedEvents {
        items: rows,
        next: (next.as_ref()).map(|position| paging::link(context, &cursor_key(position))),
        searched_to: next.map(|position| Timestamp(position.at)),
        unreadable: listing.scope.unjudged(),
        deleted_before: listing.scope.deleted_before().await?,
    };
    Ok(Response::json(200, &ReportBody::Events(page)))
}

/// Streams all events. An error in the middle cuts the connection, so that nobody takes a part of
/// the file for all of it.
fn sheet_of_events(context: RequestContext, listing: Listing, sheet: EventSheet) -> Response {
    let head = stream::once(ready(Ok(sheet.head())));
    let runtime = context.state.runtime.clone();

    let start = (context, listing, sheet, None);
    let lines = steps(
        runtime,
        start,
        |(context, listing, sheet, below)| async move {
            check_access(&context).await?;
            let page = listing.page(below, MAX_PAGE_ROWS as usize).await?;
            let lines = sheet.lines(&page.rows);
            Ok((
                lines,
                page.next.map(|next| (context, listing, sheet, Some(next))),
            ))
        },
    );
    streamed(ReportFormat::Csv, head.chain(lines))
}

/// Fails if the caller's permissions have changed, because a response can take hours.
async fn check_access(context: &RequestContext) -> Result<(), Error> {
    if !accounts::has_same_read_access(&context.state, &context.caller).await? {
        return Err(Error::Unauthorized);
    }
    Ok(())
}

fn streamed(
    format: ReportFormat,
    parts: impl Stream<Item = Result<Vec<u8>, std::io::Error>> + Send + 'static,
) -> Response {
    let chunks = parts.try_filter(|part| ready(!part.is_empty()));
    let response = with_format(format, |media| {
        Response::stream(media, chunks.map_ok(Bytes::from))
    });
    response.with_header("X-Accel-Buffering", "no")
}

/// Builds a response with the format's media type. CSV is offered as a download.
fn with_format(format: ReportFormat, respond: impl FnOnce(&str) -> Response) -> Response {
    match format {
        ReportFormat::Json => respond("application/json"),
        ReportFormat::Csv => respond(spreadsheet::MEDIA_TYPE)
            .with_header("Content-Disposition", "attachment; filename=\"report.csv\""),
    }
}
