//! `GET /subscribe/{source}/events…`: lists, exports and fetches stored events of any age.

use super::auth;
use super::input::{Query, RequestContext};
use crate::error::RequestError;
use crate::frame::{self, MAX_INLINE_BODY_BYTES};
use crate::search::{self, ContentConditions, EventScan, ScanPage, ToItem};
use crate::store::{self, ListedEvent, StoredEvent, Token};
use actix_web::HttpResponse;
use actix_web::body::{MessageBody, SizedStream};
use actix_web::http::header;
use actix_web::web::Json;
use bytes::Bytes;
use hooks_core::Timestamp;
use hooks_core::api::{Page, SearchPage, Unjudged};
use hooks_core::db::duplicates;
use hooks_core::event::Duplicates;
use hooks_core::timing::day::Day;
use hooks_core::timing::timestamp::check_period;
use hooks_filter::EventSearch;
use hooks_postgres::Connection;
use hooks_server::admission::RequestKind;
use hooks_server::body_memory::{self, ReservedMemory};
use hooks_subscribe_api::export::{self, LineEndings, OpenLine};
use hooks_subscribe_api::{
    CountQuery, EventCount, EventDelivery, EventDetail, EventSummary, ListQuery, Order,
};
use hooks_verify::Locations;
use serde::Serialize;
use std::convert::Infallible;
use std::sync::Arc;

pub(super) const OCTET_STREAM: &str = "application/octet-stream";

/// Lists one page of events, without their headers and bodies.
pub(super) async fn list(
    context: RequestContext,
    Query(query): Query<ListQuery>,
) -> Result<HttpResponse, RequestError> {
    let token = authorized_token(&context).await?;
    let source = context.source().to_owned();
    let query = query?;
    let conditions = parse_conditions(&context, &query)?;
    if conditions.tests_body() {
        auth::authorize_bodies(&context, &token, &source).await?;
    }

    let scan_query = query.clone();
    let reading = context.service.database.read(async move |connection| {
        let scan = EventScan::new(&connection, &source, &scan_query, conditions).await?;
        let page = scan.list().await?;
        let hints = scan.hints(&page).await?;
        Ok((page, hints, scan.locations))
    });
    let (page, hints, locations) = reading.await?;

    let next = page
        .next_cursor
        .map(|sequence| next_link(context.source(), "events", &query, sequence));
    let unreadable = page.unjudged;
    let items = page
        .items
        .into_iter()
        .map(|listed| summary(listed, &locations))
        .collect();
    let page = Page { items, next };
    large_json(
        &context,
        &token,
        &SearchPage {
            page,
            hints,
            searched_to: None,
            unreadable,
        },
    )
}

/// Exports one page of events. Each page is a complete export of its own, and has a
/// `Content-Length`.
pub(super) async fn export(
    context: RequestContext,
    Query(query): Query<ListQuery>,
) -> Result<HttpResponse, RequestError> {
    let token = authorized_token(&context).await?;
    auth::authorize_bodies(&context, &token, context.source()).await?;
    let mut query = query?;
    query.order.get_or_insert(Order::OldestFirst);
    let conditions = parse_conditions(&context, &query)?;

    let to_line: ToItem<OpenLine> = |_, stored, places| export::open_line(&stored.event, places);
    let (mut page, memory) = read_content(&context, &token, &query, conditions, to_line).await?;
    for line in &mut page.items {
        line.wrap_body(|body| memory.attach(body));
    }

    let mut endings = LineEndings::default();
    let lines: Vec<_> = page
        .items
        .into_iter()
        .map(|line| line.after(&mut endings))
        .collect();
    let last_ending = Bytes::from(endings.finish());
    let length = measure(lines.clone()).await? + last_ending.len();
    let chunks = lines.into_iter().flatten().chain([last_ending]);

    let mut response = HttpResponse::Ok();
    response.content_type(export::MEDIA_TYPE);
    if let Some(sequence) = page.next_cursor {
        let next = next_link(context.source(), "export", &query, sequence);
        response.insert_header((header::LINK, format!("<{next}>; rel=\"next\"")));
    }
    let response = response.body(download(length, chunks));
    Ok(naming_unjudged(response, &page.unjudged))
}

/// Adds the header that names the events which a page leaves out, because they can't be judged.
fn naming_unjudged(mut response: HttpResponse, unjudged: &Unjudged) -> HttpResponse {
    if !unjudged.is_empty()
        && let Ok(names) = unjudged.names().join(", ").try_into()
    {
        let name = header::HeaderName::from_static(export::UNREADABLE_HEADER);
        response.headers_mut().insert(name, names);
    }
    response
}

/// Lists one page of events with their content, as the stream has them.
pub(super) async fn messages(
    context: RequestContext,
    Query(query): Query<ListQuery>,
) -> Result<HttpResponse, RequestError> {
    let token = authorized_token(&context).await?;
    auth::authorize_bodies(&context, &token, context.source()).await?;
    let mut query = query?;
    query.order.get_or_insert(Order::OldestFirst);
    let conditions = parse_conditions(&context, &query)?;

    let whole: ToItem<StoredEvent> = |_, stored, _| stored;
    let (mut page, memory) = read_content(&context, &token, &query, conditions, whole).await?;
    for stored in &mut page.items {
        if token.reads_credentials
            && let Some(unmasked) = stored.with_credentials()
        {
            *stored = unmasked;
        }
    }

    // `large_json` reserves the memory for the response instead.
    drop(memory);
    let next = page.next_cursor;
    let messages = Page {
        items: page.items.iter().map(frame::to_api_event).collect(),
        next: next.map(|sequence| next_link(context.source(), "messages", &query, sequence)),
    };
    let response = large_json(&context, &token, &messages)?;
    Ok(naming_unjudged(response, &page.unjudged))
}

/// Reads a page of events with their content as soon as there is memory for it. It holds no database
/// connection while it waits for that memory.
async fn read_content<T: Send + 'static>(
    context: &RequestContext,
    token: &Token,
    query: &ListQuery,
    conditions: Arc<ContentConditions>,
    convert: ToItem<T>,
) -> Result<(ScanPage<T>, ReservedMemory), RequestError> {
    let database = &context.service.database;
    let source = context.source().to_owned();
    let query = query.clone();

    let listing = database.read({
        let source = source.clone();
        let query = query.clone();
        async move |connection| search::export_candidates(&connection, &source, &query).await
    });
    let candidates = listing.await?;

    let bytes = candidates
        .events
        .iter()
        .map(ListedEvent::content_bytes)
        .sum();
    let memory = reserve_memory(context, token, bytes).await?;

    let reading = database.read(async move |connection| {
        let scan = EventScan::new(&connection, &source, &query, conditions).await?;
        let limit = query.limit.unwrap_or(search::MAX_EVENTS);
        scan.collect_matches(candidates, limit, convert).await
    });
    Ok((reading.await?, memory))
}

/// Measures the lines in bytes. It uses a blocking thread, because encoding a large body would
/// delay streams.
async fn measure(lines: Vec<OpenLine>) -> Result<usize, RequestError> {
    let measuring = tokio::task::spawn_blocking(move || lines.iter().map(OpenLine::measure).sum());
    measuring
        .await
        .map_err(|_| RequestError::TooManyConnections)
}

fn parse_conditions(
    context: &RequestContext,
    query: &ListQuery,
) -> Result<Arc<ContentConditions>, RequestError> {
    check_period(query.from, query.until)?;
    let search = EventSearch::parse(query.q.as_deref().unwrap_or_default())?
        .with_whole_values(query.whole_values);
    Ok(Arc::new(ContentConditions {
        filter: context.filter(query.filter.as_deref())?,
        search,
    }))
}

fn next_link(source: &str, route: &str, query: &ListQuery, sequence: i64) -> String {
    // Every member of the query is a single value, so this cannot fail.
    let parameters = serde_html_form::to_string(query.continue_after(sequence)).unwrap_or_default();
    format!("/subscribe/{source}/{route}?{parameters}")
}

async fn reserve_memory(
    context: &RequestContext,
    token: &Token,
    bytes: i64,
) -> Result<ReservedMemory, RequestError> {
    let memory = &context.service.download_memory;
    let reserved = memory.reserve(token.client_id, bytes as usize).await;
    reserved.ok_or(RequestError::TooManyDownloads)
}

/// Responds with JSON, which counts against the client's memory for downloads until it is sent.
fn large_json(
    context: &RequestContext,
    token: &Token,
    value: &impl Serialize,
) -> Result<HttpResponse, RequestError> {
    // No member of an event can fail to serialise.
    let json = serde_json::to_vec(value).unwrap_or_default();
    let memory = &context.service.download_memory;
    let Some(json) = memory.try_keep(token.client_id, json.into()) else {
        return Err(RequestError::TooManyDownloads);
    };

    let response = HttpResponse::Ok()
        .content_type("application/json")
        .body(download(json.len(), body_memory::chunks(json)));
    Ok(response)
}

fn summary(listed: ListedEvent, locations: &Locations) -> EventSummary {
    EventSummary {
        provider_id: listed
            .provider_id
            .unwrap_or_else(|| listed.event_id.clone()),
        provider_timestamp: listed.provider_timestamp.map(Timestamp),
        received_at: listed.received_at.into(),
        event_id: listed.event_id,
        sequence: listed.sequence,
        method: listed.method,
        path: locations.masked_target(&listed.target),
        event_type: listed.event_type,
        body_bytes: listed.body_bytes,
        body_sha256: hex::encode(&listed.body_sha256),
        remote_addr: listed.remote_addr,
    }
}

/// Counts the stored events after a sequence.
pub(super) async fn count(
    context: RequestContext,
    Query(query): Query<CountQuery>,
) -> Result<Json<EventCount>, RequestError> {
    authorized_token(&context).await?;
    let source = context.source().to_owned();
    let after = query?.since.unwrap_or(0);

    let database = &context.service.database;
    let count = database
        .run(async move |connection| store::count_after(&connection, &source, after).await)
        .await?;
    Ok(Json(EventCount { count }))
}

/// Shows an event with its deliveries and its duplicates.
pub(super) async fn show(context: RequestContext) -> Result<HttpResponse, RequestError> {
    let token = authorized_token(&context).await?;
    auth::authorize_bodies(&context, &token, context.source()).await?;
    let source = context.source().to_owned();
    let sequence = context.sequence()?;

    let database = &context.service.database;
    let reading =
        database.read(async move |connection| read_detail(&connection, &source, sequence).await);
    let Some(mut detail) = reading.await? else {
        return Err(not_found_reason(&context).await?);
    };

    if token.reads_credentials
        && let Some(unmasked) = detail.event.with_credentials()
    {
        detail.event = unmasked;
    }

    let detail = EventDetail {
        event: frame::to_api_event(&detail.event),
        deliveries: detail.deliveries,
        duplicates: detail.duplicates,
    };
    large_json(&context, &token, &detail)
}

/// What the database has about one event.
struct StoredDetail {
    event: StoredEvent,
    deliveries: Vec<EventDelivery>,
    duplicates: Duplicates,
}

async fn read_detail(
    connection: &Connection,
    source: &str,
    sequence: i64,
) -> Result<Option<StoredDetail>, tokio_postgres::Error> {
    let Some(day) = store::day_containing(connection, source, sequence).await? else {
        return Ok(None);
    };

    let event = store::event(connection, source, sequence, day, MAX_INLINE_BODY_BYTES).await?;
    let deliveries = store::deliveries(connection, source, sequence).await?;
    let duplicates = duplicates::for_event(connection, source, sequence).await?;

    Ok(event.map(|event| StoredDetail {
        event,
        deliveries,
        duplicates,
    }))
}

/// Sends the body of an event as an attachment.
pub(super) async fn body(context: RequestContext) -> Result<HttpResponse, RequestError> {
    let token = authorized_token(&context).await?;
    auth::authorize_bodies(&context, &token, context.source()).await?;
    let source = context.source().to_owned();
    let sequence = context.sequence()?;

    let disposition = format!("attachment; filename=\"{source}-{sequence}\"");
    let Some(body) = load_body(&context, &token, source, sequence).await? else {
        return Err(not_found_reason(&context).await?);
    };

    let response = HttpResponse::Ok()
        .content_type(OCTET_STREAM)
        .insert_header((header::CONTENT_DISPOSITION, disposition))
        .body(download(body.len(), body_memory::chunks(body)));
    Ok(response)
}

/// Loads a body as soon as there is memory for it. None if the event is missing or erased.
async fn load_body(
    context: &RequestContext,
    token: &Token,
    source: String,
    sequence: i64,
) -> Result<Option<Bytes>, RequestError> {
    let service = &context.service;
    let lookup = service.database.read(async move |connection| {
        let Some(day) = store::day_containing(&connection, &source, sequence).await? else {
            return Ok(None);
        };
        // Only the length of the body is needed here.
        let max_body_bytes = 0;
        store::event(&connection, &source, sequence, day, max_body_bytes).await
    });
    let Some(stored) = lookup.await? else {
        return Ok(None);
    };

    let memory = reserve_memory(context, token, stored.body_bytes).await?;

    let source = stored.event.source;
    let day = Day::containing(stored.event.received_at);
    let loading = service
        .database
        .read(async move |connection| store::body(&connection, &source, sequence, day).await);
    Ok(loading.await?.map(|body| memory.attach(body)))
}

/// Finds out whether an event that was not found is erased or unknown.
async fn not_found_reason(context: &RequestContext) -> Result<RequestError, RequestError> {
    let source = context.source().to_owned();
    let sequence = context.sequence()?;

    let database = &context.service.database;
    let is_erased = database
        .run(async move |connection| store::is_erased(&connection, &source, sequence).await)
        .await?;

    if is_erased {
        Ok(RequestError::ErasedEvent)
    } else {
        Ok(RequestError::UnknownEvent)
    }
}

/// A response body of `length` bytes.
fn download(length: usize, chunks: impl Iterator<Item = Bytes>) -> impl MessageBody {
    let chunks = chunks.map(Ok::<_, Infallible>);
    SizedStream::new(length as u64, futures_util::stream::iter(chunks))
}

/// Returns the token if the source is configured or has had events, and the token may read it.
async fn authorized_token(context: &RequestContext) -> Result<Token, RequestError> {
    let source = context.source();
    let is_configured = context.service.hub.find(source).await?.is_some();
    let authorization = auth::authorize(context, &[source.to_owned()], RequestKind::Other).await;
    if is_configured {
        return authorization;
    }

    // Only tokens that may read a removed source should learn that it has existed.
    let token = authorization.map_err(|error| match error {
        RequestError::Unauthorized | RequestError::Forbidden => RequestError::UnknownSource,
        other => other,
    })?;

    let names = sources_with_events(context).await?;
    if !names.iter().any(|used_name| used_name == source) {
        return Err(RequestError::UnknownSource);
    }
    Ok(token)
}

/// Lists the sources that have had events, including removed ones.
pub(super) async fn sources_with_events(
    context: &RequestContext,
) -> Result<Vec<String>, RequestError> {
    let database = &context.service.database;
    let reading =
        database.run(async move |connection| store::sources_with_events(&connection).await);
    Ok(reading.await?)
}
