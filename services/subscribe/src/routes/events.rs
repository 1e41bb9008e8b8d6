//! `GET /subscribe/{source}/events…`: lists, exports and fetches stored events of any age.

use super::auth;
use super::input::{EventPath, FilterHeader, Query, RequestContext, SourcePath};
use super::output::{Download, JsonLines, OCTET_STREAM};
use crate::error::RequestError;
use crate::frame::{self, MAX_INLINE_BODY_BYTES};
use crate::search::{Conditions, Scan};
use crate::store::{self, ListedEvent, StoredEvent, Token};
use actix_web::HttpResponse;
use actix_web::body::{MessageBody, SizedStream};
use actix_web::http::header;
use actix_web::web::{Json, Path};
use bytes::Bytes;
use hooks_core::Timestamp;
use hooks_core::api::Page;
use hooks_core::db::Connection;
use hooks_core::event::body_memory;
use hooks_core::timing::day::Day;
use hooks_filter::EventSearch;
use hooks_subscribe_api::duplicates::{self, Duplicates};
use hooks_subscribe_api::export::{self, Endings, OpenLine};
use hooks_subscribe_api::{
    CountQuery, EventCount, EventDelivery, EventDetail, EventQuery, EventSummary, Order,
};
use hooks_verify::Locations;
use std::convert::Infallible;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::OwnedSemaphorePermit;
use tokio::time::timeout;

/// How long a download waits for a free slot.
const DOWNLOAD_WAIT: Duration = Duration::from_secs(5);

/// Lists one page of events, without their headers and bodies.
pub(super) async fn list(
    context: RequestContext,
    path: Path<SourcePath>,
    Query(query): Query<EventQuery>,
    filter: FilterHeader,
) -> Result<Json<Page<EventSummary>>, RequestError> {
    let source = authorize_source(&context, &path.source).await?;
    let query = query?;
    let conditions = conditions(&query, &filter)?;

    let scan_query = query.clone();
    let reading = context.service.database.read(async move |connection| {
        let scan = Scan::new(&connection, &source, &scan_query, conditions).await?;
        Ok((scan.list().await?, scan.locations))
    });
    let (page, locations) = reading.await?;

    let next = page
        .next_cursor
        .map(|sequence| next_link(&path.source, "events", &query, sequence));
    let items = page
        .events
        .into_iter()
        .map(|listed| summary(listed, &locations))
        .collect();
    Ok(Json(Page { items, next }))
}

/// Exports one page of events. Each page is a complete export of its own, and has a
/// `Content-Length`.
pub(super) async fn export(
    context: RequestContext,
    path: Path<SourcePath>,
    Query(query): Query<EventQuery>,
    filter: FilterHeader,
) -> Result<JsonLines, RequestError> {
    let source = authorize_source(&context, &path.source).await?;
    let mut query = query?;
    query.order.get_or_insert(Order::OldestFirst);
    let conditions = conditions(&query, &filter)?;

    let permit = download_permit(&context).await?;
    let memory = context.service.download_memory.clone();
    let scan_query = query.clone();
    let reading = context.service.database.read(async move |connection| {
        let scan = Scan::new(&connection, &source, &scan_query, conditions).await?;
        scan.export(&memory).await
    });
    let page = reading.await?.ok_or(RequestError::Exhausted)?;

    let mut endings = Endings::default();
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
        let next = next_link(&path.source, "export", &query, sequence);
        response.insert_header((header::LINK, format!("<{next}>; rel=\"next\"")));
    }
    Ok(JsonLines(response.body(download(length, chunks, permit))))
}

/// Measures the lines in bytes. It uses a blocking thread, because encoding a large body would
/// delay streams.
async fn measure(lines: Vec<OpenLine>) -> Result<usize, RequestError> {
    let measuring = tokio::task::spawn_blocking(move || lines.iter().map(OpenLine::measure).sum());
    measuring.await.map_err(|_| RequestError::Exhausted)
}

fn conditions(query: &EventQuery, header: &FilterHeader) -> Result<Arc<Conditions>, RequestError> {
    let search = EventSearch::parse(query.q.as_deref().unwrap_or_default())?;
    Ok(Arc::new(Conditions {
        filter: header.compile(query.filter.as_deref())?,
        search,
    }))
}

fn next_link(source: &str, route: &str, query: &EventQuery, sequence: i64) -> String {
    // Every member of the query is a single value, so this cannot fail.
    let parameters = serde_html_form::to_string(query.continue_after(sequence)).unwrap_or_default();
    format!("/subscribe/{source}/{route}?{parameters}")
}

async fn download_permit(context: &RequestContext) -> Result<OwnedSemaphorePermit, RequestError> {
    let acquiring = Arc::clone(&context.service.downloads).acquire_owned();
    match timeout(DOWNLOAD_WAIT, acquiring).await {
        Ok(Ok(permit)) => Ok(permit),
        _ => Err(RequestError::Exhausted),
    }
}

fn summary(listed: ListedEvent, locations: &Locations) -> EventSummary {
    EventSummary {
        delivery_id: listed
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
    path: Path<SourcePath>,
    Query(query): Query<CountQuery>,
) -> Result<Json<EventCount>, RequestError> {
    let source = authorize_source(&context, &path.source).await?;
    let after = query?.since.unwrap_or(0);

    let database = &context.service.database;
    let count = database
        .run(async move |connection| store::count_after(&connection, &source, after).await)
        .await?;
    Ok(Json(EventCount { count }))
}

/// Shows an event with its push deliveries and its duplicates.
pub(super) async fn show(
    context: RequestContext,
    path: Path<EventPath>,
) -> Result<Json<EventDetail>, RequestError> {
    let token = authorized_token(&context, &path.source).await?;
    let source = path.source.clone();
    let sequence = path.sequence()?;

    let database = &context.service.database;
    let reading =
        database.read(async move |connection| read_detail(&connection, &source, sequence).await);
    let Some(mut detail) = reading.await? else {
        return Err(not_found_reason(&context, &path).await?);
    };

    if token.reads_credentials
        && let Some(unmasked) = detail.event.with_credentials()
    {
        detail.event = unmasked;
    }

    Ok(Json(EventDetail {
        event: frame::to_api_event(&detail.event),
        push: detail.push,
        duplicates: detail.duplicates,
    }))
}

/// What the database has about one event.
struct StoredDetail {
    event: StoredEvent,
    push: Vec<EventDelivery>,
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
    let push = store::deliveries(connection, source, sequence).await?;
    let duplicates = duplicates::for_event(connection, source, sequence).await?;

    Ok(event.map(|event| StoredDetail {
        event,
        push,
        duplicates,
    }))
}

/// Sends the body of an event as an attachment.
pub(super) async fn body(
    context: RequestContext,
    path: Path<EventPath>,
) -> Result<Download, RequestError> {
    let source = authorize_source(&context, &path.source).await?;
    let sequence = path.sequence()?;

    let permit = download_permit(&context).await?;
    let disposition = format!("attachment; filename=\"{source}-{sequence}\"");
    let Some(body) = load_body(&context, source, sequence).await? else {
        return Err(not_found_reason(&context, &path).await?);
    };

    let response = HttpResponse::Ok()
        .content_type(OCTET_STREAM)
        .insert_header((header::CONTENT_DISPOSITION, disposition))
        .body(download(body.len(), body_memory::chunks(body), permit));
    Ok(Download(response))
}

/// Loads a body as soon as there is memory for it. None if the event is missing or erased.
async fn load_body(
    context: &RequestContext,
    source: String,
    sequence: i64,
) -> Result<Option<Bytes>, RequestError> {
    let service = &context.service;
    let finding = service.database.read(async move |connection| {
        let Some(day) = store::day_containing(&connection, &source, sequence).await? else {
            return Ok(None);
        };
        // Only the length of the body is needed here.
        let max_body_bytes = 0;
        store::event(&connection, &source, sequence, day, max_body_bytes).await
    });
    let Some(stored) = finding.await? else {
        return Ok(None);
    };

    let memory = service
        .download_memory
        .reserve_download(stored.body_bytes as usize)
        .await;
    let memory = memory.ok_or(RequestError::Exhausted)?;

    let source = stored.event.source;
    let day = Day::containing(stored.event.received_at);
    let loading = service
        .database
        .read(async move |connection| store::body(&connection, &source, sequence, day).await);
    Ok(loading.await?.map(|body| memory.attach(body)))
}

/// Finds out whether an event that was not found is erased or unknown.
async fn not_found_reason(
    context: &RequestContext,
    path: &EventPath,
) -> Result<RequestError, RequestError> {
    let source = path.source.clone();
    let sequence = path.sequence()?;

    let database = &context.service.database;
    let erased = database
        .run(async move |connection| store::erased_among(&connection, &source, &[sequence]).await)
        .await?;

    if erased.is_empty() {
        Ok(RequestError::UnknownEvent)
    } else {
        Ok(RequestError::ErasedEvent)
    }
}

/// A response body of `length` bytes. Releases the permit after the last chunk was read.
fn download(
    length: usize,
    chunks: impl Iterator<Item = Bytes>,
    permit: OwnedSemaphorePermit,
) -> impl MessageBody {
    let chunks = chunks.map(move |chunk| {
        let _permit = &permit;
        Ok::<_, Infallible>(chunk)
    });
    SizedStream::new(length as u64, futures_util::stream::iter(chunks))
}

/// Returns the source if it is configured or has had events, and the token may read it.
async fn authorize_source(context: &RequestContext, source: &str) -> Result<String, RequestError> {
    authorized_token(context, source).await?;
    Ok(source.to_owned())
}

/// As [`authorize_source`], but returns the token.
async fn authorized_token(context: &RequestContext, source: &str) -> Result<Token, RequestError> {
    let is_configured = context.service.hub.find(source).await?.is_some();
    let authorization = auth::authorize(context, &[source.to_owned()]).await;
    if is_configured {
        return authorization;
    }

    // Only its readers learn that a removed source has existed.
    let token = authorization.map_err(|error| match error {
        RequestError::Unauthorized | RequestError::Forbidden => RequestError::UnknownSource,
        other => other,
    })?;

    let names = used_sources(context).await?;
    if !names.iter().any(|used_name| used_name == source) {
        return Err(RequestError::UnknownSource);
    }
    Ok(token)
}

/// Lists the sources that have had events, including removed ones.
pub(super) async fn used_sources(context: &RequestContext) -> Result<Vec<String>, RequestError> {
    let database = &context.service.database;
    let reading = database.run(async move |connection| store::used_sources(&connection).await);
    Ok(reading.await?)
}
